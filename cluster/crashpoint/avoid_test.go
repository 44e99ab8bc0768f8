package crashpoint

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoAttemptArmsAnAvoidedPoint(t *testing.T) {
	const avoided, unseen, other = "rename a.tmp to a", "create c", "rename b.tmp to b"
	var c Coverage
	c.Saw(Load, map[string]int{avoided: 5, other: 5})
	c.Avoid([]string{avoided, unseen})
	sweep, _ := c.ChooseSweep(Load)
	for _, a := range []Attempt{c.Choose([]Trigger{Load}, rand.New(rand.NewPCG(1, 1))), c.ChooseUrgent(Load), sweep} {
		require.Equal(t, map[string]Mode{other: Undone}, a.Plan.Points)
		if a.Plan.New {
			require.Subset(t, a.Plan.Known, []string{avoided, unseen})
		}
	}
	require.True(t, c.Avoids(avoided))
	require.False(t, c.Avoids(other))
}
