package docker

import (
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/cluster/footprint"
)

func TestFootprintInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 1})
	ask(t, c.Nodes()[0])
	running, err := c.Footprint(t.Context(), "n1", true)
	require.NoError(t, err)
	if running.PID == 0 || os.Geteuid() != 0 {
		t.Skip("needs root, and a daemon on this machine")
	}
	program, err := os.Readlink("/proc/" + strconv.Itoa(running.PID) + "/exe")
	require.NoError(t, err)
	require.Equal(t, "/raftnode", program)
	_, measured := footprint.Measure(running.Helpers)
	require.True(t, measured)

	file := "/proc/" + strconv.Itoa(running.PID) + "/root" + dataDir + "/known"
	require.NoError(t, os.WriteFile(file, make([]byte, 1<<20), 0o644))
	grown, err := c.Footprint(t.Context(), "n1", true)
	require.NoError(t, err)
	require.Equal(t, running.Data+1<<20, grown.Data)

	require.NoError(t, c.Kill(t.Context(), "n1"))
	dead, err := c.Footprint(t.Context(), "n1", false)
	require.NoError(t, err)
	require.Zero(t, dead.PID)
}
