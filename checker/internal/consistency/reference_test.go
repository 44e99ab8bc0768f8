package consistency

import (
	"slices"
	"time"

	"coup/checker/guarantee"
	"coup/checker/internal/hist"
	"coup/history"
)

// A reference decides a small history by the definitions in docs/guides/guarantees.md. It tries every choice of the
// write that each read saw, of the window that lost each write, and of the order of the writes. It shares no code with
// the checker.
type reference struct {
	guarantee.Guarantee
	ops     []history.Op
	set     bool
	windows []Window
	final   time.Duration
	sharded bool
	// strict adds the rules that the checker applies only where a few operations prove a violation: a cas that fails
	// without reporting a value, the bound on writes that were acknowledged within a window, and that concurrent writes
	// keep an order across a window that only a session has shown.
	strict bool

	writes, reads []int   // indexes in ops
	saw           [][]int // by operation: the writes that a read returned or a cas replaced; initial for the initial state
	lost          []int   // by operation: the window that lost a write, or len(windows)
	done          []time.Duration
}

const initial = -1

func (r reference) accepts() bool {
	r.saw, r.lost, r.done = make([][]int, len(r.ops)), make([]int, len(r.ops)), make([]time.Duration, len(r.ops))
	if !r.AllowsLoss() {
		r.windows = nil
	}
	for i, op := range r.ops {
		if op.F != history.Read && op.Outcome != history.Fail {
			r.writes = append(r.writes, i)
		} else if op.Outcome == history.OK || op.Held != nil {
			r.reads = append(r.reads, i)
		}
	}
	return r.chooseWriters(0)
}

func (r *reference) isFinal(op history.Op) bool {
	return op.F == history.Read && r.final > 0 && op.Invoke >= r.final
}

// start returns the earliest moment whose state an operation may have found.
func (r *reference) start(op history.Op) time.Duration {
	at := op.Invoke
	if op.F != history.Read && op.Outcome != history.Fail || r.isFinal(op) {
		return at
	}
	if r.StaleReads.Allowed && r.StaleReads.Bound == 0 {
		return hist.Earliest
	}
	return r.beforeWindow(at - r.StaleReads.Bound)
}

// beforeWindow returns the earliest moment whose state a leader may have at a time.
func (r *reference) beforeWindow(at time.Duration) time.Duration {
	for _, w := range r.windows {
		if w.From <= at && at <= w.To {
			return w.From
		}
	}
	return at
}

func (r *reference) writersOf(key string, value history.Value) (all []int) {
	if value = hist.OrAbsent(value); value == (history.Absent{}) {
		all = append(all, initial)
	}
	for _, w := range r.writes {
		if _, wrote := hist.Arguments(&r.ops[w]); r.ops[w].Key == key && wrote == value {
			all = append(all, w)
		}
	}
	return all
}

// chooseWriters tries every writer for the reads from the nth on.
func (r *reference) chooseWriters(n int) bool {
	if n == len(r.reads) {
		return r.findEffects() && r.chooseLosses(0)
	}
	i := r.reads[n]
	op := r.ops[i]
	if r.saw[i] = nil; r.set {
		for _, e := range hist.Elements(op.Out) {
			w := r.writersOf(op.Key, e)
			if len(w) == 0 || slices.Contains(r.saw[i], w[0]) {
				return false
			}
			r.saw[i] = append(r.saw[i], w[0])
		}
		return r.chooseWriters(n + 1)
	}
	value := op.Out
	if old, _ := hist.Arguments(&op); op.Held != nil {
		if value = op.Held; old == value {
			return false
		}
	}
	for _, w := range r.writersOf(op.Key, value) {
		if r.saw[i] = []int{w}; r.chooseWriters(n + 1) {
			return true
		}
	}
	return false
}

// findEffects finds by when each write had taken effect: by its acknowledgment, or by that of anything that saw it.
func (r *reference) findEffects() bool {
	for i, op := range r.ops {
		r.done[i] = op.Return
	}
	for _, w := range r.writes {
		r.saw[w] = nil
	}
	for range r.ops {
		for _, i := range slices.Concat(r.reads, r.writes) {
			old, _ := hist.Arguments(&r.ops[i])
			if r.ops[i].Outcome != history.Fail && old != nil && r.done[i] != history.Never {
				if r.saw[i] = r.writersOf(r.ops[i].Key, old); len(r.saw[i]) == 0 {
					return false
				}
			}
			for _, w := range r.saw[i] {
				if w != initial {
					r.done[w] = min(r.done[w], r.done[i])
				}
			}
		}
	}
	for _, w := range r.writes {
		for n, x := 0, w; len(r.saw[x]) > 0; n, x = n+1, r.saw[x][0] {
			if n > len(r.ops) {
				return false // a cas cannot build on itself
			}
		}
	}
	return !slices.ContainsFunc(r.writes, func(w int) bool { return r.done[w] < r.ops[w].Invoke })
}

// chooseLosses tries every fate for the writes from the nth on.
func (r *reference) chooseLosses(n int) bool {
	if n == len(r.writes) {
		return r.lossesAllowed() && r.sessionsOutlastLosses() && r.viewsConsistent()
	}
	w := r.writes[n]
	for r.lost[w] = len(r.windows); r.lost[w] >= 0; r.lost[w]-- {
		if at := r.lost[w]; at < len(r.windows) && (r.ops[w].Invoke > r.windows[at].To || r.done[w] == history.Never) {
			break
		}
		if r.chooseLosses(n + 1) {
			return true
		}
	}
	return false
}

func (r *reference) lossesAllowed() bool {
	for _, w := range r.writes {
		if r.lost[w] == len(r.windows) {
			continue
		}
		window := r.windows[r.lost[w]]
		if window.MaxAge > 0 && window.From-r.done[w] > window.MaxAge || window.Synced > 0 && r.done[w] < window.Synced {
			return false // too old
		}
		for i, op := range r.ops {
			isWrite := slices.Contains(r.writes, i)
			if slices.Contains(r.saw[i], w) && (r.start(op) > window.To || isWrite && r.lost[i] > r.lost[w]) {
				return false // it came back
			}
			afterward := func(x int) bool { return r.ops[x].Invoke > window.To }
			if r.set && slices.Contains(r.saw[i], w) && slices.ContainsFunc(r.saw[i], afterward) {
				return false // the set never had both
			}
			if !isWrite || op.Outcome != history.OK || r.sharded && op.Key != r.ops[w].Key {
				continue
			}
			before := op.Return < window.From
			if before && r.done[w] < op.Invoke && r.lost[i] > r.lost[w] {
				return false // not a suffix
			}
			if window.Bound > 0 && op.Invoke-r.done[w] > window.Bound && (before || r.strict && r.lost[i] == r.lost[w]) {
				return false // not recent
			}
		}
	}
	return true
}

// sessionsOutlastLosses reports whether each read reflects what its session knew, unless that was lost in a window
// between the two operations.
func (r *reference) sessionsOutlastLosses() bool {
	gap := func(i int) (n int) {
		for n < len(r.windows) && r.windows[n].From <= r.ops[i].Return {
			n++
		}
		return n
	}
	for _, i := range r.reads {
		for j := range i {
			var known []int
			switch {
			case r.ops[j].Key != r.ops[i].Key || !r.precedesInSession(j, i):
			case r.MonotonicReads && slices.Contains(r.reads, j):
				known = r.saw[j]
			case r.ReadYourWrites && slices.Contains(r.writes, j):
				known = []int{j}
			}
			for _, w := range known {
				if w == initial || slices.Contains(r.saw[i], w) || gap(j) < gap(i) && r.lost[w] < gap(i) {
					continue
				}
				if r.set || r.saw[i][0] == initial || r.done[r.saw[i][0]] < r.ops[w].Invoke {
					return false
				}
			}
		}
	}
	return true
}

func (r *reference) viewsConsistent() bool {
	for _, key := range keys {
		var earlier [][]int // the orders that explain the previous view
		for window := range len(r.windows) + 1 {
			if earlier = r.orders(key, window, earlier); len(earlier) == 0 {
				return false
			}
		}
	}
	return true
}

// orders returns the orders of a key's writes that explain its operations before a window, or up to the end. If later
// views do not depend on them, it returns only the first.
func (r *reference) orders(key string, window int, earlier [][]int) (found [][]int) {
	horizon := history.Never
	if window < len(r.windows) {
		horizon = r.windows[window].From
	}
	var present, optional []int
	for _, w := range r.writes {
		switch op := r.ops[w]; {
		case op.Key != key || r.lost[w] < window:
		case r.done[w] < horizon:
			present = append(present, w)
		case r.strict && !r.set && op.Invoke < horizon:
			optional = append(optional, w) // it may explain a failed cas
		}
	}
	common := func(a, b []int) []int {
		return slices.DeleteFunc(slices.Clone(a), func(w int) bool { return !slices.Contains(b, w) })
	}
	tied := !r.set && (r.strict || !r.MonotonicReads && !r.ReadYourWrites)
	r.someOrder(nil, present, optional, func(order []int) bool {
		agrees := func(other []int) bool { return slices.Equal(common(order, other), common(other, order)) }
		if r.explains(key, order, horizon) && (!tied || window == 0 || slices.ContainsFunc(earlier, agrees)) {
			found = append(found, order)
		}
		return len(found) > 0 && (!tied || window == len(r.windows))
	})
	return found
}

// someOrder tries every order of all the remaining writes and any of the optional ones that respects real time.
func (r *reference) someOrder(order, remaining, optional []int, valid func([]int) bool) bool {
	if r.set && r.Eventual.Allowed { // its adds have no order
		return valid(remaining)
	}
	if len(remaining) == 0 && valid(order) {
		return true
	}
	for _, w := range slices.Concat(remaining, optional) {
		other := func(x int) bool { return x == w }
		rest := slices.DeleteFunc(slices.Clone(remaining), other)
		if slices.ContainsFunc(rest, func(x int) bool { return r.done[x] < r.ops[w].Invoke }) {
			continue
		}
		if r.someOrder(append(slices.Clip(order), w), rest, slices.DeleteFunc(slices.Clone(optional), other), valid) {
			return true
		}
	}
	return false
}

// explains reports whether an order of the writes to a key explains its operations up to the horizon.
func (r *reference) explains(key string, order []int, horizon time.Duration) bool {
	reflects := map[int][]int{} // by read: the writes that it reflects
	for _, i := range r.reads {
		if op := r.ops[i]; op.Key != key {
			continue
		} else if op.Return >= horizon {
			if r.set && r.hasHole(i, order) {
				return false
			}
			continue
		}
		if r.set {
			reflects[i] = slices.DeleteFunc(slices.Clone(order), func(w int) bool { return !slices.Contains(r.saw[i], w) })
			if !r.Eventual.Allowed && !slices.Equal(reflects[i], order[:len(reflects[i])]) {
				return false
			}
		} else if at := slices.Index(order, r.saw[i][0]); at >= 0 || r.saw[i][0] == initial {
			reflects[i] = order[:at+1]
		}
	}
	for at, w := range order {
		if old, _ := hist.Arguments(&r.ops[w]); old != nil {
			parent := slices.IndexFunc(order, func(x int) bool { _, v := hist.Arguments(&r.ops[x]); return v == old })
			if parent < 0 || parent >= at || parent != at-1 && !r.Eventual.Allowed {
				return false
			}
		}
	}
	for _, w := range r.writes { // a cas that was lost has found its parent, after all that had taken effect and lasted
		if slices.Contains(order, w) || r.done[w] >= horizon || len(r.saw[w]) == 0 {
			continue
		}
		missed := func(x int) bool { return r.done[x] < r.beforeWindow(r.ops[w].Invoke) }
		if at := slices.Index(order, r.saw[w][0]); at >= 0 && slices.ContainsFunc(order[at+1:], missed) {
			return false
		}
	}
	for i, has := range reflects {
		for _, w := range order {
			missed := !slices.Contains(has, w)
			if missed && (r.done[w] < r.start(r.ops[i]) || r.ReadYourWrites && r.precedesInSession(w, i)) {
				return false
			}
			for j, earlier := range reflects {
				if missed && r.MonotonicReads && r.precedesInSession(j, i) && slices.Contains(earlier, w) {
					return false
				}
			}
		}
	}
	return !r.strict || r.Eventual.Allowed || r.explainsRefusals(key, order, horizon)
}

// hasHole reports whether a read of a set has one of these elements, but lacks one that was added before it.
func (r *reference) hasHole(read int, elements []int) bool {
	for _, w := range elements {
		skipped := func(x int) bool { return r.done[x] < r.ops[w].Invoke && !slices.Contains(r.saw[read], x) }
		if slices.Contains(r.saw[read], w) && slices.ContainsFunc(elements, skipped) {
			return true
		}
	}
	return false
}

// explainsRefusals reports whether each cas that failed without reporting a value can have found another one.
func (r *reference) explainsRefusals(key string, order []int, horizon time.Duration) bool {
	for i, op := range r.ops {
		if !hist.IsMismatch(op) || op.Held != nil || op.Key != key || op.Return >= horizon {
			continue
		}
		old, _ := hist.Arguments(&op)
		known := func(w int) bool {
			return r.ReadYourWrites && r.precedesInSession(w, i) || r.MonotonicReads && slices.ContainsFunc(r.reads,
				func(j int) bool { return r.precedesInSession(j, i) && slices.Contains(r.saw[j], w) })
		}
		explained := slices.ContainsFunc(r.writes, func(w int) bool { // by a write that was lost afterward
			return r.ops[w].Key == key && r.lost[w] < len(r.windows) && r.start(op) <= r.windows[r.lost[w]].To &&
				r.ops[w].Invoke <= op.Return && !slices.Contains(order, w) &&
				!slices.ContainsFunc(order, func(x int) bool { return known(x) && r.done[w] < r.ops[x].Invoke })
		})
		for n := range len(order) + 1 {
			held := history.Value(history.Absent{})
			if n > 0 {
				_, held = hist.Arguments(&r.ops[order[n-1]])
			}
			explained = explained || held != old &&
				!slices.ContainsFunc(order[:n], func(w int) bool { return r.ops[w].Invoke > op.Return }) &&
				!slices.ContainsFunc(order[n:], func(w int) bool { return r.done[w] < r.start(op) || known(w) })
		}
		if !explained {
			return false
		}
	}
	return true
}

func (r *reference) precedesInSession(i, j int) bool {
	a, b := r.ops[i], r.ops[j]
	failed := func(op history.Op) bool { return op.Outcome != history.OK && !hist.IsMismatch(op) }
	if i >= j || a.Process != b.Process || failed(a) || failed(b) {
		return false
	}
	for _, w := range r.windows {
		if a.Invoke <= w.To && a.Return >= w.From || b.Invoke <= w.To && b.Return >= w.From {
			return false
		}
	}
	return !r.Sticky || !slices.ContainsFunc(r.ops[i:j+1], func(op history.Op) bool {
		return op.Process == a.Process && (op.Asked != a.Asked || failed(op))
	})
}
