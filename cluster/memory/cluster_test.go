package memory

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/host"
)

// A testCluster has nodes that do nothing but hand their hosts to the test.
type testCluster struct {
	*Cluster
	hosts sync.Map // the latest host of each address
}

func startCluster(t *testing.T, nodes int, start func(host.Host) error) *testCluster {
	c := &testCluster{}
	c.Cluster = New(cluster.Options{Nodes: nodes, Seed: 1, Dir: t.TempDir(), LoseUnsynced: true}, 0,
		func(h host.Host) (func(), error) {
			c.hosts.Store(h.Name(), h)
			if start == nil {
				return nil, nil
			}
			return nil, start(h)
		})
	require.NoError(t, c.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, c.Close(t.Context())) })
	return c
}

func (c *testCluster) host(id string) host.Host {
	h, _ := c.hosts.Load(c.find(id).address)
	return h.(host.Host)
}

func (c *testCluster) state(t *testing.T, id string) string {
	s, err := c.Process(t.Context(), id)
	require.NoError(t, err)
	return s.State
}

func TestTheDiskHookSeesEveryChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		var calls []DiskCall
		c.SetDiskHook(func(_ string, call DiskCall) error {
			calls = append(calls, call)
			return nil
		})
		d := c.host("n1").Disk()
		require.NoError(t, d.MkdirAll("a/b", 0o755))
		f, err := d.OpenFile("a/b/tmp", os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o644)
		require.NoError(t, err)
		require.NoError(t, d.Rename("a", "c"))
		_, err = f.Write([]byte("x"))
		require.NoError(t, errors.Join(err, f.Truncate(0), d.Remove("c/b/tmp"), d.MkdirAll("c", 0o755)))
		require.Error(t, d.Remove("missing"))
		require.Equal(t, []DiskCall{
			{Op: OpMkdir, Path: "a", Dir: true}, {Op: OpMkdir, Path: "a/b", Dir: true}, {Op: OpCreate, Path: "a/b/tmp"},
			{Op: OpRename, Path: "a", To: "c", Dir: true}, {Op: OpWrite, Path: "c/b/tmp"}, {Op: OpSync, Path: "c/b/tmp"},
			{Op: OpTruncate, Path: "c/b/tmp"}, {Op: OpRemove, Path: "c/b/tmp"},
		}, calls)
	})
}

func TestTheDiskHookCanFailACallOrCutThePower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		d := c.host("n1").Disk()
		write(t, d, "old", "text", true)
		c.SetDiskHook(func(string, DiskCall) error { return syscall.EIO })
		require.ErrorIs(t, d.Remove("old"), syscall.EIO)

		calls := 0
		c.SetDiskHook(func(node string, _ DiskCall) error {
			calls++
			return c.PowerOff(node)
		})
		require.NoError(t, d.Rename("old", "new"))
		syncPath(t, d, ".")
		require.Equal(t, 1, calls, "a dead node must not trigger the hook")
		require.Equal(t, "dead", c.state(t, "n1"))
		files, err := c.Files(t.Context(), "n1")
		require.NoError(t, err)
		require.Equal(t, map[string][]byte{"old": []byte("text")}, files)
		require.Empty(t, c.Unexpected())
	})
}

func TestAPausedNodeNeitherReceivesNorSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, nil)
		ours, theirs := connect(t, c.host("n1"), c.host("n2"))
		require.NoError(t, c.Pause(t.Context(), "n2"))
		require.Equal(t, "paused", c.state(t, "n2"))
		var transfers sync.WaitGroup
		begun := time.Now()
		for _, end := range []io.ReadWriter{ours, theirs} {
			transfers.Go(func() {
				_, err := end.Write([]byte("x"))
				require.NoError(t, err)
				_, err = end.Read(make([]byte, 1))
				require.NoError(t, err)
				require.GreaterOrEqual(t, time.Since(begun), time.Minute)
			})
		}
		time.Sleep(time.Minute)
		require.NoError(t, c.Resume(t.Context(), "n2"))
		transfers.Wait()
		require.Equal(t, "running", c.state(t, "n2"))
	})
}

func TestAFailedRestartIsAnExitOfTheNode(t *testing.T) {
	for exit, fail := range map[string]func() error{
		"exit status 1": func() error { return errors.New("corrupt log") },
		"exit status 2": func() error { panic("corrupt log") },
	} {
		synctest.Test(t, func(t *testing.T) {
			starts := 0
			c := startCluster(t, 1, func(host.Host) error {
				if starts++; starts == 1 {
					return nil
				}
				return fail()
			})
			require.NoError(t, errors.Join(c.Kill(t.Context(), "n1"), c.Restart(t.Context(), "n1")))
			synctest.Wait()
			require.Equal(t, "dead", c.state(t, "n1"))
			deaths := c.Unexpected()
			require.Len(t, deaths, 1)
			require.Equal(t, exit, deaths[0].Exit)
			require.Equal(t, 1, deaths[0].Life)
			require.Contains(t, deaths[0].Log[0], "corrupt log")
		})
	}
}

func TestNodesCanBeAddedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := startCluster(t, 2, nil), t.Context()
		added, err := c.Add(ctx, "")
		require.NoError(t, err)
		synctest.Wait()
		require.Equal(t, "n3", added.ID)
		require.True(t, added.Joins)
		require.False(t, c.Nodes()[0].Joins)
		require.Empty(t, c.host("n3").Peers(), "a joining node must not bootstrap")
		connect(t, c.host("n1"), c.host("n3"))
		write(t, c.host("n3").Disk(), "log", "text", true)
		for _, wipe := range []bool{false, true} {
			require.NoError(t, errors.Join(c.Kill(ctx, "n3"), c.Remove(ctx, "n3", wipe)))
			require.Len(t, c.Nodes(), 2)
			_, err = c.Add(ctx, "n3")
			require.NoError(t, err)
			synctest.Wait()
			names, err := c.host("n3").Disk().ReadDir(".")
			require.NoError(t, err)
			require.Equal(t, wipe, len(names) == 0)
		}
	})
}

func TestUnsupportedPlansAreRefused(t *testing.T) {
	h := startCluster(t, 1, nil).host("n1")
	for _, network := range []string{"udp", "unix", "tcp6"} {
		_, err := h.Listen(network, ":80")
		require.ErrorIs(t, err, errors.ErrUnsupported)
		_, err = h.Dial(t.Context(), network, ":80")
		require.ErrorIs(t, err, errors.ErrUnsupported)
	}
	_, err := h.Dial(t.Context(), "tcp", "store.invalid:80")
	require.ErrorContains(t, err, "no DNS")
	_, err = h.Disk().OpenFile("../log", os.O_CREATE, 0o644)
	require.ErrorIs(t, err, errors.ErrUnsupported)
	_, err = h.Disk().OpenFile("log", os.O_CREATE|1<<30, 0o644)
	require.ErrorIs(t, err, errors.ErrUnsupported)
}

func TestOnlyAnUnusedClientConnectionIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		l, err := c.host("n1").Listen("tcp", ":80")
		require.NoError(t, err)
		for _, request := range []string{"", "request"} {
			conn, err := c.Dial(t.Context(), "tcp", c.host("n1").Name()+":80")
			require.NoError(t, err)
			_, err = io.WriteString(conn, request)
			require.NoError(t, errors.Join(err, conn.Close()))
		}
		conn, err := l.Accept()
		require.NoError(t, err)
		received, err := io.ReadAll(conn)
		require.NoError(t, err)
		require.Equal(t, "request", string(received))
	})
}

func TestALinkBetweenNodesLimitsOnlySustainedTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, nil)
		ours, theirs := connect(t, c.host("n1"), c.host("n2"))
		transfer := func(size int) time.Duration {
			begun := time.Now()
			go ours.Write(make([]byte, size))
			_, err := io.CopyN(io.Discard, theirs, int64(size))
			require.NoError(t, err)
			return time.Since(begun)
		}
		require.Less(t, transfer(linkBurst), 100*time.Millisecond)
		require.InDelta(t, 2, transfer(2*linkRate).Seconds(), 0.1)
		time.Sleep(2 * time.Second)
		require.Less(t, transfer(linkBurst), 100*time.Millisecond)
	})
}

func TestAKillOfANodeThatNeverSyncsLeavesNoZeros(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		kept := 0
		for i := range 400 {
			synctest.Wait()
			name := fmt.Sprint(i)
			f, err := c.host("n1").Disk().OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o644)
			require.NoError(t, err)
			_, err = f.Write([]byte("x"))
			require.NoError(t, errors.Join(err, f.Sync()))
			_, err = f.Write(bytes.Repeat([]byte("y"), pageSize-1))
			require.NoError(t, err)
			require.NoError(t, c.Kill(t.Context(), "n1"))
			content := c.find("n1").disk.files()[name]
			require.Equal(t, -1, bytes.IndexByte(content, 0))
			kept += len(content) - 1
			require.NoError(t, c.Restart(t.Context(), "n1"))
		}
		require.Positive(t, kept)
	})
}

// A kill is timed to hit an fsync. That must not make it tear short appends all the time, or leave zeros.
func TestAKillTearsLongAppendsAndSeldomShortOnes(t *testing.T) {
	torn := func(length int) (count int) {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, 1, nil)
			for i := range 200 {
				synctest.Wait()
				name := fmt.Sprint(i)
				f, err := c.host("n1").Disk().OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o644)
				require.NoError(t, err)
				_, err = f.Write(bytes.Repeat([]byte("x"), pageSize-1))
				require.NoError(t, errors.Join(err, f.Sync()))
				time.AfterFunc(time.Millisecond, func() {
					_, _ = f.Write(bytes.Repeat([]byte("y"), length))
					_ = f.Sync()
				})
				require.NoError(t, c.Kill(t.Context(), "n1"))
				content := c.find("n1").disk.files()[name]
				require.NotContains(t, content, byte(0))
				if len(content) == pageSize {
					count++
				}
				require.NoError(t, c.Restart(t.Context(), "n1"))
			}
		})
		return count
	}
	require.Greater(t, torn(sectorSize), 10)
	require.Less(t, torn(4), 3)
}
