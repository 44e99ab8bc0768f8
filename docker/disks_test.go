package docker

import (
	"context"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/nodes"
	"coup/cluster/rpc"
	"coup/internal/testing/fakenode"
)

// contents returns the regular files in a container's directory, keyed by relative path.
func contents(ctx context.Context, c *client.Client, container, source string) (map[string][]byte, error) {
	files := map[string][]byte{}
	var data dataReader
	err := stream(ctx, c, container, source, func(archive io.Reader) error {
		return disk.EachFile(archive, func(name string, content io.Reader) (err error) {
			files[stripTopDirectory(name)], err = data.read(content)
			return err
		})
	})
	return files, err
}

// write makes a node write a file, and returns its response.
func write(t *testing.T, n cluster.Node, query string) string {
	t.Helper()
	ask(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, n.ClientURL+"/write?"+query, nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	reported, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(reported)
}

// Catches a kill that keeps unsynced data or loses synced data, and data loss that was not requested.
func TestKillLosesUnsyncedDataInDocker(t *testing.T) {
	for name, loses := range map[string]bool{"lost": true, "kept": false} {
		t.Run(name, func(t *testing.T) {
			c := startIn(t, Environment{DiskHelper: true}, fakenode.System{}, cluster.Options{Nodes: 1, LoseUnsynced: loses})
			n := c.Nodes()[0]
			require.Empty(t, write(t, n, "file=synced&sync=yes"))
			require.Empty(t, write(t, n, "file=unsynced"))
			require.NoError(t, c.On("n1", "cut", func(n *nodes.Node[*node]) error { return n.Host.cutPower(t.Context(), nil) }))
			dead, err := c.Process(t.Context(), "n1")
			require.NoError(t, err)
			if require.Equal(t, loses, dead.Lost != nil); loses {
				require.NotZero(t, dead.Lost.Names)
			}
			files, err := c.Files(t.Context(), "n1")
			require.NoError(t, err)
			require.Contains(t, files, "synced")
			require.Equal(t, !loses, files["unsynced"] != nil)
			require.NoError(t, c.Restart(t.Context(), "n1"))
			require.Equal(t, map[bool]int{true: 1, false: 2}[loses], ask(t, n).Lives, "which are counted in an unsynced file")
		})
	}
}

// Catches a disk helper that keeps the file system of another run alive, which makes that run's next kill hang.
func TestAKillDoesNotWaitForAnotherRunInDocker(t *testing.T) {
	begin := func(run string) *containers {
		return startIn(t, Environment{DiskHelper: true}, fakenode.System{},
			cluster.Options{Run: run, Nodes: 1, LoseUnsynced: true})
	}
	c := begin("-a")
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.NoError(t, c.On("n1", "mount the disk of", func(n *nodes.Node[*node]) error {
		disk := n.Host.volumes
		require.NoError(t, disk.mountDuring(t.Context(), &n.Host.instance, func() error {
			begin("-b")
			return nil
		}))
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		_, err := rpc.Call[cluster.LostData](ctx, disk.agent, "Lose", disk.name, nil)
		return err
	}))
}

// Catches a disk fault that is reported but has no effect, one that is never healed, a kill that blocks on the disk,
// and a fault or a file system that outlives coup.
func TestDiskFaultsInDocker(t *testing.T) {
	c := startIn(t, Environment{DiskHelper: true}, fakenode.System{}, cluster.Options{Nodes: 1, LoseUnsynced: true})
	n := c.Nodes()[0]
	const synced = "file=busy&sync=yes"
	require.Empty(t, write(t, n, synced))
	breaks := func(f cluster.DiskFaults) {
		_, err := c.BreakDisk(t.Context(), "n1", f)
		require.NoError(t, err)
	}
	report := func() cluster.DiskReport {
		found, err := c.All()[0].Host.volumes.report(t.Context())
		require.NoError(t, err)
		return found
	}
	none := int64(0)
	for reported, f := range map[string]cluster.DiskFaults{
		"input/output error": {SyncFails: true}, "no space left on device": {Room: &none},
	} {
		breaks(f)
		require.Contains(t, write(t, n, synced), reported)
		breaks(cluster.DiskFaults{})
		require.Empty(t, write(t, n, synced))
	}
	waits := func() {
		breaks(cluster.DiskFaults{SyncTakes: time.Hour})
		go func() { _, _ = http.Post(n.ClientURL+"/write?"+synced, "", nil) }()
		require.Eventually(t, func() bool { return report().Counts.SyncsWaiting > 0 }, time.Minute, time.Millisecond)
	}
	waits()
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Empty(t, write(t, n, synced))

	torn := uint64(1)
	breaks(cluster.DiskFaults{Tear: &torn})
	_, _ = http.Post(n.ClientURL+"/write?"+synced, "", nil)
	require.Eventually(t, func() bool {
		s, err := c.Process(t.Context(), "n1")
		return err == nil && s.State == "dead"
	}, time.Minute, 10*time.Millisecond)
	require.Empty(t, c.Unexpected())
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Empty(t, write(t, n, synced))

	waits()
	require.NoError(t, c.disks.far.Close()) // as the kernel does for a process that is killed
	require.Eventually(t, func() bool { return write(t, n, synced) == "" }, time.Minute, 100*time.Millisecond)
	c.All()[0].Host.volumes = nil
	require.NoError(t, c.Kill(t.Context(), "n1"))
	code, err := wait(t.Context(), c.client, c.disks.container)
	require.NoError(t, err)
	require.Zero(t, code)
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Empty(t, write(t, n, synced))
}

// Catches a volume that cannot be used or removed because the helper was killed while a container was starting.
func TestAKilledDiskHelperInDocker(t *testing.T) {
	c := startIn(t, Environment{DiskHelper: true}, fakenode.System{}, cluster.Options{Nodes: 1})
	require.NoError(t, c.Kill(t.Context(), "n1"))
	found, err := inspect(t.Context(), c.client, c.All()[0].Host.id)
	require.NoError(t, err)
	found.Mounts = slices.DeleteFunc(found.Mounts, func(m container.MountPoint) bool { return m.Destination != dataDir })
	volumes, err := volumesIn(t.Context(), c.client, found)
	require.NoError(t, err)
	require.Len(t, volumes, 1)
	require.NoError(t, c.disks.agent.Order(t.Context(), "Start", "n1", volumes, false, ""))
	_, err = c.client.ContainerKill(t.Context(), c.disks.container, client.ContainerKillOptions{Signal: "KILL"})
	require.NoError(t, err)
	_, err = c.client.ContainerStart(t.Context(), found.ID, client.ContainerStartOptions{})
	require.Error(t, err, "its volume is out of reach")
	require.NoError(t, c.Close(t.Context()))
	_, err = c.client.VolumeInspect(t.Context(), path.Dir(volumes[0]), client.VolumeInspectOptions{})
	require.True(t, gone(err), err)
}

// Catches an attached container that keeps unsynced data, and one that is left on coup's file system after the run ends
// or coup is killed. A run must refuse to start on containers that share a volume.
func TestDisksOfAttachedContainersInDocker(t *testing.T) {
	y := newContainerFixture(t)
	shop := y.start("a", container.HostConfig{})
	begin := func() *attached {
		on := Environment{Library: viaDockertest, Agent: built.agent, DiskHelper: true}
		c, err := on.Start(t.Context(), cluster.Options{
			Run: y.name("run"), Nodes: 1, Software: attachedSoftware{to: cluster.Attachment{Containers: []string{shop}}},
			LoseUnsynced: true, Dir: t.TempDir(),
		})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
		return c.(killable).lasting.(*attached)
	}
	lives := func() int {
		files, err := contents(t.Context(), y.engine, shop, "/data")
		require.NoError(t, err)
		return strings.Count(string(files["lives"]), "x") // a lost append may leave a zero
	}
	c := begin()
	require.Equal(t, 2, ask(t, c.Nodes()[0]).Lives, "it was started again")
	require.Empty(t, write(t, c.Nodes()[0], "file=synced&sync=yes"))
	require.NoError(t, c.On("n1", "cut", func(n *nodes.Node[*guest]) error {
		return n.Host.terminate(t.Context(), func(p *part) error { return p.cutPower(t.Context(), nil) })
	}))
	dead, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.NotNil(t, dead.Lost)
	require.Equal(t, 1, lives(), "the second was not synced")
	require.NoError(t, c.Restart(t.Context(), "n1"))
	_, err = c.BreakDisk(t.Context(), "n1", cluster.DiskFaults{SyncFails: true})
	require.NoError(t, err)
	require.Contains(t, write(t, c.Nodes()[0], "file=synced&sync=yes"), "input/output error")
	require.NoError(t, c.Close(t.Context()))
	require.Equal(t, 3, lives(), "it runs again")

	c = begin()
	require.NoError(t, c.disks.far.Close()) // as the kernel does for a process that is killed
	ask(t, c.Nodes()[0])
	state, err := state(t.Context(), y.engine, c.disks.container)
	require.NoError(t, err)
	require.Equal(t, "running", state.State, "it is needed")
	require.NoError(t, c.run.Close(t.Context()), "as `coup clean` does it")
	require.Equal(t, 5, lives())

	c = begin()
	require.Empty(t, write(t, c.Nodes()[0], "file=synced&sync=yes"))
	require.NoError(t, c.Close(t.Context()))

	sharing := attachedSoftware{to: cluster.Attachment{Containers: []string{shop,
		y.start("b", container.HostConfig{VolumesFrom: []string{shop}})}}}
	require.ErrorContains(t, cluster.PowerLossPossible(Environment{DiskHelper: true}.DryRun(t.Context(), 2, sharing)),
		"share a volume")
}

// Catches a container that does not survive the restart for --disk-helper, and is reported as having no address.
func TestAContainerThatExitsAfterItsRestartInDocker(t *testing.T) {
	y := newContainerFixture(t)
	o := cluster.Options{Run: y.name("run"), Nodes: 1, LoseUnsynced: true, Dir: t.TempDir(),
		Software: attachedSoftware{to: cluster.Attachment{Containers: []string{y.start("a", container.HostConfig{})}}}}
	c, err := Environment{Library: viaDockertest, Agent: built.agent}.Start(t.Context(), o)
	require.NoError(t, err)
	ask(t, c.Nodes()[0])
	require.Empty(t, write(t, c.Nodes()[0], "file=fatal&sync=yes"))
	require.NoError(t, c.Close(t.Context()))

	c, err = Environment{Library: viaDockertest, Agent: built.agent, DiskHelper: true}.Start(t.Context(), o)
	if err != nil {
		require.ErrorContains(t, err, "exited with status 6 after coup restarted it for --disk-helper")
		return
	}
	// Rarely, coup attaches before the container has exited.
	require.Eventually(t, func() bool { return len(c.(killable).Unexpected()) > 0 }, time.Minute, time.Millisecond)
	require.NoError(t, c.Close(t.Context()))
}
