package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/random"
)

func TestAnyStrategyCanComeFirstAfterAShuffle(t *testing.T) {
	first := map[string]bool{}
	for seed := range uint64(200) {
		r := newRotation(random.Stream(seed, "test"), nil)
		for _, turn := range r.turns {
			turn.faults = []string{"any"}
		}
		r.shuffle()
		turn, _ := r.next(0, time.Minute)
		first[turn.name] = true
	}
	require.Len(t, first, len(strategies))
}

func TestALongEpisodeStartsBeforeTheRunEndsUnlessTheRunIsShort(t *testing.T) {
	next := func(elapsed, left time.Duration) string {
		r := newRotation(random.Stream(1, "test"), nil)
		for _, turn := range r.turns {
			if turn.faults = []string{"any"}; turn.name != "reconfiguration" {
				turn.episodes = 1
			}
		}
		turn, _ := r.next(elapsed, left)
		return turn.name
	}
	require.Equal(t, "failover", next(40*time.Second, 20*time.Second))
	require.Equal(t, "reconfiguration", next(55*time.Second, 5*time.Second))
	require.Equal(t, "failover", next(15*time.Second, 5*time.Second))
}
