package register

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// silent returns a random history in which no rejected cas reports the register's value.
func silent(r *rand.Rand) []history.Op {
	ops := randomRegister(r)
	for i := range ops {
		ops[i].Held = nil
	}
	return ops
}

// Catches a rejected cas that is wrongly accepted or wrongly reported: the fast checker and a brute-force search must
// agree.
func TestFailedCASAgreesWithTheReference(t *testing.T) {
	count := histories(10_000)
	random := rand.New(rand.NewPCG(uint64(count), 3))
	outcomes := map[Outcome]int{}
	for range count {
		ops := silent(random)
		b := checkBlocks(ops)
		switch {
		case b.undecided != "":
			outcomes[Unknown]++
		case b.broken != nil:
			outcomes[NotLinearizable]++
			require.False(t, linearizable(ops), "%v", ops)
		default:
			outcomes[Linearizable]++
			require.True(t, linearizable(ops), "%v", ops)
		}
	}
	t.Log(outcomes)
	require.Greater(t, outcomes[NotLinearizable], count/20)
	require.Greater(t, outcomes[Linearizable], count/4)
	require.Less(t, outcomes[Unknown], count/30)
}
