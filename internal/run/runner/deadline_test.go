package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/witness"
	"coup/workload"
)

// Catches a wait for a moment at which all nodes are up, and a node that is never required to catch up.
func TestPlannedExitsLetNodesCatchUpInTurn(t *testing.T) {
	for _, lagging := range []bool{false, true} {
		w, o := newFakeWorld(), testOptions()
		w.lagging, o.MaxReign, o.Rate = func() bool { return lagging }, time.Second, 20
		for i := range 6000 { // after every restart, one of the followers is down again
			w.at(time.Duration(i)*20*time.Millisecond+time.Microsecond,
				func() { w.dead = map[string]bool{w.nodes[1+i/50%2]: true} })
		}
		l, _ := play(t, w, o, &fakeFault{name: "stop"})
		if lagging {
			require.Equal(t, []string{progress.GoalSettled}, l.missed)
		} else {
			require.Empty(t, l.missed)
		}
	}
}

// judged runs a fake cluster under one fault.
func judged(t *testing.T, w *fakeWorld, o Options, f nemesis.Fault) checker.Report {
	trial := Trial{Options: o, Faults: []nemesis.Fault{f}, World: &fakeSimulation{fakeWorld: w}}
	return trial.Judge(t.Context(), trial.Play(t.Context()))
}

// Catches mismatches that pass for swaps, at all nodes or at one.
func TestACompareAndSetMustSwap(t *testing.T) {
	for _, only := range []string{"", "n2"} {
		w := newFakeWorld()
		w.refuses = func(op workload.Op) bool {
			change, cas := op.Value.(history.Pair)
			return cas && w.keys[op.Key] == history.Value(history.Int(change[0])) && (only == "" || op.Node == only)
		}
		report := judged(t, w, testOptions(), (&fakeFault{name: "stop", world: w}).fault())
		require.Equal(t, record.Unavailable, report.Verdict, "%s: %v", only, report.Reasons)
		if only == "" {
			require.NotContains(t, report.Scope.Operations, history.CAS)
		}
	}
}

// Catches a slow replica that gets less time after a fault than it needed at first, or unlimited time.
func TestAReplicaGetsTimeToCatchUp(t *testing.T) {
	for extra, want := range map[time.Duration]bool{20 * time.Second: true, time.Hour: false} {
		w, o := newFakeWorld(), testOptions()
		o.Duration = 40 * time.Second
		w.refuses = func(op workload.Op) bool {
			return op.Node == "n3" && (w.now < 25*time.Second || w.now > o.Duration && w.now < o.Duration+extra)
		}
		f := &fakeFault{name: "stop", world: w, install: func(int) nemesis.Outcome {
			return nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n3"}}
		}}
		report := judged(t, w, o, f.fault())
		require.Equal(t, want, report.Verdict == record.Pass, report.Reasons)
		require.True(t, !want || report.Scope.ExcuseCounts["catching-up"] > 0)
	}
}

// Catches an impossible response that is forgotten because the fault that saw it was skipped.
func TestAnImpossibleAdminResponseIsAViolation(t *testing.T) {
	w := newFakeWorld()
	f := (&fakeFault{name: "stop", world: w}).fault()
	f.Do = func(ctx context.Context, _ *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		witness.Report(ctx, "n1 listed n2 twice")
		return nil, nemesis.Skipped(context.DeadlineExceeded)
	}
	require.Equal(t, record.Violation, judged(t, w, testOptions(), f).Verdict)
}

func TestAFaultCanPauseStatusRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRealtime(t.Context(), fakeCluster{newFakeWorld()}, time.Second, nil,
			func(context.Context, cluster.Node) record.Observation { return record.Observation{} })
		defer w.Close()
		resume := (&laneView{Observer: &shardView{realtime: w}}).PauseStatus(t.Context())
		observed := false
		w.Observe(func(Round) { observed = true })
		w.Wait(time.Second)
		require.False(t, observed)
		resume()
		w.Wait(2 * time.Second)
		require.True(t, observed)
	})
}

// Catches a restart and a healing that wait for each other.
func TestHealingDoesNotWaitForALeaderThatExitedAsPlanned(t *testing.T) {
	w, o := newFakeWorld(), testOptions()
	o.MaxReign, o.Rate = 2*time.Second, 20
	l, _ := play(t, w, o, &fakeFault{name: "stop", heal: func(attempt int) nemesis.Outcome {
		if attempt == 1 {
			w.dead["n1"], w.deaths = true, []cluster.Death{{Node: "n1", Exit: exitPatterns.ReignOver}}
		}
		if w.dead["n1"] {
			return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "no quorum"}
		}
		return nemesis.Outcome{Result: nemesis.ResultHealed}
	}})
	require.Empty(t, l.problems)
	require.Equal(t, []string{"n1"}, w.restarted)
}
