package docker

import (
	"os"
	"strconv"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/footprint"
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

// Catches a limit on the data that is checked against another volume.
func TestTheNamedDataDirectoryIsMeasured(t *testing.T) {
	mounts := []container.MountPoint{
		{Type: mount.TypeVolume, Source: "/v/logs", Destination: "/logs", RW: true},
		{Type: mount.TypeBind, Source: "/b/db", Destination: "/srv/db", RW: true},
		{Type: mount.TypeVolume, Source: "/v/wal", Destination: "/srv/db/wal", RW: true},
		{Type: mount.TypeBind, Source: "/b/conf", Destination: "/srv/db/conf"},
		{Type: mount.TypeTmpfs, Destination: "/run", RW: true},
	}
	for dir, want := range map[string][]string{
		"/srv/db/":     {"/v/wal", "/b/db"},
		"/srv/db/base": {"/b/db/base"},
		"/srv/db2":     {"/root/srv/db2"},
		"/srv":         {"/root/srv"},
		"/run/db":      {"/root/run/db"},
	} {
		require.Equal(t, want, locateData(mounts, "/root", dir), dir)
	}
	require.Equal(t, []string{"/v/logs", "/v/wal"}, locateData(mounts, "/root", "", mount.TypeVolume))
	require.Equal(t, []string{"/v/wal", "/v/logs"}, locateData(mounts, "/root", "/logs", mount.TypeVolume))
}
