package checker

import (
	"context"
	"math/bits"
	"slices"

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
	openOps
	states map[standing]struct{}
	lost   places                  // writes of unknown outcome, which may never take effect
	looks  places                  // read-only operations
	unseen places                  // completing writes whose value is never observed or expected
	kinds  [slots][2]history.Value // for those in lost: the expected value, and the written one if it is ever observed

	vague   bool // some failed cas does not report the value found, which may be an otherwise unobserved one
	partial bool // a write of unknown outcome was dropped, so states may be missing
}

// openOps holds the operations in flight, each in its own slot.
type openOps struct {
	open  [slots]*history.Op
	after [slots]places // operations of the same process that complete as this one begins, and so precede it
	turns bool          // some entry of after has been set
}

// enter returns a free slot for an operation, or -1 if there is none.
func (u *openOps) enter(op *history.Op) int {
	i := slices.Index(u.open[:], nil)
	if i < 0 {
		return i
	}
	for earlier, other := range u.open {
		if other != nil && other.Process == op.Process && other.Before(op) {
			u.after[i].add(earlier)
			u.turns = true
		}
	}
	return i
}

// inTurn reports whether all predecessors of operation i in its process are in done.
func (u *openOps) inTurn(done places, i int) bool { return u.after[i].without(done) == places{} }

// A standing is one possible state: the register's value, and which operations in flight have taken effect.
type standing struct {
	held history.Value
	done places
}

// places is a bit set of operations, indexed by their slots in openOps.open.
type places [4]uint64

const slots = 64 * len(places{})

func (p *places) add(i int)      { p[i/64] |= 1 << (i % 64) }
func (p *places) remove(i int)   { p[i/64] &^= 1 << (i % 64) }
func (p *places) has(i int) bool { return p[i/64]>>(i%64)&1 == 1 }

func (p places) without(o places) places {
	for i := range p {
		p[i] &^= o[i]
	}
	return p
}

// all iterates over the set.
func (p places) all(yield func(int) bool) {
	for i, word := range p {
		for ; word != 0; word &= word - 1 {
			if !yield(64*i + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

const (
	mostStates = 1 << 17 // limit on the states tracked at once
	mostAlike  = 2       // limit on the equivalent writes of unknown outcome tracked at once
)

// follow checks the operations on one register with a frontier. The outcome is Unknown if it exceeds a limit or ctx
// ends.
func follow(ctx context.Context, ops []history.Op) Outcome {
	ops = relevant(ops)
	seen, all := known(ops), pointers(ops)
	f := &frontier{states: map[standing]struct{}{{held: history.Absent{}}: {}}}
	f.vague = slices.ContainsFunc(ops, func(op history.Op) bool { return isMismatch(op) && op.Held == nil })
	for _, e := range events(all) {
		if e.begins {
			if !f.begin(e.op, seen) {
				return Unknown
			}
			continue
		}
		if !f.end(slices.Index(f.open[:], e.op)) || ctx.Err() != nil {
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
	i := f.enter(op)
	if i < 0 {
		return false
	}
	f.open[i] = op
	_, value := changes(op)
	switch {
	case op.F == history.Read || op.Outcome == history.Fail:
		f.looks.add(i)
		states := make(map[standing]struct{}, len(f.states))
		for s := range f.states {
			f.look(&s)
			states[s] = struct{}{}
		}
		f.states = states
	case op.Return == history.Never:
		old, _ := changes(op)
		kind := [2]history.Value{old, value}
		if !seen[value] {
			kind[1] = nil
		}
		alike := 0
		for other := range f.lost.all {
			if f.kinds[other] == kind {
				alike++
			}
		}
		if alike == mostAlike {
			f.open[i], f.after[i], f.partial = nil, places{}, true
			break
		}
		f.lost.add(i)
		f.kinds[i] = kind
	case op.F == history.Write && !seen[value] && !f.vague:
		f.unseen.add(i)
	}
	return true
}

// look linearizes the read-only operations that fit the state.
func (f *frontier) look(s *standing) {
	for again := true; again; {
		again = false
		for i := range f.looks.without(s.done).all {
			if fits, _ := stepRegister(s.held, *f.open[i]); fits && f.inTurn(s.done, i) {
				s.done.add(i)
				again = f.turns // this may unblock the next operation of its process
			}
		}
	}
}

// end processes a completion. It keeps the states in which the operation has been or can be linearized, and returns
// false if there are too many.
func (f *frontier) end(ended int) bool {
	next := make(map[standing]struct{}, len(f.states))
	met := make(map[standing]struct{})
	var left []standing
	reach := func(s standing) {
		if s.done.has(ended) {
			s.done.remove(ended)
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
	if f.lost != (places{}) {
		f.prune()
	}
	return true
}

// change calls reach for each state that results from one more write.
func (f *frontier) change(from standing, reach func(standing)) {
	var tried [][2]history.Value
	for i, op := range f.open {
		if op == nil || f.looks.has(i) || from.done.has(i) || !f.inTurn(from.done, i) {
			continue
		}
		old, wanted := changes(op)
		if old != nil && old != from.held {
			continue
		}
		if f.lost.has(i) { // trying one of several equivalent writes is enough
			if slices.Contains(tried, f.kinds[i]) {
				continue
			}
			tried = append(tried, f.kinds[i])
		}
		to := from
		if old == nil { // place the unobserved writes directly before this one
			for hidden := range f.unseen.without(to.done).all {
				if hidden == i || !f.inTurn(to.done, hidden) {
					continue
				}
				_, to.held = changes(f.open[hidden])
				to.done.add(hidden)
				f.look(&to)
			}
		}
		to.held = wanted
		to.done.add(i)
		f.look(&to)
		reach(to)
	}
}

// prune drops each state that another dominates, by having the same value while using a subset of its writes of unknown
// outcome. It then frees the writes that all states have used.
func (f *frontier) prune() {
	alike := make(map[standing][]places)
	common := f.lost
	for s := range f.states {
		used := s.done.without(s.done.without(f.lost))
		common = common.without(common.without(used))
		s.done = s.done.without(f.lost)
		alike[s] = append(alike[s], used)
	}
	clear(f.states)
	for s, sets := range alike {
		for i, used := range sets {
			worse := slices.ContainsFunc(sets, func(o places) bool { return o != used && o.without(used) == places{} })
			if worse || slices.Contains(sets[:i], used) {
				continue
			}
			left := s
			for used := range used.without(common).all {
				left.done.add(used)
			}
			f.states[left] = struct{}{}
		}
	}
	if len(f.states) > 0 {
		for i := range common.all {
			f.free(i)
		}
	}
}

func (f *frontier) free(i int) {
	f.open[i], f.after[i] = nil, places{}
	for other := 0; f.turns && other < slots; other++ {
		f.after[other].remove(i)
	}
	f.lost.remove(i)
	f.looks.remove(i)
	f.unseen.remove(i)
}
