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
}

func (*failingDisk) Leaders(context.Context) []string { return []string{"n1"} }

func (d *failingDisk) Watch() Watch { return Watch{Now: time.Since(d.began)} }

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
