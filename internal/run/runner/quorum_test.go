package runner

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// A linkedWorld has links that can be cut, and nodes that report no index.
type linkedWorld struct {
	*fakeWorld
	links *fakecluster.Cluster
}

func (w linkedWorld) Inject(lane string, act Action, done func(Injected)) {
	w.fakeWorld.Inject(lane,
		func(ctx context.Context, _ cluster.Cluster, v nemesis.View) error { return act(ctx, w.links, v) }, done)
}

func (w linkedWorld) Observe(done func(Round)) {
	w.fakeWorld.Observe(func(r Round) {
		for i := range r.Nodes {
			r.Nodes[i].Commit = 0
			r.Nodes[i].Applied = 0
		}
		done(r)
	})
}

// Catches a run that never needs a healed follower, or that heals the resulting outage before it counts.
func TestAHealedFollowerIsNeededForTheQuorum(t *testing.T) {
	for _, rejoins := range []bool{true, false} {
		w := linkedWorld{newFakeWorld(), fakecluster.New(3)}
		gone := map[string]bool{}
		w.refuses = func(workload.Op) bool {
			for _, node := range w.nodes {
				gone[node] = w.links.Cuts[cluster.Link{From: "n1", To: node}] || gone[node] && !rejoins
			}
			return gone["n2"] && gone["n3"]
		}
		o := testOptions()
		o.Duration = 14 * time.Second
		o.Interval = 11 * time.Second
		o.Window = 3 * time.Second
		fault, _ := catalogue.Find("isolate-follower")
		recorded := new(memoryRecorder)
		newLoop(w, o, subject{nodes: w.nodes}, []nemesis.Fault{fault}, recorded, nil).run()
		require.Len(t, recorded.faults, 4)
		require.NotEqual(t, recorded.faults[0].Targets, recorded.faults[2].Targets)
		require.Equal(t, rejoins, recorded.faults[3].Start-recorded.faults[2].End < checker.MaxGap)
	}
}

// Catches a run that ends late because of the test of its quorum, and one that sets time aside without such a test.
func TestOnlyATestOfTheQuorumTakesTimeFromTheSchedule(t *testing.T) {
	reserve := func(name string, duration time.Duration, reportsIndex bool) time.Duration {
		w := linkedWorld{newFakeWorld(), fakecluster.New(3)}
		var world World = w
		if reportsIndex {
			world = w.fakeWorld
		}
		o := testOptions()
		o.Adaptive = true
		o.Duration = duration
		fault, _ := catalogue.Find(name)
		l := newLoop(world, o, subject{nodes: w.nodes}, []nemesis.Fault{fault}, new(memoryRecorder), nil)
		require.True(t, l.firstStart())
		l.warmUp()
		return l.warmth.begun + duration - l.left
	}
	require.Equal(t, quorumTestTime, reserve("split", time.Minute, false))
	require.Zero(t, reserve("split", time.Minute, true))
	require.Zero(t, reserve("split", 10*time.Second, false))
	require.Zero(t, reserve("kill-all", time.Minute, false))
}

// Catches a run without a partition of followers that never needs the former leader, and a failover that proves nothing
// new or comes sooner than the schedule allows.
func TestAFormerLeaderIsNeededForTheQuorum(t *testing.T) {
	for _, duration := range []time.Duration{14 * time.Second, 25 * time.Second} {
		w := linkedWorld{newFakeWorld(), fakecluster.New(3)}
		o := testOptions()
		o.Duration = duration
		o.Interval = 11 * time.Second
		o.Window = 3 * time.Second
		fault, _ := catalogue.Find("isolate-leader")
		recorded := new(memoryRecorder)
		newLoop(w, o, subject{nodes: w.nodes}, []nemesis.Fault{fault}, recorded, nil).run()
		require.Len(t, recorded.faults, 4, duration)
		require.Equal(t, []string{"n1"}, recorded.faults[2].Targets)
		if duration < 2*o.Interval {
			require.GreaterOrEqual(t, recorded.faults[2].Start-recorded.faults[0].Start, o.Interval)
		}
	}
}
