package checker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"coup/history"
)

// A part of a history that cannot be linearized proves that the whole cannot, if it leaves out only what a
// linearization of the whole could do without: operations that merely look, and changes whose value no other operation
// of the part found or expected. A cas may also count as a write, which demands less.

// anyway is a cas of which only the new value counts.
func anyway(op history.Op) history.Op {
	_, wanted := changes(&op)
	op.In = history.Change{New: wanted}
	return op
}

// proof is why a register is not linearizable.
type proof struct {
	ops []history.Op // few that contradict each other
	// how many operations bore on the matter until then; 0 if not all others are known to fit together
	whole int
	could []history.Value // what the last of them could have found, if it is a read
}

// mostProving bounds how long few operations are looked for that contradict each other, where only a search tells.
const mostProving = 10 * time.Second

// prove finds out why a register is not linearizable. c is what the order of blocks says; nil where only a search
// tells.
func prove(ctx context.Context, ops []history.Op, c *conflict, budget budget) proof {
	if c != nil {
		q := newInquiry(c)
		for _, take := range []func(*history.Op){q.hear, q.gather} {
			for i := range ops {
				take(&ops[i])
			}
		}
		if found, enough := q.conclude(ctx); enough {
			if c.first {
				found.could = judgeAsking(ops, c.op).could
			}
			return found
		}
	}
	ctx, cancel := context.WithTimeout(ctx, mostProving)
	defer cancel()
	beginning := shrink(ctx, relevant(ops), budget)
	cuts := budget
	cuts.time = min(cuts.time, refereeTime) // there are many
	found := proof{
		ops:   smallest(ctx, beginning, true, func(ops []history.Op) bool { return isBroken(ctx, ops, cuts) }),
		could: otherwise(ctx, beginning),
	}
	for _, op := range beginning {
		if op.Return != history.Never && op.Process != nobody {
			found.whole++
		}
	}
	if ctx.Err() != nil {
		found.whole, found.could = 0, nil // it may have been broken before
	}
	return found
}

// inquiry finds the operations on a broken register that contradict each other, and the changes that these need. It
// goes through the history twice, and remembers little: first hear is called with each operation, then gather.
type inquiry struct {
	*conflict
	needed map[history.Value]bool
	left   []history.Op
	whole  int
}

func newInquiry(c *conflict) *inquiry {
	return &inquiry{conflict: c, needed: make(map[history.Value]bool)}
}

func (q *inquiry) accuses(op *history.Op) bool { return slices.Contains(q.ops, op.Index) }

func (q *inquiry) hear(op *history.Op) {
	matters := !q.alone && op.F != history.Read && op.Return >= q.since && op.Invoke <= q.at // what it found
	if matters || q.accuses(op) {
		if q.alone && op.Return != history.Never && op.Return >= q.at {
			q.op, q.at = op.Index, op.Return
		}
		old, _ := changes(op)
		q.needed[old], q.needed[op.Out], q.needed[op.Held] = true, true, true
	}
}

func (q *inquiry) gather(op *history.Op) {
	if (op.Outcome == history.OK || isMismatch(*op)) && op.Return <= q.at && op.Process != nobody {
		q.whole++
	}
	if op.Invoke > q.at {
		return
	}
	late := op.Return >= q.since
	switch _, value := changes(op); {
	case q.accuses(op):
		q.left = append(q.left, asOf(*op, q.at))
	case q.alone:
	case op.F == history.Read || !late && !q.needed[value]:
	case !late && op.F == history.CAS && op.Outcome == history.OK:
		q.left = append(q.left, anyway(*op))
	default:
		q.left = append(q.left, asOf(*op, q.at))
	}
}

// conclude reports whether what was gathered proves the violation. It may not where a value was written again.
func (q *inquiry) conclude(ctx context.Context) (found proof, enough bool) {
	slices.SortFunc(q.left, func(a, b history.Op) int { return cmp.Compare(a.Index, b.Index) })
	if q.alone {
		q.left = detached(q.left)
	}
	found.ops = smallest(ctx, part(q.left, false, func(op history.Op) bool { return q.accuses(&op) }), false, blocked)
	if q.first {
		found.whole = q.whole
	}
	return found, blocked(found.ops)
}

// detached lets a cas replace any value if none of the operations wrote the one that it expected.
func detached(ops []history.Op) []history.Op {
	wrote := map[history.Value]bool{history.Absent{}: true}
	for i := range ops {
		_, value := changes(&ops[i])
		wrote[value] = true
	}
	for i := range ops {
		if old, _ := changes(&ops[i]); old != nil && !wrote[old] && ops[i].Outcome != history.Fail {
			ops[i] = anyway(ops[i])
		}
	}
	return ops
}

// blocked reports whether the order of blocks forbids every linearization.
func blocked(ops []history.Op) bool { return judge(ops).broken != nil }

// smallest returns few operations of a broken history that are still broken, by the judgement that is handed in. See
// part for closed.
func smallest(ctx context.Context, ops []history.Op, closed bool, isBroken func([]history.Op) bool) []history.Op {
	work := 5_000_000   // operations that are judged; it ends with what it has then
	parts := 50_000_000 // operations of which parts are taken
	over := func() bool { return work <= 0 || parts <= 0 || ctx.Err() != nil }
	broken := func(part []history.Op) bool {
		work -= len(part)
		return !over() && isBroken(part)
	}
	cut := func(size int) { // leaves out stretches of that many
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
	for before := -1; before != len(ops); { // until each is needed
		before = len(ops)
		cut(1)
	}
	const few = 100
	for i := 0; i < len(ops) && len(ops) <= few && !over(); i++ {
		if old, _ := changes(&ops[i]); old == nil || ops[i].Outcome == history.Fail {
			continue
		}
		relaxed := slices.Clone(ops)
		relaxed[i] = anyway(ops[i])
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

// part returns the operations that are wanted, and those without which they prove nothing. If the judgement takes them
// for a closed world, a refused cas that does not say what it found needs all changes, for any may be the reason.
func part(ops []history.Op, closed bool, wanted func(history.Op) bool) []history.Op {
	kept := make([]bool, len(ops))
	by := make(map[history.Value][]int) // the changes that wrote a value
	for i := range ops {
		if _, value := changes(&ops[i]); value != nil && ops[i].F != history.Read {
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
		if closed && isMismatch(*op) && op.Held == nil {
			closed = false // once is enough
			for i := range ops {
				if ops[i].F != history.Read {
					keep(i)
				}
			}
		}
		old, _ := changes(op)
		for _, value := range []history.Value{op.Out, op.Held, old} {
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
