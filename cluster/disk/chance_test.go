package disk

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFirstKillLosesAllUnsyncedData(t *testing.T) {
	partial := 0
	for seed := range uint64(100) {
		require.Nil(t, KillChance(seed, "n1", 1))
		if KillChance(seed, "n1", 2) != nil {
			partial++
		}
	}
	require.InDelta(t, 50, partial, 20, "half of the later kills keep some")
}
