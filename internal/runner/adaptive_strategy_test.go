package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnyStrategyCanComeFirstAfterAShuffle(t *testing.T) {
	first := map[string]bool{}
	for seed := range uint64(200) {
		r := newRotation(stream(seed, "test"), nil)
		for _, turn := range r.turns {
			turn.faults = []string{"any"}
		}
		r.shuffle()
		turn, _ := r.next()
		first[turn.name] = true
	}
	require.Len(t, first, len(strategies))
}
