package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/random"
)

// Catches a default run that can never find what a clean shutdown leaves unsynced, and a short run that waits for one.
func TestOnlyLongRunsShutTheClusterDownUnasked(t *testing.T) {
	episode := func(duration time.Duration, required ...string) (faults []string) {
		spec := defaultSpec(t, 1)
		spec.Duration, spec.Required = duration, required
		turn, first := newAdaptive(spec, Run{}).rotation.find(powerOff)
		if turn == nil {
			return nil
		}
		for _, m := range turn.Episode(dice{Rand: random.Stream(1, "test")}, first) {
			faults = append(faults, m.Fault)
		}
		return faults
	}
	require.Empty(t, episode(time.Minute))
	require.Equal(t, []string{"power-off", "kill-all"}, episode(2*time.Minute))
	require.Equal(t, []string{"power-off", "kill-all"}, episode(time.Minute, "power-off"))
}
