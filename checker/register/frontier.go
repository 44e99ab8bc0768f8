package register

import (
	"context"
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
)

// A frontier checks one register by tracking all of its possible states, and so works even if values are not unique.
// Its cost grows with the length of the history and with the concurrency. It suits long histories with few clients, for
// which Porcupine would run out of memory.
//
// An operation is linearized as late as possible: at its completion, or at that of an operation that must follow it
// (Lowe, "Testing for Linearizability", 2017). A read-only operation is linearized as soon as it fits, which is always
// safe.
type frontier struct {
	hist.InFlight
	states map[configuration]struct{}
	lost   hist.SlotSet // writes of unknown outcome, which may never take effect
	reads  hist.SlotSet // read-only operations
	unseen hist.SlotSet // completing writes whose value is never observed or expected
	// kinds holds, for each write in lost, the expected value, and the written one if it is ever observed.
	kinds [hist.MaxInFlight][2]history.Value

	vague   bool // some failed cas does not report the value found, which may be an otherwise unobserved one
	partial bool // a write of unknown outcome was dropped, so states may be missing
}

// A configuration is one possible state: the register's value, and which operations in flight have taken effect.
type configuration struct {
	held history.Value
	done hist.SlotSet
}

const (
	mostStates = 1 << 17 // limit on the states tracked at once
	mostAlike  = 2       // limit on the equivalent writes of unknown outcome tracked at once
)

// follow checks the operations on one register with a frontier. The outcome is Unknown if it exceeds a limit or ctx
// ends.
func follow(ctx context.Context, ops []history.Op) Outcome {
	ops = relevant(ops)
	seen, all := known(ops), hist.Pointers(ops)
	f := &frontier{states: map[configuration]struct{}{{held: history.Absent{}}: {}}}
	f.vague = slices.ContainsFunc(ops, func(op history.Op) bool { return hist.IsMismatch(op) && op.Held == nil })
	for _, e := range hist.Events(all) {
		if e.Begins {
			if !f.begin(e.Op, seen) {
				return Unknown
			}
			continue
		}
		if !f.end(slices.Index(f.Open[:], e.Op)) || ctx.Err() != nil {
			return Unknown
		}
		if len(f.states) == 0 && f.partial {
			return Unknown
		}
		if len(f.states) == 0 {
			return NotLinearizable
		}
	}
	return Linearizable
}

// begin processes an invocation. It returns false if there is no free slot.
func (f *frontier) begin(op *history.Op, seen map[history.Value]bool) bool {
	i := f.Enter(op)
	if i < 0 {
		return false
	}
	f.Open[i] = op
	_, value := hist.Arguments(op)
	switch {
	case op.F == history.Read || op.Outcome == history.Fail:
		f.reads.Add(i)
		states := make(map[configuration]struct{}, len(f.states))
		for s := range f.states {
			f.placeReads(&s)
			states[s] = struct{}{}
		}
		f.states = states
	case op.Return == history.Never:
		old, _ := hist.Arguments(op)
		kind := [2]history.Value{old, value}
		if !seen[value] {
			kind[1] = nil
		}
		alike := 0
		for other := range f.lost.All {
			if f.kinds[other] == kind {
				alike++
			}
		}
		if alike == mostAlike {
			f.Open[i], f.After[i], f.partial = nil, hist.SlotSet{}, true
			break
		}
		f.lost.Add(i)
		f.kinds[i] = kind
	case op.F == history.Write && !seen[value] && !f.vague:
		f.unseen.Add(i)
	}
	return true
}

// placeReads linearizes the read-only operations that fit the state.
func (f *frontier) placeReads(s *configuration) {
	for again := true; again; {
		again = false
		for i := range f.reads.Without(s.done).All {
			if fits, _ := hist.StepRegister(s.held, *f.Open[i]); fits && f.Ready(s.done, i) {
				s.done.Add(i)
				again = f.HasPredecessors // this may unblock the next operation of its process
			}
		}
	}
}

// end processes a completion. It keeps the states in which the operation has been or can be linearized, and returns
// false if there are too many.
func (f *frontier) end(ended int) bool {
	next := make(map[configuration]struct{}, len(f.states))
	met := make(map[configuration]struct{})
	var left []configuration
	reach := func(s configuration) {
		if s.done.Has(ended) {
			s.done.Remove(ended)
			next[s] = struct{}{}
		} else if _, known := met[s]; !known {
			met[s] = struct{}{}
			left = append(left, s)
		}
	}
	for s := range f.states {
		reach(s)
	}
	for len(left) > 0 {
		if len(met)+len(next) > mostStates {
			return false
		}
		s := left[len(left)-1]
		left = left[:len(left)-1]
		f.change(s, reach)
	}
	f.free(ended)
	f.states = next
	if f.lost != (hist.SlotSet{}) {
		f.prune()
	}
	return true
}

// change calls reach for each state that results from one more write.
func (f *frontier) change(from configuration, reach func(configuration)) {
	var tried [][2]history.Value
	for i, op := range f.Open {
		if op == nil || f.reads.Has(i) || from.done.Has(i) || !f.Ready(from.done, i) {
			continue
		}
		old, wanted := hist.Arguments(op)
		if old != nil && old != from.held {
			continue
		}
		if f.lost.Has(i) { // trying one of several equivalent writes is enough
			if slices.Contains(tried, f.kinds[i]) {
				continue
			}
			tried = append(tried, f.kinds[i])
		}
		to := from
		if old == nil { // place the unobserved writes directly before this one
			for hidden := range f.unseen.Without(to.done).All {
				if hidden == i || !f.Ready(to.done, hidden) {
					continue
				}
				_, to.held = hist.Arguments(f.Open[hidden])
				to.done.Add(hidden)
				f.placeReads(&to)
			}
		}
		to.held = wanted
		to.done.Add(i)
		f.placeReads(&to)
		reach(to)
	}
}

// prune drops each state that another dominates, by having the same value while using a subset of its writes of unknown
// outcome. It then frees the writes that all states have used.
func (f *frontier) prune() {
	alike := make(map[configuration][]hist.SlotSet)
	common := f.lost
	for s := range f.states {
		used := s.done.Without(s.done.Without(f.lost))
		common = common.Without(common.Without(used))
		s.done = s.done.Without(f.lost)
		alike[s] = append(alike[s], used)
	}
	clear(f.states)
	for s, sets := range alike {
		for i, used := range sets {
			worse := slices.ContainsFunc(sets, func(o hist.SlotSet) bool {
				return o != used && o.Without(used) == hist.SlotSet{}
			})
			if worse || slices.Contains(sets[:i], used) {
				continue
			}
			left := s
			for used := range used.Without(common).All {
				left.done.Add(used)
			}
			f.states[left] = struct{}{}
		}
	}
	if len(f.states) > 0 {
		for i := range common.All {
			f.free(i)
		}
	}
}

func (f *frontier) free(i int) {
	f.Open[i], f.After[i] = nil, hist.SlotSet{}
	for other := 0; f.HasPredecessors && other < hist.MaxInFlight; other++ {
		f.After[other].Remove(i)
	}
	f.lost.Remove(i)
	f.reads.Remove(i)
	f.unseen.Remove(i)
}
