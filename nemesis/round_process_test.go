package nemesis

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/internal/testing/fakecluster"
)

// A failingDisk is a cluster whose nodes reach an armed call at once, and the view of that cluster.
type failingDisk struct {
	*fakecluster.Cluster
	began            time.Time
	searched, failed time.Duration
	silent           string // a node that does not respond
}

func (*failingDisk) Leaders(context.Context) []string { return []string{"n1"} }

func (d *failingDisk) Watch() Watch {
	now := time.Since(d.began)
	return Watch{Now: now, Nodes: []WatchedNode{{ID: d.silent, Asked: now}}}
}

func (d *failingDisk) SearchLogs() {
	d.searched = time.Since(d.began)
	time.Sleep(time.Millisecond)
}

func (*failingDisk) CrashPointsPossible(crashpoint.Op) error { return nil }

func (d *failingDisk) CrashPoints(_ context.Context, _ string, r crashpoint.Request) (crashpoint.Report, error) {
	if r.Arm != nil && len(r.Arm.Points) == 0 {
		d.failed = time.Since(d.began)
	}
	time.Sleep(time.Millisecond)
	return crashpoint.Report{Hit: &crashpoint.Hit{Point: "fsync wal", Mode: crashpoint.Fail}}, nil
}

// Catches a failed call that excuses what its node has logged just before.
func TestARoundSearchesTheLogsBeforeItFailsACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &failingDisk{Cluster: fakecluster.New(3), began: time.Now()}
		r := newRound(combinationOptions{script: new(Round)}, &Scene{Cluster: d, View: d}, d)
		step := Step{Kind: StepCrash, Crashes: []Crash{{Point: "fsync wal", Mode: crashpoint.Fail}}}
		require.True(t, r.take(t.Context(), &step))
		require.Positive(t, d.searched)
		require.Less(t, d.searched, d.failed)
		require.Equal(t, d.failed, r.actions[0].Install.IntactUntil)
	})
}

// exitingLeaders is a view of a cluster in which leaders have exited as planned.
type exitingLeaders struct {
	failingDisk
	exited []string
}

func (v *exitingLeaders) ExitedLeaders() []string     { return v.exited }
func (v *exitingLeaders) LeaderRestarted(node string) { v.exited = Without(v.exited, node) }

// Catches former leaders that stay down until a round ends, and a restart of a node that an actor holds.
func TestARoundRestartsExitedLeaders(t *testing.T) {
	v := &exitingLeaders{failingDisk{Cluster: fakecluster.New(3)}, []string{"n1", "n2"}}
	for _, node := range v.exited {
		require.NoError(t, v.Kill(t.Context(), node))
	}
	r := newRound(combinationOptions{script: new(Round)}, &Scene{Cluster: v, View: v}, v)
	defer r.processes["n2"].claim()()
	require.NoError(t, r.advance(t.Context()))
	require.True(t, r.isRunning(t.Context(), "n1"))
	require.False(t, r.isRunning(t.Context(), "n2"))
	require.Equal(t, []string{"n2"}, v.exited)
}

// Catches a restart that cures a node before the health probe has asked it.
func TestARoundRestartsASilentNodeOnlyWhileItStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &failingDisk{Cluster: fakecluster.New(3), began: time.Now()}
		r := newRound(combinationOptions{script: new(Round)}, &Scene{Cluster: d, View: d}, d)
		kill := func() bool { return r.take(t.Context(), &Step{Kind: StepKill}) }
		time.Sleep(time.Minute)
		require.True(t, kill())
		d.silent = r.nodes[0]
		require.True(t, kill())
		time.Sleep(time.Minute)
		require.False(t, kill())
	})
}
