package runner

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

// A gradualFault needs longer than its window to reach all nodes.
type gradualFault struct {
	fakeFault
	steps int
}

func (f *gradualFault) Incomplete() bool    { return f.steps < 2 }
func (f *gradualFault) Rest() time.Duration { return 20 * time.Second }
func (f *gradualFault) Act(context.Context) { f.steps++ }

// Catches an upgrade that is rolled back before clients have used the upgraded cluster.
func TestAFaultLastsUntilItHasReachedAllTargets(t *testing.T) {
	w, o, recorded := newFakeWorld(), testOptions(), &memoryRecorder{}
	o.Duration, o.Overtime, o.Rate = 15*time.Second, time.Minute, 20
	f := &gradualFault{world: w}
	fault := stopsEverything("stop", func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		_, outcome := f.begin(ctx, s)
		return f, outcome
	})
	newLoop(w, o, subject{nodes: w.nodes}, []nemesis.Fault{fault}, recorded, nil).run()
	require.Equal(t, 2, f.steps)
	require.Greater(t, recorded.faults[1].Start-recorded.faults[0].End, 41*time.Second)
}
