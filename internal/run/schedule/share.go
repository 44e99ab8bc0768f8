package schedule

import (
	"slices"

	"coup/internal/random"
)

// A Share is one worker's part of an adaptive run that several clusters perform together. The zero Share is the whole
// run.
type Share struct {
	Worker  int `json:"worker"` // from 0
	Workers int `json:"workers"`
	// Seed is the same for all workers. It decides which strategies meet in one cluster.
	Seed uint64 `json:"seed"`
	// TestsAll leaves the required faults and the essentials undivided. That is for clusters whose lists of faults
	// differ, since a fault might otherwise fall to none of them.
	TestsAll bool `json:"tests_all,omitempty"`
}

// Of returns the worker's part of a list of faults that the run as a whole must test. Each fault goes to some worker,
// and each worker gets at least one, so that none can pass without a fault.
func (s Share) Of(faults []string) (own []string) {
	if s.Workers < 2 || s.TestsAll || len(faults) == 0 {
		return faults
	}
	for i := s.Worker % len(faults); i < len(faults); i += s.Workers {
		own = append(own, faults[i])
	}
	return own
}

// divide leaves only the worker's strategies in the rotation, and keeps the others in reserve.
//
// The strategies are laid end to end, each as long as its share, and the line is cut into equal parts. A strategy that
// a cut passes through is played by both neighbors. So all workers together spend their time as a single run would,
// whatever their number.
func (r *rotation) divide(s Share) {
	if s.Workers < 2 {
		return
	}
	line, total := slices.DeleteFunc(r.turns, func(t *turn) bool { return len(t.First) == 0 }), 0.0
	random.Stream(s.Seed, "division of strategies").Shuffle(len(line), func(i, j int) {
		line[i], line[j] = line[j], line[i]
	})
	for _, t := range line {
		total += t.Share
	}
	cut := func(worker int) float64 { return total * float64(worker) / float64(s.Workers) }
	from, to, end := cut(s.Worker), cut(s.Worker+1), 0.0
	r.turns = nil
	for _, t := range line {
		start := end
		end += t.Share
		const rounding = 1e-9
		own := min(end, to) - max(start, from)
		if 2*own < (1-rounding)*min(t.Share, to-from) { // a neighbor has more of it, and opens with it
			t.opening = 0
		}
		if own > rounding*t.Share {
			t.spent, t.cost, t.Share = t.spent*t.Share/own, t.cost*t.Share/own, own
			r.turns = append(r.turns, t)
		} else {
			r.reserve = append(r.reserve, t)
		}
	}
}
