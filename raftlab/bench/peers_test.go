package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An invalid command line is rejected before anything starts, with a one-line error that names the flag.
func TestWrongFlagsAreRefused(t *testing.T) {
	for line, flag := range map[string]string{
		"--nodes 0":            "--nodes",
		"--nodes 5,2":          "--nodes",
		"--clients 1,0":        "--clients",
		"--rounds 0":           "--rounds",
		"--duration 1":         "--duration",
		"--duration 1ms":       "--duration",
		"--value-size 0":       "--value-size",
		"--kills 31":           "--kills",
		"--idle 1ms":           "--idle",
		"--secure":             "--secure",
		"--sessions -1":        "--sessions",
		"--starts 0":           "--starts",
		"--snapshot -1":        "--snapshot",
		"--products zookeeper": "--products",
		"--profiles /none":     "--profiles",
		"--raftnode /none":     "--raftnode",
		"--etcd /":             "--etcd",
		"--unheard-of":         "--unheard-of",
		"--nodes 2 --kills 0":  "--raftnode", // two nodes are enough, and there is no binary beside the test
	} {
		root := newRoot()
		args := strings.Fields(line)
		if flag != "--raftnode" {
			args = append(args, "--raftnode", os.Args[0])
			if flag != "--etcd" {
				args = append(args, "--etcd", os.Args[0])
			}
		}
		root.SetArgs(args)
		err := root.Execute()
		require.ErrorContains(t, err, flag, line)
		require.NotContains(t, err.Error(), "\n", line)
		require.NotErrorAs(t, err, new(failure), line)
	}
}

// Catches reading the wrong field of /proc: work must show up as CPU time, and allocations as memory.
func TestAProcessIsMeasured(t *testing.T) {
	before, err := timeOf(os.Getpid())
	require.NoError(t, err)
	begun := time.Now()
	require.Eventually(t, func() bool {
		after, err := timeOf(os.Getpid())
		for range 1_000_000 {
			_ = fmt.Sprint()
		}
		return err == nil && after > before && after-before <= 64*time.Since(begun)
	}, 30*time.Second, time.Millisecond)
	held, err := memoryOf(os.Getpid())
	require.NoError(t, err)
	require.Greater(t, held.VmRSS, uint64(1<<20))
	require.Less(t, held.VmRSS, uint64(1<<33))
	require.Less(t, held.RssAnon, held.VmRSS)
	require.Greater(t, held.RssAnon, uint64(1<<20))
	require.GreaterOrEqual(t, held.VmHWM, held.VmRSS)
	_, err = timeOf(1 << 30)
	require.Error(t, err)
}

// When rounds are combined, a rate covers all rounds, and memory is the maximum of any round.
func TestRoundsAreAdded(t *testing.T) {
	round := func(operations int, rss int64) measurement {
		m := measurement{latency: newHistogram(), took: time.Second, cpu: time.Second, rss: rss, own: rss / 2}
		require.NoError(t, m.latency.RecordValues(1000, int64(operations)))
		return m
	}
	var sum measurement
	sum.add(round(100, 7))
	sum.add(round(300, 5))
	require.InDelta(t, 200, sum.perSecond(), 0.01)
	require.InDelta(t, 5000, sum.cpuEach(), 0.01)
	require.Equal(t, []int64{7, 3}, []int64{sum.rss, sum.own})
	require.InDelta(t, 1, sum.quantile(99), 0.01)
}

// Catches clients that get fewer connections than reported, or none.
func TestClientsShareConnections(t *testing.T) {
	o := options{only: []string{"raftnode", "HTTP", "etcd"}}
	for i, c := range []struct{ clients, want int }{{256, 16}, {256, 256}, {256, 16}} {
		require.Equal(t, c.want, o.products(nil)[i].connections(c.clients))
	}
	require.Equal(t, 3, product{shared: 16}.connections(3))
	require.Equal(t, 4, product{shared: 4}.connections(256))
}
