package docker

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/internal/testing/fakenode"
)

// startOnLocalDisks starts a node that loses power without the disk helper.
func startOnLocalDisks(t *testing.T) *containers {
	t.Helper()
	if err := checkLocalDisks(needDocker(t)); err != nil {
		t.Skip(err)
	}
	c := startCluster(t, cluster.Options{Nodes: 1, LoseUnsynced: true})
	if !c.All()[0].Host.helper.Load().tunnelled {
		require.True(t, c.disks.isLocal(), c.environment.require(t.Context(), disks))
	} else if !c.disks.isLocal() {
		t.Skip("the test runs in a container")
	}
	return c
}

// Catches a default run in which a missing fsync passes, and one that starts the privileged helper unasked.
func TestAKillLosesDataWithoutTheHelperInDocker(t *testing.T) {
	c := startOnLocalDisks(t)
	require.Empty(t, c.disks.container)
	require.NoError(t, c.CheckApart())
	require.Empty(t, write(t, c.Nodes()[0], "file=synced&sync=yes"))
	require.Empty(t, write(t, c.Nodes()[0], "file=unsynced"))
	require.NoError(t, c.On("n1", "cut", func(n *nodes.Node[*node]) error { return n.Host.cutPower(t.Context(), nil) }))
	files, err := c.Files(t.Context(), "n1")
	require.NoError(t, err)
	require.Contains(t, files, "synced")
	require.NotContains(t, files, "unsynced")
	require.Empty(t, c.Unexpected())
}

// A plainProgram has no file system of its own.
type plainProgram struct{ fakenode.System }

func (plainProgram) Traits() cluster.Traits { return cluster.Traits{} }

// Catches the accusation of a program that relies on sync(2), and a single call that hides later missing ones.
func TestSyncMakesDataDurableInDocker(t *testing.T) {
	c := startSoftware(t, plainProgram{}, cluster.Options{Nodes: 1, LoseUnsynced: true})
	symbols, _ := os.ReadFile("/proc/kallsyms")
	if !c.disks.isLocal() || !strings.Contains(string(symbols), "perf_syscall_exit") {
		t.Skip("this needs root on the Docker host, and a kernel with tracepoints for system calls")
	}
	require.Empty(t, c.DiskLimits(t.Context()))
	powerLoss := func() map[string][]byte {
		require.NoError(t, c.On("n1", "cut", func(n *nodes.Node[*node]) error { return n.Host.cutPower(t.Context(), nil) }))
		files, err := c.Files(t.Context(), "n1")
		require.NoError(t, err)
		return files
	}
	require.Empty(t, write(t, c.Nodes()[0], "file=covered"))
	response, err := http.Post(c.Nodes()[0].ClientURL+"/sync", "", nil)
	require.NoError(t, err)
	response.Body.Close()
	require.Equal(t, "written", string(powerLoss()["covered"]))
	require.Equal(t, []string{lateSyncLimit}, c.DiskLimits(t.Context()))

	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Empty(t, write(t, c.Nodes()[0], "file=unsynced"))
	require.NotContains(t, powerLoss(), "unsynced")
}

// Catches a kill that hangs because an unrelated program created a mount namespace while the node was starting.
func TestAKillDoesNotWaitForACopyOfItsMountInDocker(t *testing.T) {
	c := startOnLocalDisks(t)
	require.NoError(t, c.Kill(t.Context(), "n1"))
	other := exec.Command("unshare", "--mount", "sh", "-c", "echo; exec sleep 120")
	out, err := other.StdoutPipe()
	require.NoError(t, err)
	n := c.All()[0].Host
	require.NoError(t, n.volumes.mountDuring(t.Context(), &n.instance, func() error {
		require.NoError(t, other.Start())
		_, err := out.Read(make([]byte, 1))
		return err
	}))
	defer func() {
		_ = other.Process.Kill()
		_ = other.Wait()
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	require.NoError(t, c.disks.agent.Order(ctx, "Lose", "n1", nil))
}

// Catches a volume that cannot be removed because the disk server was killed while a container was starting.
func TestAKilledDiskProcessInDocker(t *testing.T) {
	c := startOnLocalDisks(t)
	require.NoError(t, c.Kill(t.Context(), "n1"))
	n := c.All()[0].Host
	volume := n.localPath(t.Context(), dataDir)
	require.Error(t, n.volumes.mountDuring(t.Context(), &n.instance, func() error {
		c.disks.stop()
		return nil
	}))
	require.NoError(t, c.Close(t.Context()))
	require.NoDirExists(t, filepath.Dir(volume))
}

// Catches a spare that is not used, has the address of another node, or outlives the run. A remote daemon must get
// neither coup's file system nor additional clusters.
func TestSparesOnARemoteDaemon(t *testing.T) {
	daemon := newFakeDaemon(t, 24, 47)
	started, err := Environment{Library: viaDockertest, Agent: emptyProgram(t, 0)}.Start(t.Context(), cluster.Options{
		Run: "spares", Nodes: 1, Software: fakenode.System{}, Binary: emptyProgram(t, 1), Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = started.Close(context.Background()) })
	c := started.(*containers)
	require.ErrorIs(t, c.CheckApart(), errRemoteDaemon)
	require.ErrorContains(t, c.ByMachine(cluster.Disk), "--disk-helper")
	c.PrepareSpares()
	for i := 1; i <= 2; i++ {
		ready, err := c.spare.Load().wait()
		require.NoError(t, err)
		_, err = c.Add(t.Context(), "")
		require.NoError(t, err)
		require.Same(t, ready, c.All()[i].Host)
		require.NotEqual(t, c.All()[i-1].Host.helper.Load().address, ready.helper.Load().address)
	}
	require.NoError(t, c.Close(t.Context()))
	require.Empty(t, daemon.containers)
}

// Catches a line of an action log that is copied twice or in part.
func TestActionCopyAppendsCompleteLines(t *testing.T) {
	a := actionCopy{volume: t.TempDir(), target: filepath.Join(t.TempDir(), "n1", actionFile), mu: &sync.Mutex{}}
	require.NoError(t, a.update(t.Context()), "there is no log yet")
	for _, log := range []string{"one\ntw", "one\ntwo\n", "one\ntwo\n", "one\ntwo\nthree\nf"} {
		require.NoError(t, os.WriteFile(filepath.Join(a.volume, actionFile), []byte(log), 0o644))
		require.NoError(t, a.update(t.Context()))
		copied, err := os.ReadFile(a.target)
		require.NoError(t, err)
		require.Equal(t, log[:strings.LastIndex(log, "\n")+1], string(copied))
	}
}
