package failure

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
)

// addSuspects ranks the faults for each symptom.
func addSuspects(symptoms []*symptom, faults []*fault) {
	for _, s := range symptoms { // the failed first starts decide which faults the others can have
		if !s.firstStart {
			continue
		}
		if s.suspects = rank(s, faults); s.suspect() != nil {
			s.suspect().discarded = true
		}
	}
	// Every later read of a set or log misses a lost element again. The faults of that time have nothing to do with it.
	firstMiss := map[time.Duration]*symptom{} // by the time of the write
	for _, s := range slices.SortedStableFunc(slices.Values(symptoms), func(a, b *symptom) int {
		return cmp.Compare(a.at, b.at)
	}) {
		missed := s.anomaly == staleValue && s.Checker == checker.NameObjects && s.since < s.at
		switch first := firstMiss[s.since]; {
		case s.firstStart || s.role == summary:
		case missed && first != nil:
			s.suspects = first.suspects
		default:
			if s.suspects = rank(s, faults); missed {
				firstMiss[s.since] = s
			}
		}
	}
}

// cause returns the kind of fault that is suspected.
func (s *symptom) cause(faults []*fault) string {
	f := s.suspect()
	if f == nil {
		return NoFault
	}
	// If the node complains about the very file that was damaged, it does not matter which fault cut the power.
	if file := f.damagedFile(s); file != "" {
		return PowerLoss + " damaged " + mask(file, nil)
	}
	if earlier := f.precursor(faults, s.nodes); earlier != nil {
		return earlier.cause + ", then " + f.cause
	}
	return f.cause
}

// How closely a fault is connected to the nodes of a symptom.
const (
	firstNode  = 1.0 // it targeted the most affected node
	secondNode = 0.7 // it targeted another node of the symptom, cut a link of one, or had no particular target
	leaderOnly = 0.2 // it targeted the leader, which takes part in every write
	otherNode  = 0.1
)

func (f *fault) touch(nodes []string) float64 {
	involved := func(node string) bool { return slices.Contains(nodes, node) }
	hit := func(c *nemesis.CrashPoint) bool { return c.Node == nodes[0] }
	switch {
	case len(nodes) == 0 || slices.Contains(f.Targets, nodes[0]) || slices.ContainsFunc(f.hits, hit):
		return firstNode
	case len(f.Targets) == 0 || slices.ContainsFunc(f.Targets, involved) || f.class == nemesis.ClassMembership:
		return secondNode
	case f.class == nemesis.ClassNetwork && !f.isolatesOnlyTargets(), len(f.catches) > 0:
		return secondNode
	case f.hitLeader():
		return leaderOnly
	}
	return otherNode
}

func (f *fault) hitLeader() bool {
	return slices.ContainsFunc(f.Targets, func(node string) bool { return slices.Contains(f.Leaders, node) })
}

// isolatesOnlyTargets reports whether the nodes other than a single target can still reach each other.
func (f *fault) isolatesOnlyTargets() bool {
	return len(f.Targets) == 1 && !slices.ContainsFunc(f.Links, func(l cluster.Link) bool {
		return l.From != f.Targets[0] && l.To != f.Targets[0]
	})
}

// nearness is 1 if the fault was active at a time, and falls with the seconds in between.
func (f *fault) nearness(at time.Duration) float64 {
	return 1 / (1 + max(0, f.begun-at, at-f.cleared).Seconds())
}

// rank returns the faults that may have caused a symptom, most likely first.
func rank(s *symptom, faults []*fault) []*fault {
	at := s.at
	candidates := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return f.begun > at })
	if s.firstStart { // all others hit other clusters
		for _, f := range slices.Backward(candidates) {
			if f.InFirstStart() && !slices.ContainsFunc(f.hits, func(c *nemesis.CrashPoint) bool {
				return !strings.Contains(s.Text, fmt.Sprintf("%q", c.Hit.Point))
			}) && len(f.hits) > 0 {
				return []*fault{f}
			}
		}
		return nil
	}
	for i, f := range slices.Backward(candidates) { // only the last first start made the cluster of the workload
		if f.InFirstStart() {
			if candidates = candidates[i:]; f.discarded {
				candidates = candidates[1:]
			}
			break
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	if at == checker.Never {
		at = candidates[len(candidates)-1].injected
	}
	since := min(s.since, at)
	if s.since == 0 {
		since = at
	}
	nodes := s.nodes
	if s.Checker == checker.NameLeaders { // it names the leaders, but the voters decide an election
		nodes = nil
	}
	scores, restarted := map[*fault]float64{}, false
	for _, f := range slices.Backward(candidates) {
		score := f.nearness(since) + f.nearness(at)
		switch {
		case s.anomaly == failedOp || s.role == outage || s.role == partial: // the end only reveals it
			score = 2 * f.nearness(since)
		case f.cleared >= since:
			score += 0.3
		}
		touch := f.touch(nodes)
		if touch == leaderOnly && s.anomaly == failedOp { // the node only passed on the leader's response
			touch = firstNode
		}
		if f.restarts() && f.touch(nodes) >= secondNode && !restarted { // its effect lasts until the next restart
			restarted, score = true, score+0.3
			if s.role == crash {
				score++
			}
		}
		scores[f] = touch * score
	}
	slices.Reverse(candidates) // the latest wins a tie
	slices.SortStableFunc(candidates, func(a, b *fault) int { return cmp.Compare(scores[b], scores[a]) })
	best := scores[candidates[0]]
	return slices.DeleteFunc(candidates, func(f *fault) bool { return scores[f] < best/10 })
}

// precursor returns the fault just before f, if that may have damaged the files of a node that f then restarted.
func (f *fault) precursor(faults []*fault, nodes []string) *fault {
	i := slices.Index(faults, f)
	if i < 1 || f.cause != PowerLoss && f.cause != Kill {
		return nil
	}
	earlier := faults[i-1]
	damages := len(earlier.hits) > 0 || earlier.class == nemesis.ClassDisk || earlier.Fault == "torn-write"
	shared := slices.ContainsFunc(earlier.Targets, func(node string) bool { return slices.Contains(f.killed, node) })
	if !damages || !shared || earlier.InFirstStart() || earlier.touch(nodes) < secondNode {
		return nil
	}
	return earlier
}
