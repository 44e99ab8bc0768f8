package runner

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/exits"
	"coup/systems"
	"coup/systems/raftnode"
	"coup/workload"
)

var exitPatterns = exits.Patterns(systems.ExitPatternsOf(raftnode.System{}))

func exitsOf(l *loop) []record.Incident {
	return slices.DeleteFunc(slices.Clone(l.exits.incidents), func(i record.Incident) bool { return i.Exit == nil })
}

func exitReasons(l *loop) []record.Reason { return l.exits.rules.Judge(l.evidence()).Reasons }

// Catches a node that failed to start but counts as having served, because its next process responded before the exit
// was noticed, and a list of responses that grows with the run.
func TestResponsesCountOnlyForTheirOwnProcess(t *testing.T) {
	l := newLoop(newFakeWorld(), testOptions(), subject{}, nil, &memoryRecorder{}, nil)
	for at := time.Duration(0); at < 2*time.Minute; at += 10 * time.Millisecond {
		if at < 50*time.Second || at > 115*time.Second {
			l.responded("n1", at)
		}
		require.Less(t, len(l.exits.responses["n1"].sent), 3000)
	}
	require.Equal(t, 49990*time.Millisecond, l.exits.responses.before("n1", 52*time.Second))
	require.Zero(t, l.exits.responses.before("n2", record.Never))
	require.Len(t, l.exits.incidents, 1)
}

// Catches a run that gives up on a node after one failed start, and one that retries forever.
func TestANodeThatDoesNotStartIsTriedAgain(t *testing.T) {
	for fails, verdict := range map[int]record.Verdict{1: record.Inconclusive, 100: record.Violation} {
		w := newFakeWorld()
		w.failed, w.fails = "n3", fails
		w.events = map[time.Duration]func(){5 * time.Second: func() {
			w.dead["n3"] = true // killed by a fault
			require.NoError(t, fakeCluster{w}.Restart(t.Context(), "n3"))
		}}
		var l *loop // an exit has the machine's time, which must not advance beside the world's
		synctest.Test(t, func(t *testing.T) { l, _ = play(t, w, testOptions(), nil) })
		require.Len(t, exitsOf(l), min(fails, exits.MaxStarts))
		require.Equal(t, fails > 1, l.exits.dead)
		require.Equal(t, fails == 1, l.timeline.Final > 0, "the run came to its end")
		require.Equal(t, verdict, exitReasons(l)[0].Verdict)
	}
}

// A leader that exits as configured has not failed: it is restarted and the run continues. Catches one that stays dead,
// and an exit that is mistaken for a crash.
func TestALeaderThatExitsAsConfiguredIsRestarted(t *testing.T) {
	w := newFakeWorld()
	fall := func(node string) func() {
		return func() {
			w.dead[node] = true
			w.deaths = append(slices.Clone(w.deaths), cluster.Death{Node: node, Exit: exitPatterns.ReignOver})
		}
	}
	leads := func(node string) func() { return func() { w.leader = node } }
	w.events = map[time.Duration]func(){
		4 * time.Second: leads("n2"), 10 * time.Second: fall("n2"),
		11 * time.Second: leads("n3"), 17 * time.Second: fall("n3"), 18 * time.Second: leads("n1"),
	}
	o := testOptions()
	o.MaxReign = 5 * time.Second
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.Len(t, exitsOf(l), 2)
	require.Empty(t, exitReasons(l))
	require.Empty(t, l.problems)
	require.Equal(t, 2, l.exits.selfExits)
	require.Equal(t, []string{"n2", "n3"}, w.restarted)
	require.Positive(t, l.timeline.Final, "the run came to its end")
}

// Catches a soak that spends its time on repeating the requests that each planned election has refused.
func TestRefusalsAfterAPlannedExitAreNotRepeated(t *testing.T) {
	for _, planned := range []bool{true, false} {
		w, o := newFakeWorld(), testOptions()
		o.MaxReign = 5 * time.Second
		w.refuses = func(workload.Op) bool { return w.now > 10200*time.Millisecond && w.now < 13*time.Second }
		if planned {
			w.events = map[time.Duration]func(){10200 * time.Millisecond: func() {
				w.deaths = []cluster.Death{{Node: "n1", Exit: exitPatterns.ReignOver}}
			}}
		}
		l, recorded := play(t, w, o, nil)
		repeated := len(probesBefore(l.timeline.Quiet, recorded))
		require.Equal(t, planned, repeated == 0, "%d were repeated", repeated)
	}
}

// Catches a run that passes although a leader exited with the code for its leadership limit long before reaching it.
func TestALeaderThatExitsTooEarlyHasCrashed(t *testing.T) {
	w := newFakeWorld()
	o := testOptions()
	o.MaxReign = time.Minute
	w.events = map[time.Duration]func(){10 * time.Second: func() {
		w.dead["n2"] = true
		w.deaths = append(w.deaths, cluster.Death{Node: "n2", Exit: "exit status 4"})
	}}
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.Len(t, exitsOf(l), 1)
	require.Zero(t, l.exits.selfExits)
	found := exitReasons(l)[0]
	require.Equal(t, record.Violation, found.Verdict)
	require.Equal(t, record.AnomalyEarlyExit, found.Anomaly.Kind)
}

// Catches a crash during a fault that is mistaken for a leader's configured exit, so that the run passes.
func TestACrashDuringAFaultIsNotAConfiguredExit(t *testing.T) {
	w := newFakeWorld()
	o := testOptions()
	o.MaxReign = 5 * time.Second
	died := false
	for at := 4 * time.Second; at < o.Duration; at += 100 * time.Millisecond {
		w.at(at, func() {
			if w.broken && !died {
				died, w.dead["n2"] = true, true
				w.deaths = []cluster.Death{{Node: "n2", Exit: "exit status 2", Log: []string{"panic: gap"}}}
			}
		})
	}
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.True(t, died)
	require.Len(t, exitsOf(l), 1)
	require.Equal(t, record.AnomalyExit, exitReasons(l)[0].Anomaly.Kind)
	require.Zero(t, l.exits.selfExits)
	require.Empty(t, w.restarted)
	require.Zero(t, l.timeline.Quiet)
}

// Catches a window that waits in vain for an agreed leader, because the leader exited between two windows, or so late
// in the previous window that it was not restarted.
func TestALeaderThatExitedBeforeTheWindowIsRestarted(t *testing.T) {
	for name, deaths := range map[string][]cluster.Death{
		"between two windows":  {{Node: "n2", Exit: exitPatterns.ReignOver, At: time.Now().Add(-time.Minute)}},
		"in the window before": nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			w.dead["n2"] = true
			w.deaths = deaths
			o := testOptions()
			o.MaxReign = 5 * time.Second
			l, _ := play(t, w, o, &fakeFault{name: "stop"})
			require.Empty(t, l.missed)
			require.Equal(t, []string{"n2"}, w.restarted)
			require.Positive(t, l.timeline.Final, "the run came to its end")
		})
	}
}
