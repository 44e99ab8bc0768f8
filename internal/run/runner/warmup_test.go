package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/workload"
)

// Catches a warm-up that ends before the checkers know which nodes must serve, or before a power loss can be trusted,
// and one whose early end shortens the run.
func TestTheWarmUpEndsOnceTheNodesServe(t *testing.T) {
	for name, c := range map[string]struct {
		refuses  func(w *fakeWorld, op workload.Op) bool
		disksAt  time.Duration
		from, to time.Duration // of the first fault
	}{
		"all serve": {from: 400 * time.Millisecond, to: 1500 * time.Millisecond},
		"only the leader serves": {refuses: func(_ *fakeWorld, op workload.Op) bool { return op.Node != "n1" },
			from: 400 * time.Millisecond, to: 2900 * time.Millisecond},
		"a node is late": {refuses: func(w *fakeWorld, op workload.Op) bool {
			return op.Node == "n3" && w.now < 1500*time.Millisecond
		}, from: 1600 * time.Millisecond, to: 3100 * time.Millisecond},
		"a node never serves": {refuses: func(_ *fakeWorld, op workload.Op) bool { return op.Node == "n3" },
			from: 3 * time.Second, to: 3100 * time.Millisecond},
		"the first write to a disk is late": {disksAt: 2 * time.Second, from: 2 * time.Second, to: 2300 * time.Millisecond},
	} {
		a, recorded := newAdaptiveTest(usualFaults...), new(memoryRecorder)
		a.options.EarlyFaults, a.options.Rate = true, 200
		w := a.world.fakeWorld
		w.refuses = func(op workload.Op) bool { return c.refuses != nil && c.refuses(w, op) }
		l := newLoop(a.world, a.options, subject{nodes: w.nodes}, a.faults, recorded, nil)
		l.usesDisks = func() bool { return w.now-l.timeline.Load >= c.disksAt }
		l.run()
		first := recorded.faults[0].Start - l.timeline.Load
		require.GreaterOrEqual(t, first, c.from, name)
		require.LessOrEqual(t, first, c.to, name)
		require.GreaterOrEqual(t, l.timeline.Quiet-l.timeline.Load, a.options.Duration, name)
	}
}

func TestChangesOfUnknownOutcomeDoNotEndTheWarmUp(t *testing.T) {
	var b baseline
	play := func(write history.Type) {
		for range 200 {
			b.add(&history.Op{F: history.Write, Asked: "n1", Outcome: write}, []string{"n1"}, "")
			b.add(&history.Op{F: history.Read, Asked: "n1", Outcome: history.OK}, []string{"n1"}, "")
		}
	}
	play(history.Info)
	require.False(t, b.complete(100))
	play(history.OK)
	require.True(t, b.complete(100))
}
