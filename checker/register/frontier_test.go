package register

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/history"
)

// repeating returns a random history in which values are written more than once, and a rejected cas reveals less.
func repeating(r *rand.Rand) []history.Op {
	ops := randomRegister(r)
	few := history.Int(1 + r.IntN(3))
	rename := func(v history.Value) history.Value {
		if n, number := v.(history.Int); number {
			return n%few + 1
		}
		return v
	}
	for i := range ops {
		op := &ops[i]
		op.Out, op.Held = rename(op.Out), rename(op.Held)
		if old, wanted := hist.Arguments(op); op.F == history.CAS {
			op.In = history.ChangeOf(rename(old), rename(wanted))
		} else {
			op.In = rename(op.In)
		}
		if r.IntN(2) == 0 {
			op.Held = nil
		}
	}
	return ops
}

// Catches a possible state that is dropped, or an impossible one that is kept, in histories that would otherwise need a
// search.
func TestFrontierAgreesWithTheReference(t *testing.T) {
	count := histories(10_000)
	random := rand.New(rand.NewPCG(uint64(count), 2))
	outcomes := map[Outcome]int{}
	for range count {
		ops := repeating(random)
		outcome := follow(t.Context(), ops)
		outcomes[outcome]++
		if outcome != Unknown { // Unknown means that the frontier exceeded a limit
			require.Equal(t, linearizable(ops), outcome == Linearizable, "%v", ops)
		}
	}
	t.Log(outcomes)
	require.Greater(t, outcomes[NotLinearizable], count/20)
	require.Less(t, outcomes[Unknown], count/50)
}
