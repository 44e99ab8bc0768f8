package register

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/history"
)

// Catches a counterexample that proves nothing or has more operations than it needs. It also catches a wrong or
// incomplete list of the values that a read could have returned.
func TestProofsAreSmallAndTrue(t *testing.T) {
	random := rand.New(rand.NewPCG(9, 1))
	sizes := map[int]int{}
	reads := 0
	for range 6000 {
		ops := randomRegister(random)
		c := checkBlocks(ops).broken
		if c == nil {
			continue
		}
		q := newProofBuilder(c)
		for i := range ops {
			q.noteNeededValues(&ops[i])
		}
		for i := range ops {
			q.gather(&ops[i])
		}
		found, enough := q.conclude(t.Context())
		require.True(t, enough, "%v", ops)
		require.False(t, linearizable(asWrites(found.ops)), "%v proves nothing", found.ops)
		sizes[len(found.ops)]++
		if hist.Predecessors(found.ops) != nil || slices.ContainsFunc(found.ops,
			func(op history.Op) bool { return hist.IsMismatch(op) && op.Held == nil }) {
			continue // where the block checker does not apply, fewer operations may suffice
		}
		for _, op := range found.ops {
			left := part(found.ops, true, func(other history.Op) bool { return other.Index != op.Index })
			require.True(t, len(left) == len(found.ops) || linearizable(asWrites(left)), "%v is not needed in %v", op, found.ops)
		}
		at := slices.IndexFunc(ops, func(op history.Op) bool { return op.Index == c.op })
		if ops[at].F != history.Read || !c.first {
			continue
		}
		reads++
		could := checkWithAlternatives(ops, c.op).could
		other := slices.Clone(ops)
		for _, value := range []history.Value{history.Absent{}, history.Int(1), history.Int(2), history.Int(3),
			history.Int(4), history.Int(5)} {
			other[at].Out = value
			b := checkBlocks(other)
			if b.broken != nil && b.broken.alone {
				continue // broken whatever this read returned
			}
			require.Equal(t, b.broken == nil || b.broken.at > c.at || b.broken.op != c.op && b.broken.at == c.at,
				slices.Contains(could, value), "%v in %v", value, ops)
		}
	}
	t.Log(sizes, reads)
	require.Greater(t, reads, 300)
}

// asWrites replaces each cas that has no expected value with a write of its new value.
func asWrites(ops []history.Op) []history.Op {
	ops = slices.Clone(ops)
	for i := range ops {
		if old, wanted := hist.Arguments(&ops[i]); ops[i].F == history.CAS && old == nil {
			ops[i].F, ops[i].In = history.Write, wanted
		}
	}
	return ops
}

// over is a context that is already done, and counts how often it is checked.
type over struct {
	context.Context
	asked int
}

func (o *over) Err() error {
	o.asked++
	return context.Canceled
}

// Catches an explanation that continues past its deadline, which can take minutes on a slow machine.
func TestAnExplanationStopsAtItsDeadline(t *testing.T) {
	ops, err := history.Ops(steady(1000))
	require.NoError(t, err)
	ctx := &over{Context: t.Context()}
	require.Equal(t, ops, smallest(ctx, ops, true, blocked))
	require.Less(t, ctx.asked, 100)
}
