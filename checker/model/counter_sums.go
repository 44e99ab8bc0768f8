package model

import (
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
)

// sums tracks all possible states of a counter. Additions commute, so each can be linearized at its completion, unless
// linearizing it earlier explains a read. A read is linearized as early as possible.
type sums struct {
	hist.InFlight
	states map[counterState]struct{}
	adds   hist.SlotSet
	reads  hist.SlotSet
	lost   []lostAdds
	grows  bool
	work   int // remaining search steps
	// thrifty selects a quick, incomplete search for any linearization. It applies at most two additions of unknown
	// outcome between consecutive completions.
	thrifty bool
	// partial is true if states were pruned. They differed from the retained ones only in which additions of unknown
	// outcome had been applied.
	partial bool
}

// counterState is one possible state of a counter.
type counterState struct {
	sum  int64
	done hist.SlotSet // in-flight operations that have been linearized
	lost string       // how many of each entry of sums.lost have been applied, two bytes each
}

// lostAdds counts the additions of unknown outcome with the same amount, which are interchangeable.
type lostAdds struct {
	number int64
	begun  int
}

// maxUses limits how many combinations of additions of unknown outcome are tracked for the same sum.
const maxUses = 16

// The search budget: about one second, plus an allowance per operation.
const (
	fewSteps   = 500_000
	stepsPerOp = 200
)

// impossibleSum returns the first read whose value the counter cannot have had, or nil if there is none. sure is false
// if the search exceeded its limits.
func impossibleSum(ops []*history.Op) (read *history.Op, sure bool) {
	if slices.ContainsFunc(ops, func(op *history.Op) bool { return op.F == history.Add && op.Outcome == history.Info }) {
		if read, sure = followSums(ops, true); read == nil && sure {
			return nil, true
		}
	}
	return followSums(ops, false)
}

func followSums(ops []*history.Op, thrifty bool) (read *history.Op, sure bool) {
	s := &sums{states: map[counterState]struct{}{{}: {}}, grows: true, work: fewSteps + stepsPerOp*len(ops),
		thrifty: thrifty}
	for _, op := range ops {
		if op.F == history.Add && op.Outcome != history.Fail {
			s.grows = s.grows && op.In.(history.Int) >= 0
		}
	}
	for _, e := range hist.Events(ops) {
		switch {
		case e.Op.Outcome == history.Fail || e.Op.F == history.Read && e.Op.Outcome != history.OK:
		case e.Begins:
			if !s.begin(e.Op) {
				return nil, false
			}
		default:
			if s.end(slices.Index(s.Open[:], e.Op)); s.work < 0 {
				return nil, false
			}
			if len(s.states) == 0 {
				return e.Op, !s.partial
			}
		}
	}
	return nil, true
}

// begin processes an invocation. It returns false if there are too many operations to track.
func (s *sums) begin(op *history.Op) bool {
	i := s.Enter(op)
	if i < 0 {
		return false
	}
	if op.Outcome == history.Info && s.After[i] == (hist.SlotSet{}) {
		return s.addUnknown(op)
	}
	if s.Open[i] = op; op.F == history.Add {
		s.adds.Add(i)
		return true
	}
	s.reads.Add(i)
	states := make(map[counterState]struct{}, len(s.states))
	for state := range s.states {
		s.placeReads(&state)
		states[state] = struct{}{}
	}
	s.states = states
	return true
}

// addUnknown counts an addition of unknown outcome.
func (s *sums) addUnknown(op *history.Op) bool {
	number := int64(op.In.(history.Int))
	i := slices.IndexFunc(s.lost, func(l lostAdds) bool { return l.number == number })
	if i < 0 {
		i, s.lost = len(s.lost), append(s.lost, lostAdds{number: number})
	}
	s.lost[i].begun++
	return s.lost[i].begun < 1<<16
}

// use returns the counts in used with entry i incremented, or "" if all of those additions have already been applied.
func (s *sums) use(used string, i int) string {
	next := make([]byte, max(len(used), 2*i+2))
	copy(next, used)
	n := int(next[2*i])<<8 + int(next[2*i+1]) + 1
	if n > s.lost[i].begun {
		return ""
	}
	next[2*i], next[2*i+1] = byte(n>>8), byte(n)
	return string(next)
}

// placeReads linearizes the in-flight reads that returned the state's sum, and reports whether there were any.
func (s *sums) placeReads(state *counterState) (any bool) {
	for again := true; again; {
		again = false
		for i := range s.reads.Without(state.done).All {
			if held, _ := s.Open[i].Out.(history.Int); int64(held) == state.sum && s.Ready(state.done, i) {
				state.done.Add(i)
				any, again = true, s.HasPredecessors
			}
		}
	}
	return any
}

// end processes a completion. It keeps the states in which the operation has been or can be linearized.
func (s *sums) end(ended int) {
	next := make(map[counterState]struct{}, len(s.states))
	met := make(map[counterState]struct{})
	var waysOn, waysOut = make(map[counterState]int), make(map[counterState]int) // number of ways found to each sum
	type step struct {
		counterState
		lost int // additions of unknown outcome applied since the last completion
	}
	var left []step
	keep := func(state counterState) {
		if _, known := next[state]; !known && s.room(waysOut, state) {
			next[state] = struct{}{}
		}
	}
	// reach continues the search from a state. The completing addition needs to be tried only directly after a read,
	// because it commutes with all other additions.
	reach := func(state counterState, looked bool, lost int) {
		if state.done.Has(ended) {
			state.done.Remove(ended)
			keep(state)
			return
		}
		if looked && s.adds.Has(ended) && s.Ready(state.done, ended) {
			added := state
			added.sum += int64(s.Open[ended].In.(history.Int))
			added.done.Add(ended)
			s.placeReads(&added)
			added.done.Remove(ended)
			keep(added)
		}
		if _, known := met[state]; known || !s.wanted(state) {
			return
		}
		met[state] = struct{}{}
		if s.room(waysOn, state) {
			left = append(left, step{state, lost})
		}
	}
	for state := range s.states {
		reach(state, true, 0)
	}
	for len(left) > 0 && s.work >= 0 {
		from := left[0]
		left = left[1:]
		s.add(from.counterState, ended, from.lost, reach)
	}
	s.states = next
	s.free(ended)
}

// room reports whether to keep a state. It keeps only the first few that reach the same sum through different additions
// of unknown outcome.
func (s *sums) room(ways map[counterState]int, state counterState) bool {
	if state.lost == "" {
		return true
	}
	state.lost = ""
	if ways[state]++; ways[state] > maxUses || s.thrifty && ways[state] > 1 {
		s.partial = true
		return false
	}
	return true
}

// wanted reports whether further additions could explain an in-flight read.
func (s *sums) wanted(state counterState) bool {
	for i := range s.reads.Without(state.done).All {
		if held, _ := s.Open[i].Out.(history.Int); !s.grows || int64(held) > state.sum || s.HasPredecessors {
			return true
		}
	}
	return false
}

// add calls reach for each state that results from one more addition.
func (s *sums) add(state counterState, ended, used int, reach func(counterState, bool, int)) {
	s.work--
	var tried []int64
	if s.adds.Has(ended) && s.Ready(state.done, ended) {
		tried = append(tried, int64(s.Open[ended].In.(history.Int)))
	}
	for i := range s.adds.Without(state.done).All {
		op := s.Open[i]
		number := int64(op.In.(history.Int))
		if i == ended || !s.Ready(state.done, i) || s.interchangeable(state, i) {
			continue
		}
		tried = append(tried, number)
		to := state
		to.sum += number
		to.done.Add(i)
		s.work--
		reach(to, s.placeReads(&to), used)
	}
	for i, lost := range s.lost {
		if s.thrifty && used == 2 {
			break
		}
		if slices.Contains(tried, lost.number) {
			continue
		}
		if uses := s.use(state.lost, i); uses != "" {
			to := state
			to.sum += lost.number
			to.lost = uses
			s.work--
			reach(to, s.placeReads(&to), used+1)
		}
	}
}

// interchangeable reports whether another addition of the same amount could be linearized and completes earlier. That
// one is then applied first.
func (s *sums) interchangeable(state counterState, i int) bool {
	for k := range s.adds.Without(state.done).All {
		if other := s.Open[k]; k != i && other.In == s.Open[i].In && other.Return < s.Open[i].Return &&
			s.Ready(state.done, k) {
			return true
		}
	}
	return false
}

func (s *sums) free(ended int) {
	s.Open[ended] = nil
	s.adds.Remove(ended)
	s.reads.Remove(ended)
	if !s.HasPredecessors {
		return
	}
	for i, op := range s.Open {
		if !s.After[i].Has(ended) {
			continue
		}
		if s.After[i].Remove(ended); op.Outcome != history.Info || s.After[i] != (hist.SlotSet{}) {
			continue
		}
		s.addUnknown(op) // it no longer depends on an earlier operation, so it is interchangeable
		at := slices.IndexFunc(s.lost, func(l lostAdds) bool { return l.number == int64(op.In.(history.Int)) })
		states := make(map[counterState]struct{}, len(s.states))
		for state := range s.states {
			if state.done.Has(i) {
				state.done.Remove(i)
				state.lost = s.use(state.lost, at)
			}
			states[state] = struct{}{}
		}
		s.states = states
		s.Open[i] = nil
		s.adds.Remove(i)
	}
}
