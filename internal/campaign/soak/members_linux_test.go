package soak

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/netns"
	"coup/internal/run/runner"
	"coup/internal/testing/fakenode"
	"coup/systems/inprocess"
)

func TestMain(m *testing.M) {
	netns.Init()
	os.Exit(m.Run())
}

// nodeVariable passes the nodes' program to the test in its namespaces.
const nodeVariable = "COUP_TEST_NODE"

// repeatInNamespaces runs the test again in new namespaces.
func repeatInNamespaces(t *testing.T) {
	if err := cluster.RequireCapabilities(netns.Capabilities(t.Context())); err != nil {
		t.Skip("no network namespaces: ", err)
	}
	program := filepath.Join(t.TempDir(), "node")
	built, err := exec.Command("go", "build", "-o", program, "../../../cluster/netns/testdata/node").CombinedOutput()
	require.NoError(t, err, string(built))
	err = netns.EnterWith(func(c *exec.Cmd) {
		c.Args, c.Env = []string{os.Args[0], "-test.v", "-test.run=" + t.Name()}, append(c.Env, nodeVariable+"="+program)
		c.Stdout, c.Stderr = t.Output(), t.Output()
	})
	require.NoError(t, err)
}

// usage measures what a member could leave behind.
func usage(t *testing.T, dirs ...string) map[string]int {
	var memory runtime.MemStats
	runtime.GC()
	runtime.GC() // pools outlast one collection
	runtime.ReadMemStats(&memory)
	descriptors, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	links, err := net.Interfaces()
	require.NoError(t, err)
	used := map[string]int{"heap in MiB": int(memory.HeapAlloc >> 20), "goroutines": runtime.NumGoroutine(),
		"descriptors": len(descriptors), "links": len(links)}
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(dir, func(string, fs.DirEntry, error) error { used["files"]++; return nil }))
	}
	return used
}

func TestASoakOutlasts500MembersInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts 500 real nodes")
	}
	if !netns.Inside() {
		repeatInNamespaces(t)
		return
	}
	const members, perWindow = 500, 50
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	o, data := shortWindows(t), t.TempDir()
	o.Duration, o.Rate, o.Overtime = time.Hour, 500, time.Minute
	t.Setenv("TMPDIR", data)
	var c cluster.Cluster
	var used []map[string]int
	added := map[string]bool{}
	report, err := Soak{
		Options: o, System: inprocess.NewRegisters(), Observer: runner.Silent{},
		Start: func(ctx context.Context, o cluster.Options) (_ cluster.Cluster, err error) {
			o.Software, o.Binary = fakenode.System{}, os.Getenv(nodeVariable)
			c, err = netns.Start(ctx, o)
			return c, err
		},
		Window: time.Second,
		WindowEnded: func(w Window) {
			require.Equal(t, record.Pass, w.Verdict, "%v", w.Report.Reasons)
			if used = append(used, usage(t, o.Results, data)); len(added) == members {
				interrupt()
				return
			}
			for i := range perWindow {
				node, err := c.(cluster.Grower).Add(ctx, "")
				require.NoError(t, err)
				require.NotContains(t, added, node.ID)
				added[node.ID] = true
				if err := c.(cluster.Killer).Kill(ctx, node.ID); !errors.Is(err, os.ErrProcessDone) {
					require.NoError(t, err)
				}
				require.NoError(t, c.(cluster.Grower).Remove(ctx, node.ID, i%2 == 0))
			}
			t.Log(len(added), used[len(used)-1])
		},
	}.Run(ctx, t.Context())
	require.NoError(t, err)
	require.Len(t, added, members, "%v", report.Reasons)
	for resource, early := range used[2] {
		assert.LessOrEqual(t, used[len(used)-1][resource], early+10, resource)
	}
}
