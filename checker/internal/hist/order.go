package hist

import (
	"cmp"
	"iter"
	"slices"
	"sort"
	"time"

	"coup/history"
)

// Ranked is an operation with its position in the only order that explains its result. Operations of equal rank may
// occur in any order.
type Ranked struct {
	Rank int
	Op   *history.Op
}

// A Reversal is a pair of operations whose real-time order contradicts their ranks.
type Reversal struct{ Earlier, Later *history.Op }

// Reversals finds, for each operation, one that has a higher rank but completed before it was invoked. If there are
// none, the rank order is a linearization.
func Reversals(all []Ranked) (found []Reversal) {
	slices.SortStableFunc(all, func(a, b Ranked) int { return cmp.Compare(b.Rank, a.Rank) }) // highest rank first
	// first is the operation that completes first among those of higher rank.
	var first *history.Op
	own := make(map[int]*history.Op) // the same for each process
	for from := 0; from < len(all); {
		to := from
		for ; to < len(all) && all[to].Rank == all[from].Rank; to++ {
			if op := all[to].Op; first != nil && first.Return < op.Invoke {
				found = append(found, Reversal{first, op})
			} else if turn := own[op.Process]; turn != nil && turn.Before(op) {
				found = append(found, Reversal{turn, op})
			}
		}
		for ; from < to; from++ {
			op := all[from].Op
			if first == nil || op.Return < first.Return {
				first = op
			}
			if turn := own[op.Process]; turn == nil || op.Return < turn.Return || op.Return == turn.Return &&
				op.Index < turn.Index {
				own[op.Process] = op
			}
		}
	}
	slices.SortStableFunc(found, func(a, b Reversal) int { return cmp.Compare(a.Later.Return, b.Later.Return) })
	return found
}

// An Event is the invocation or the completion of an operation.
type Event struct {
	Op     *history.Op
	Begins bool
}

// Events yields the invocations and completions in time order, each with its operation's index in ops. At equal times,
// invocations come first. Invocations after the last completion are irrelevant and are omitted.
func Events(ops []*history.Op) iter.Seq2[int, Event] {
	begins, ends := make([]int32, len(ops)), make([]int32, 0, len(ops))
	for i, op := range ops {
		if begins[i] = int32(i); op.Return != history.Never {
			ends = append(ends, int32(i))
		}
	}
	slices.SortFunc(begins, func(a, b int32) int {
		return cmp.Or(cmp.Compare(ops[a].Invoke, ops[b].Invoke), cmp.Compare(ops[a].Index, ops[b].Index), cmp.Compare(a, b))
	})
	slices.SortFunc(ends, func(a, b int32) int {
		return cmp.Or(cmp.Compare(ops[a].Return, ops[b].Return), cmp.Compare(a, b))
	})
	return func(yield func(int, Event) bool) {
		next := 0
		for _, end := range ends {
			for ; next < len(begins) && ops[begins[next]].Invoke <= ops[end].Return; next++ {
				if !yield(int(begins[next]), Event{ops[begins[next]], true}) {
					return
				}
			}
			if !yield(int(end), Event{ops[end], false}) {
				return
			}
		}
	}
}

// UnknownOrder is the reason why an object is undecided if only a search can resolve simultaneous events.
const UnknownOrder = "the result depends on the order of simultaneous events"

// Operations whose intervals share an endpoint are concurrent, unless they belong to the same process. Those are
// sequential even if one completes at the instant that the next is invoked, which the code calls taking turns. So times
// alone do not determine precedence; see history.Op.Before. Times suffice to prove a violation, but a linearization
// must also respect process order.

// Predecessors maps the Index of an operation to that of its predecessor in the same process, if that completed at the
// instant of its invocation. It returns nil if there is no such pair, so that times alone determine the order.
func Predecessors(ops []history.Op) map[int64]int64 {
	var after map[int64]int64
	last := make(map[int]*history.Op)
	for i := range ops {
		op := &ops[i]
		if earlier := last[op.Process]; earlier != nil && earlier.Return == op.Invoke && earlier.Before(op) {
			if after == nil {
				after = make(map[int64]int64)
			}
			after[op.Index] = earlier.Index
		}
		last[op.Process] = op
	}
	return after
}

// RecordedOrder returns the invocations and completions in the order in which they were recorded.
func RecordedOrder(ops []history.Op) []Event {
	all := make([]Event, 0, 2*len(ops))
	for _, op := range Pointers(ops) {
		if all = append(all, Event{op, true}); op.Return != history.Never {
			all = append(all, Event{op, false})
		}
	}
	place := func(e Event) (at time.Duration, line int64) {
		if e.Begins {
			return e.Op.Invoke, e.Op.Index
		}
		return e.Op.Return, max(e.Op.Index, e.Op.Completion)
	}
	slices.SortStableFunc(all, func(a, b Event) int {
		at, line := place(a)
		other, below := place(b)
		return cmp.Or(cmp.Compare(at, other), cmp.Compare(line, below))
	})
	return all
}

// WithDistinctTimes returns the operations with a distinct time for every invocation and completion, in recorded order.
// That is one possible order of simultaneous events, so a linearization of the result is also one of the history, but
// the history may have others.
func WithDistinctTimes(ops []history.Op) []history.Op {
	lined := slices.Clone(ops)
	for i, e := range RecordedOrder(lined) {
		if e.Begins {
			e.Op.Invoke = time.Duration(i)
		} else {
			e.Op.Return = time.Duration(i)
		}
	}
	return lined
}

// InvokedUntil returns the operations that were invoked at or before a time. ops must be in order of invocation.
func InvokedUntil(ops []history.Op, to time.Duration) []history.Op {
	return ops[:sort.Search(len(ops), func(i int) bool { return ops[i].Invoke > to })]
}

// InvokedBetween is like [InvokedUntil], but omits those that were invoked before from.
func InvokedBetween(ops []history.Op, from, to time.Duration) []history.Op {
	ops = InvokedUntil(ops, to)
	return ops[sort.Search(len(ops), func(i int) bool { return ops[i].Invoke >= from }):]
}
