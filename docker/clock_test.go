package docker

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a clock fault that is reported but has no effect, one that is never healed, and one that remains after coup
// is killed.
func TestClocksInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 1})
	ask(t, c.Nodes()[0])
	if err := c.ByMachine(cluster.Clock); err != nil {
		t.Skip(err)
	}
	offset := func(r cluster.Failpoints, err error) time.Duration {
		require.NoError(t, err)
		return r.Clock.Offset.Round(time.Minute)
	}
	for _, jump := range []time.Duration{time.Hour, 0, time.Hour} {
		require.Equal(t, jump, offset(c.BreakClock(t.Context(), "n1", cluster.ClockFaults{Jump: jump})))
		require.Equal(t, jump, offset(c.Failpoints(t.Context(), "n1")))
	}
	require.NoError(t, c.All()[0].Host.time.far.Close()) // as the kernel does for a process that is killed
	require.Eventually(t, func() bool { return offset(c.Failpoints(t.Context(), "n1")) == 0 }, time.Minute,
		100*time.Millisecond)
}

// Catches an attached container that is left with a wrong clock.
func TestClocksOfAttachedContainersInDocker(t *testing.T) {
	y := newContainerFixture(t)
	container := y.start("a", container.HostConfig{})
	offset := func(jump time.Duration) time.Duration {
		c := y.attach(1, container).(killable)
		if err := c.ByMachine(cluster.Clock); err != nil {
			t.Skip(err)
		}
		before, err := c.Failpoints(t.Context(), "n1")
		require.NoError(t, err)
		if jump != 0 {
			after, err := c.BreakClock(t.Context(), "n1", cluster.ClockFaults{Jump: jump})
			require.NoError(t, err)
			require.Equal(t, jump, after.Clock.Offset.Round(time.Minute))
		}
		require.NoError(t, c.Close(t.Context()))
		return before.Clock.Offset.Round(time.Minute)
	}
	require.Zero(t, offset(time.Hour))
	require.Zero(t, offset(0), "after the first run")
}
