package checker

import (
	"context"
	"math/bits"
	"slices"

	"coup/history"
)

// frontier judges one register whatever its values are, by following all the states in which it can be. Its cost grows
// with the length of the history and with what clients do at a time, so that it suits long histories of few clients,
// which a search cannot remember.
//
// An operation takes effect as late as possible: when it, or one that has to follow it, ends (Lowe, "Testing for
// Linearizability", 2017). Those that only look take effect as soon as they fit, which never does harm.
type frontier struct {
	openOps
	states map[standing]struct{}
	lost   places                  // of unknown outcome: they may never take effect
	looks  places                  // that change nothing
	unseen places                  // writes that end, of whose value no operation knows
	kinds  [slots][2]history.Value // of what is lost: what it expects, and its value if any operation knows of it

	vague   bool // a refused cas does not say what it found: it may be what no other operation knows of
	partial bool // a change of unknown outcome was forgotten, so that a state may be missing
}

// openOps are operations that are open, each in its place.
type openOps struct {
	open  [slots]*history.Op
	after [slots]places // of the same process, which end at the time at which this one begins: they take effect first
	turns bool          // any operation is after another of its process
}

// enter finds a place for an operation; -1 if none is free.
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

// inTurn reports whether an operation is the next of its process, if these have taken effect.
func (u *openOps) inTurn(done places, i int) bool { return u.after[i].without(done) == places{} }

// standing is a state: what the register holds, and which of the open operations have taken effect.
type standing struct {
	held history.Value
	done places
}

// places is a set of operations, by where they stand in frontier.open.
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

// all goes through the set.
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
	mostStates = 1 << 17 // that are followed at a time
	mostAlike  = 2       // changes of unknown outcome that are remembered at a time of those that do the same
)

// follow judges operations on one register. The outcome is Unknown where the states became too many.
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

// begin reports whether there is room for another operation.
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

// look has those take effect that only look, and fit.
func (f *frontier) look(s *standing) {
	for again := true; again; {
		again = false
		for i := range f.looks.without(s.done).all {
			if fits, _ := stepRegister(s.held, *f.open[i]); fits && f.inTurn(s.done, i) {
				s.done.add(i)
				again = f.turns // another may wait for it
			}
		}
	}
}

// end keeps the states in which an operation has taken effect, or can. It reports whether it could follow all of them.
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

// change hands over the states to which one more change leads.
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
		if f.lost.has(i) { // one of several that are alike is enough
			if slices.Contains(tried, f.kinds[i]) {
				continue
			}
			tried = append(tried, f.kinds[i])
		}
		to := from
		if old == nil { // what nobody saw was overwritten at once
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

// prune leaves out states that are no better than another: it holds the same, and fewer changes of unknown outcome are
// used up. What is used up in all states is forgotten.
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
