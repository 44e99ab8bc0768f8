package player

import (
	"cmp"
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/script"
)

// A failingDisk is a cluster whose nodes reach an armed call at once, and the view of that cluster.
type failingDisk struct {
	*fakecluster.Cluster
	began            time.Time
	searched, failed time.Duration
	silent           string // a node that does not respond
}

func (*failingDisk) Leaders(context.Context) []string { return []string{"n1"} }

func (d *failingDisk) Watch() nemesis.Watch {
	now := time.Since(d.began)
	return nemesis.Watch{Now: now, Nodes: []nemesis.WatchedNode{{ID: "n1", Asked: now, Responded: d.silent != "n1"}}}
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

// playOn returns a player that has taken the steps of a script.
func playOn(t *testing.T, d *failingDisk, text string) *player {
	scene := &nemesis.Scene{Cluster: d, View: d, Rand: rand.New(rand.NewPCG(1, 1))}
	p := newPlayer(t.Context(), script.MustParse(text), scene, d, playOptions{})
	p.play(t.Context())
	p.work.Wait()
	return p
}

// Catches a failed call that excuses what its node has logged just before.
func TestAScriptSearchesTheLogsBeforeItFailsACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &failingDisk{Cluster: fakecluster.New(3), began: time.Now()}
		p := playOn(t, d, `crash n1 at "fsync wal" mode fail`)
		require.Positive(t, d.searched)
		require.Less(t, d.searched, d.failed)
		require.Equal(t, d.failed, p.actions[0].Install.IntactUntil)
	})
}

func TestAScriptRecordsTheCallsThatItHits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &failingDisk{Cluster: fakecluster.New(3), began: time.Now()}
		p := playOn(t, d, "crash n1; crash n1 at rare skip 9; then crash at any; start n1; wait until n1 is hit")
		require.Equal(t, `crash n1; crash n1 at "fsync wal" mode fail; then crash at "fsync wal" mode fail; start n1; `+
			"wait until n1 is hit", p.played().String())
		require.True(t, d.Whole(), "the node is restarted after each hit")
	})
}

// exitingLeaders is a view of a cluster in which leaders have exited as planned.
type exitingLeaders struct {
	failingDisk
	exited []string
}

func (v *exitingLeaders) ExitedLeaders() []string     { return v.exited }
func (v *exitingLeaders) LeaderRestarted(node string) { v.exited = nemesis.Without(v.exited, node) }

// Catches former leaders that stay down until a script ends, and a restart of a node that a step holds.
func TestAScriptRestartsExitedLeaders(t *testing.T) {
	v := &exitingLeaders{failingDisk{Cluster: fakecluster.New(3)}, []string{"n1", "n2"}}
	for _, node := range v.exited {
		require.NoError(t, v.Kill(t.Context(), node))
	}
	p := newPlayer(t.Context(), script.MustParse("heal"), &nemesis.Scene{Cluster: v, View: v}, v, playOptions{})
	defer p.processes["n2"].enter()()
	p.restartExited(t.Context())
	require.True(t, p.isRunning(t.Context(), "n1"))
	require.False(t, p.isRunning(t.Context(), "n2"))
	require.Equal(t, []string{"n2"}, v.exited)
}

// Catches a restart that cures a node before the health probe has asked it.
func TestAScriptRestartsASilentNodeOnlyWhileItStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &failingDisk{Cluster: fakecluster.New(3), began: time.Now(), silent: "n1"}
		p := playOn(t, d, "crash n1; after 1m: start n1; crash n1; start n1; after 1m: crash n1")
		require.Len(t, p.actions, 2)
		require.Contains(t, p.unfinished, "n1 has stopped responding")
	})
}

// Catches a repair that starts a node while its kill at a crash point is being proven.
func TestARepairFirstDisarmsItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &failingDisk{Cluster: fakecluster.New(3), began: time.Now()}
		scene := &nemesis.Scene{Cluster: d, View: d, Rand: rand.New(rand.NewPCG(1, 1))}
		p := newPlayer(t.Context(), script.MustParse(`crash n1 at "fsync wal" mode fail; repair n1`), scene, d, playOptions{})
		var armed []bool
		disk := nemesis.Cleanup{By: p.By, Undo: func(context.Context, *nemesis.Outcome) error {
			armed = append(armed, p.processes["n1"].armed.isWatching())
			return nil
		}}
		close(p.beginBreakage("slow-fsync", "n1", cluster.Disk, disk).proofOver)
		p.play(t.Context())
		p.work.Wait()
		require.Equal(t, []bool{false}, armed)
	})
}

// awaitedView notes when a script has last asked for the nodes' status.
type awaitedView struct {
	failingDisk
	first, last time.Duration
}

func (v *awaitedView) AwaitStatus(now time.Duration) { v.first, v.last = cmp.Or(v.first, now), now }

// Catches a wait for an election that gets stale responses, and polls that stay frequent although nothing needs them.
func TestOnlyAWaitForAnEventAsksForTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &awaitedView{failingDisk: failingDisk{Cluster: fakecluster.New(3), began: time.Now()}}
		steps := script.MustParse("wait 2s; wait until n2 leads within 1s; wait 2s")
		newPlayer(t.Context(), steps, &nemesis.Scene{Cluster: v, View: v}, v, playOptions{}).play(t.Context())
		require.Equal(t, []time.Duration{2 * time.Second, 3*time.Second - stagePoll}, []time.Duration{v.first, v.last})
	})
}
