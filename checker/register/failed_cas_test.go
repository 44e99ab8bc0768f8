package register

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// silent is a random history in which no refused cas says what the register held.
func silent(r *rand.Rand) []history.Op {
	ops := randomRegister(r)
	for i := range ops {
		ops[i].Held = nil
	}
	return ops
}

// Catches a refusal that is excused or accused wrongly: the fast method and a search as plain as can be must agree.
func TestRefusalsAgreeWithAPlainSearch(t *testing.T) {
	count := histories(10_000)
	random := rand.New(rand.NewPCG(uint64(count), 3))
	outcomes := map[Outcome]int{}
	for range count {
		ops := silent(random)
		b := judge(ops)
		switch {
		case b.unsure != "":
			outcomes[Unknown]++
		case b.broken != nil:
			outcomes[NotLinearizable]++
			require.False(t, explicable(ops), "%v", ops)
		default:
			outcomes[Linearizable]++
			require.True(t, explicable(ops), "%v", ops)
		}
	}
	t.Log(outcomes)
	require.Greater(t, outcomes[NotLinearizable], count/20)
	require.Greater(t, outcomes[Linearizable], count/4)
	require.Less(t, outcomes[Unknown], count/30)
}
