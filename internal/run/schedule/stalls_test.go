package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a run on a small machine that ends before the turn of a required fault, and one that never ends there.
func TestStallsExtendTheOvertime(t *testing.T) {
	for stalled, end := range map[time.Duration]time.Duration{0: 2 * time.Minute, 30 * time.Second: 150 * time.Second,
		time.Hour: 4 * time.Minute} {
		a := newAdaptive(Spec{Duration: time.Minute, Overtime: time.Minute, Required: []string{"kill-leader"}},
			Run{Stalled: func() time.Duration { return stalled }})
		require.False(t, a.Over(end-time.Second, true), stalled)
		require.True(t, a.Over(end, true), stalled)
	}
}
