//go:build linux

package sshhosts

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a kill that loses synced data, a disk or clock fault that is reported but has no effect, and one that is
// never healed.
func TestPowerDiskAndClockOnMachines(t *testing.T) {
	c := start(t, cluster.Options{LoseUnsynced: true}, "m1").(*linked)
	if err := c.ByMachine(cluster.Disk); err != nil {
		t.Skip(err)
	}
	write := func() string {
		t.Helper()
		ask(t, c, 1)
		response, err := http.Post(c.Nodes()[0].ClientURL+"/write?file=synced&sync=yes", "", nil)
		require.NoError(t, err)
		defer response.Body.Close()
		said, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(said)
	}
	require.Empty(t, write())
	require.NoError(t, c.Kill(t.Context(), "n1"))
	dead, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.NotNil(t, dead.Lost)
	files, err := c.Files(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "written", string(files["synced"]))
	require.NoError(t, c.Restart(t.Context(), "n1"))

	_, err = c.BreakDisk(t.Context(), "n1", cluster.DiskFaults{SyncFails: true})
	require.NoError(t, err)
	require.Contains(t, write(), "input/output error")
	r, err := c.BreakDisk(t.Context(), "n1", cluster.DiskFaults{})
	require.NoError(t, err)
	require.NotZero(t, r.Disk.Counts.SyncsFailed)
	require.Empty(t, write())

	if c.ByMachine(cluster.Clock) != nil {
		return
	}
	for _, jump := range []time.Duration{time.Hour, 0} {
		r, err := c.BreakClock(t.Context(), "n1", cluster.ClockFaults{Jump: jump})
		require.NoError(t, err)
		require.Equal(t, jump, r.Clock.Offset.Round(time.Minute))
	}
}
