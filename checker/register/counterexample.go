package register

import (
	"cmp"
	"context"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/history"
)

// A non-linearizable subset of a history proves that the whole history is not linearizable, provided that it omits only
// operations that can be removed from any linearization: read-only operations, and writes whose value no operation in
// the subset observed or expected. A cas may also be relaxed to a write, which is a weaker constraint.

// asUnconditional relaxes a cas to an unconditional write of its new value.
func asUnconditional(op history.Op) history.Op {
	_, wanted := hist.Arguments(&op)
	op.In = history.Change{New: wanted}
	return op
}

// readValue returns the value that a successful read observed, or nil for any other operation. A read of an absent key
// observes Absent, which a delete writes.
func readValue(op *history.Op) history.Value {
	if op.F != history.Read || op.Outcome != history.OK {
		return nil
	}
	return hist.OrAbsent(op.Out)
}

// A proof is a counterexample that shows that a register is not linearizable.
type proof struct {
	ops []history.Op // a small set of operations that contradict each other
	// whole is the number of relevant operations up to the culprit. It is 0 unless the earlier ones are known to be
	// linearizable.
	whole int
	could []history.Value // the legal results of the culprit, if it is a read
}

// maxProofTime limits the time spent on minimizing a counterexample by search.
const maxProofTime = 10 * time.Second

// prove builds a counterexample for a non-linearizable register. c is the conflict that blocks found, or nil if only a
// search detected the violation.
func prove(ctx context.Context, ops []history.Op, c *conflict, budget budget) proof {
	if c != nil {
		q := newProofBuilder(c)
		for _, pass := range []func(*history.Op){q.noteNeededValues, q.gather} {
			for i := range ops {
				pass(&ops[i])
			}
		}
		if found, enough := q.conclude(ctx); enough {
			if c.first {
				found.could = checkWithAlternatives(ops, c.op).could
			}
			return found
		}
	}
	ctx, cancel := context.WithTimeout(ctx, maxProofTime)
	defer cancel()
	beginning := shrink(ctx, relevant(ops), budget)
	cuts := budget
	cuts.time = min(cuts.time, crossCheckTime) // minimizing needs many searches
	found := proof{
		ops:   smallest(ctx, beginning, true, func(ops []history.Op) bool { return isBroken(ctx, ops, cuts) }),
		could: legalResults(ctx, beginning),
	}
	for _, op := range beginning {
		if op.Return != history.Never && op.Process != hist.NoProcess {
			found.whole++
		}
	}
	if ctx.Err() != nil {
		found.whole, found.could = 0, nil // an earlier prefix may already be non-linearizable
	}
	return found
}

// A proofBuilder collects the operations of a conflict and the writes that they depend on. It makes two passes over the
// history and uses little memory: call noteNeededValues with every operation, and then gather.
type proofBuilder struct {
	*conflict
	needed map[history.Value]bool
	left   []history.Op
	whole  int
}

func newProofBuilder(c *conflict) *proofBuilder {
	return &proofBuilder{conflict: c, needed: make(map[history.Value]bool)}
}

func (q *proofBuilder) isCulprit(op *history.Op) bool { return slices.Contains(q.ops, op.Index) }

func (q *proofBuilder) noteNeededValues(op *history.Op) {
	// the value that it expected matters
	matters := !q.alone && op.F != history.Read && op.Return >= q.since && op.Invoke <= q.at
	if matters || q.isCulprit(op) {
		if q.alone && op.Return != history.Never && op.Return >= q.at {
			q.op, q.at = op.Index, op.Return
		}
		old, _ := hist.Arguments(op)
		q.needed[old], q.needed[readValue(op)], q.needed[op.Held] = true, true, true
	}
}

func (q *proofBuilder) gather(op *history.Op) {
	if (op.Outcome == history.OK || hist.IsMismatch(*op)) && op.Return <= q.at && op.Process != hist.NoProcess {
		q.whole++
	}
	if op.Invoke > q.at {
		return
	}
	late := op.Return >= q.since
	switch _, value := hist.Arguments(op); {
	case q.isCulprit(op):
		q.left = append(q.left, asOf(*op, q.at))
	case q.alone:
	case op.F == history.Read || !late && !q.needed[value]:
	case !late && op.F == history.CAS && op.Outcome == history.OK:
		q.left = append(q.left, asUnconditional(*op))
	default:
		q.left = append(q.left, asOf(*op, q.at))
	}
}

// conclude minimizes the gathered operations, and reports whether they prove the violation. They may not if a value was
// written more than once.
func (q *proofBuilder) conclude(ctx context.Context) (found proof, enough bool) {
	slices.SortFunc(q.left, func(a, b history.Op) int { return cmp.Compare(a.Index, b.Index) })
	if q.alone {
		q.left = detached(q.left)
	}
	found.ops = smallest(ctx, part(q.left, false, func(op history.Op) bool { return q.isCulprit(&op) }), false, blocked)
	if q.first {
		found.whole = q.whole
	}
	return found, blocked(found.ops)
}

// detached relaxes each cas to a write if none of the operations wrote the value that it expected.
func detached(ops []history.Op) []history.Op {
	wrote := map[history.Value]bool{history.Absent{}: true}
	for i := range ops {
		_, value := hist.Arguments(&ops[i])
		wrote[value] = true
	}
	for i := range ops {
		if old, _ := hist.Arguments(&ops[i]); old != nil && !wrote[old] && ops[i].Outcome != history.Fail {
			ops[i] = asUnconditional(ops[i])
		}
	}
	return ops
}

// blocked reports whether blocks finds the operations non-linearizable.
func blocked(ops []history.Op) bool { return checkBlocks(ops).broken != nil }

// smallest minimizes a non-linearizable history, keeping isBroken true. See part for closed.
func smallest(ctx context.Context, ops []history.Op, closed bool, isBroken func([]history.Op) bool) []history.Op {
	work := 5_000_000   // budget of operations to check; then it returns its best result so far
	parts := 50_000_000 // budget of operations to pass to part
	over := func() bool { return work <= 0 || parts <= 0 || ctx.Err() != nil }
	broken := func(part []history.Op) bool {
		work -= len(part)
		return !over() && isBroken(part)
	}
	cut := func(size int) { // tries to remove runs of this many operations
		for from := 0; from < len(ops) && !over(); {
			parts -= len(ops)
			out := ops[from:min(from+size, len(ops))]
			left := part(ops, closed, func(op history.Op) bool {
				return op.Index < out[0].Index || op.Index > out[len(out)-1].Index
			})
			if len(left) < len(ops) && broken(left) {
				ops = left
			} else {
				from += size
			}
		}
	}
	for size := (len(ops) + 1) / 2; size > 1; size /= 2 {
		cut(size)
	}
	for before := -1; before != len(ops); { // until no operation can be removed
		before = len(ops)
		cut(1)
	}
	const few = 100
	for i := 0; i < len(ops) && len(ops) <= few && !over(); i++ {
		if old, _ := hist.Arguments(&ops[i]); old == nil || ops[i].Outcome == history.Fail {
			continue
		}
		relaxed := slices.Clone(ops)
		relaxed[i] = asUnconditional(ops[i])
		for at := len(relaxed) - 1; at >= 0 && at < len(relaxed); at-- {
			if left := part(relaxed, closed, func(op history.Op) bool { return op.Index != relaxed[at].Index }); len(left) < len(
				relaxed) && broken(left) {
				relaxed = left
			}
		}
		if len(relaxed) < len(ops) && broken(relaxed) {
			ops, i = relaxed, -1
		}
	}
	return ops
}

// part returns the wanted operations plus the writes that they depend on. If closed is true, the checker assumes that
// no other writes exist. A failed cas that does not report the value found then depends on all writes, because any of
// them may have caused the mismatch.
func part(ops []history.Op, closed bool, wanted func(history.Op) bool) []history.Op {
	kept := make([]bool, len(ops))
	by := make(map[history.Value][]int) // the writes of each value
	for i := range ops {
		if _, value := hist.Arguments(&ops[i]); value != nil && ops[i].F != history.Read {
			by[value] = append(by[value], i)
		}
	}
	var next []int
	keep := func(i int) {
		if !kept[i] {
			kept[i] = true
			next = append(next, i)
		}
	}
	for i, op := range ops {
		if wanted(op) {
			keep(i)
		}
	}
	for len(next) > 0 {
		op := &ops[next[len(next)-1]]
		next = next[:len(next)-1]
		if closed && hist.IsMismatch(*op) && op.Held == nil {
			closed = false // once is enough
			for i := range ops {
				if ops[i].F != history.Read {
					keep(i)
				}
			}
		}
		old, _ := hist.Arguments(op)
		for _, value := range []history.Value{readValue(op), op.Held, old} {
			for _, i := range by[value] {
				keep(i)
			}
		}
	}
	var left []history.Op
	for i, op := range ops {
		if kept[i] {
			left = append(left, op)
		}
	}
	return left
}
