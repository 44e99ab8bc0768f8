package primitive_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// syncingCluster records when each node's fsyncs were blocked, and when it was killed and restarted. n1 leads at first,
// and any running node half a second after the first restart.
type syncingCluster struct {
	*fakecluster.Cluster
	cluster.Breaker

	mu                         sync.Mutex
	blocked, killed, restarted map[string]time.Time
}

func (*syncingCluster) ByMachine(cluster.Part) error { return nil }

func (c *syncingCluster) record(times map[string]time.Time, node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	times[node] = time.Now()
}

func (c *syncingCluster) BreakDisk(_ context.Context, node string, f cluster.DiskFaults) (cluster.Failpoints, error) {
	if f.SyncTakes > time.Minute {
		c.record(c.blocked, node)
	}
	return cluster.Failpoints{}, nil
}

func (c *syncingCluster) Kill(ctx context.Context, node string) error {
	c.record(c.killed, node)
	return c.Cluster.Kill(ctx, node)
}

func (c *syncingCluster) Restart(ctx context.Context, node string) error {
	c.record(c.restarted, node)
	return c.Cluster.Restart(ctx, node)
}

func (c *syncingCluster) Process(ctx context.Context, node string) (cluster.ProcessState, error) {
	return c.Cluster.Process(ctx, node)
}

func (c *syncingCluster) Leaders(context.Context) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.killed) == 0 {
		return []string{"n1"}
	}
	for node, at := range c.restarted {
		if time.Since(at) >= 500*time.Millisecond {
			return []string{node}
		}
	}
	return nil
}

func TestKillAllSyncingElectsALeaderWithoutTheFormerOne(t *testing.T) {
	var blockedCounts []int
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			c := &syncingCluster{Cluster: fakecluster.New(5), blocked: map[string]time.Time{},
				killed: map[string]time.Time{}, restarted: map[string]time.Time{}}
			fault, _ := catalogue.Find("kill-all-syncing")
			active, installed := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 1)))
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.Len(t, c.killed, 5)
			for node, at := range c.blocked {
				require.GreaterOrEqual(t, c.killed[node].Sub(at), 60*time.Millisecond)
			}
			blockedCounts = append(blockedCounts, len(c.blocked))

			begun := time.Now()
			require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
			first := slices.DeleteFunc(nemesis.IDs(c), func(node string) bool { return c.restarted[node].After(begun) })
			require.Len(t, c.restarted, 5)
			require.Len(t, first, 3)
			require.GreaterOrEqual(t, c.restarted["n1"].Sub(begun), 500*time.Millisecond)
		})
	}
	require.Equal(t, []int{4, 5}, slices.Compact(slices.Sorted(slices.Values(blockedCounts))))
}
