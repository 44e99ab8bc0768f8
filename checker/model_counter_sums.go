package checker

import (
	"slices"

	"coup/history"
)

// sums tracks all possible states of a counter. Additions commute, so each can be linearized at its completion, unless
// linearizing it earlier explains a read. A read is linearized as early as possible.
type sums struct {
	openOps
	states map[summed]struct{}
	adds   places
	reads  places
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

// summed is one possible state of a counter.
type summed struct {
	sum  int64
	done places // in-flight operations that have been linearized
	lost string // how many of each entry of sums.lost have been applied, two bytes each
}

// lostAdds counts the additions of unknown outcome with the same amount, which are interchangeable.
type lostAdds struct {
	number int64
	begun  int
}

// mostUses limits how many combinations of additions of unknown outcome are tracked for the same sum.
const mostUses = 16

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
	s := &sums{states: map[summed]struct{}{{}: {}}, grows: true, work: fewSteps + stepsPerOp*len(ops), thrifty: thrifty}
	for _, op := range ops {
		if op.F == history.Add && op.Outcome != history.Fail {
			s.grows = s.grows && op.In.(history.Int) >= 0
		}
	}
	for _, e := range events(ops) {
		switch {
		case e.op.Outcome == history.Fail || e.op.F == history.Read && e.op.Outcome != history.OK:
		case e.begins:
			if !s.begin(e.op) {
				return nil, false
			}
		default:
			if s.end(slices.Index(s.open[:], e.op)); s.work < 0 {
				return nil, false
			}
			if len(s.states) == 0 {
				return e.op, !s.partial
			}
		}
	}
	return nil, true
}

// begin processes an invocation. It returns false if there are too many operations to track.
func (s *sums) begin(op *history.Op) bool {
	i := s.enter(op)
	if i < 0 {
		return false
	}
	if op.Outcome == history.Info && s.after[i] == (places{}) {
		return s.lose(op)
	}
	if s.open[i] = op; op.F == history.Add {
		s.adds.add(i)
		return true
	}
	s.reads.add(i)
	states := make(map[summed]struct{}, len(s.states))
	for state := range s.states {
		s.look(&state)
		states[state] = struct{}{}
	}
	s.states = states
	return true
}

// lose counts an addition of unknown outcome.
func (s *sums) lose(op *history.Op) bool {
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

// look linearizes the in-flight reads that returned the state's sum, and reports whether there were any.
func (s *sums) look(state *summed) (any bool) {
	for again := true; again; {
		again = false
		for i := range s.reads.without(state.done).all {
			if held, _ := s.open[i].Out.(history.Int); int64(held) == state.sum && s.inTurn(state.done, i) {
				state.done.add(i)
				any, again = true, s.turns
			}
		}
	}
	return any
}

// end processes a completion. It keeps the states in which the operation has been or can be linearized.
func (s *sums) end(ended int) {
	next := make(map[summed]struct{}, len(s.states))
	met := make(map[summed]struct{})
	var waysOn, waysOut = make(map[summed]int), make(map[summed]int) // number of ways found to each sum
	type step struct {
		summed
		lost int // additions of unknown outcome applied since the last completion
	}
	var left []step
	keep := func(state summed) {
		if _, known := next[state]; !known && s.room(waysOut, state) {
			next[state] = struct{}{}
		}
	}
	// reach continues the search from a state. The completing addition needs to be tried only directly after a read,
	// because it commutes with all other additions.
	reach := func(state summed, looked bool, lost int) {
		if state.done.has(ended) {
			state.done.remove(ended)
			keep(state)
			return
		}
		if looked && s.adds.has(ended) && s.inTurn(state.done, ended) {
			added := state
			added.sum += int64(s.open[ended].In.(history.Int))
			added.done.add(ended)
			s.look(&added)
			added.done.remove(ended)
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
		s.add(from.summed, ended, from.lost, reach)
	}
	s.states = next
	s.free(ended)
}

// room reports whether to keep a state. It keeps only the first few that reach the same sum through different additions
// of unknown outcome.
func (s *sums) room(ways map[summed]int, state summed) bool {
	if state.lost == "" {
		return true
	}
	state.lost = ""
	if ways[state]++; ways[state] > mostUses || s.thrifty && ways[state] > 1 {
		s.partial = true
		return false
	}
	return true
}

// wanted reports whether further additions could explain an in-flight read.
func (s *sums) wanted(state summed) bool {
	for i := range s.reads.without(state.done).all {
		if held, _ := s.open[i].Out.(history.Int); !s.grows || int64(held) > state.sum || s.turns {
			return true
		}
	}
	return false
}

// add calls reach for each state that results from one more addition.
func (s *sums) add(state summed, ended, used int, reach func(summed, bool, int)) {
	s.work--
	var tried []int64
	if s.adds.has(ended) && s.inTurn(state.done, ended) {
		tried = append(tried, int64(s.open[ended].In.(history.Int)))
	}
	for i := range s.adds.without(state.done).all {
		op := s.open[i]
		number := int64(op.In.(history.Int))
		if i == ended || !s.inTurn(state.done, i) || s.alike(state, i) {
			continue
		}
		tried = append(tried, number)
		to := state
		to.sum += number
		to.done.add(i)
		s.work--
		reach(to, s.look(&to), used)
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
			reach(to, s.look(&to), used+1)
		}
	}
}

// alike reports whether another addition of the same amount could be linearized and completes earlier. That one is then
// applied first.
func (s *sums) alike(state summed, i int) bool {
	for k := range s.adds.without(state.done).all {
		if other := s.open[k]; k != i && other.In == s.open[i].In && other.Return < s.open[i].Return &&
			s.inTurn(state.done, k) {
			return true
		}
	}
	return false
}

func (s *sums) free(ended int) {
	s.open[ended] = nil
	s.adds.remove(ended)
	s.reads.remove(ended)
	if !s.turns {
		return
	}
	for i, op := range s.open {
		if !s.after[i].has(ended) {
			continue
		}
		if s.after[i].remove(ended); op.Outcome != history.Info || s.after[i] != (places{}) {
			continue
		}
		s.lose(op) // it no longer depends on an earlier operation, so it is interchangeable
		at := slices.IndexFunc(s.lost, func(l lostAdds) bool { return l.number == int64(op.In.(history.Int)) })
		states := make(map[summed]struct{}, len(s.states))
		for state := range s.states {
			if state.done.has(i) {
				state.done.remove(i)
				state.lost = s.use(state.lost, at)
			}
			states[state] = struct{}{}
		}
		s.states = states
		s.open[i] = nil
		s.adds.remove(i)
	}
}
