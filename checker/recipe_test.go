package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
)

// Catches an outage that is attributed to the wrong step, or to none because it begins after the step finishes. It also
// catches latency measured over the wrong interval, and a failed step that is reported as done.
func TestSteps(t *testing.T) {
	const second = time.Second
	var ops []history.Op
	ok := func(from, to, every, took time.Duration) {
		for at := from; at < to; at += every {
			ops = append(ops, history.Op{F: history.Read, Key: "k", Outcome: history.OK, Invoke: at, Return: at + took})
		}
	}
	ok(second, 10*second, 10*time.Millisecond, 2*time.Millisecond)    // before any step
	ok(10*second, 12*second, 10*time.Millisecond, 5*time.Millisecond) // the first step
	// The rest period of the first step, after an outage.
	ok(12*second+700*time.Millisecond, 20*second, 10*time.Millisecond, 5*time.Millisecond)
	ok(20*second, 30*second, 100*time.Millisecond, time.Millisecond) // the second step
	ops = append(ops, history.Op{F: history.Read, Key: "k", Outcome: history.Fail,
		Invoke: 25 * second, Return: 26 * second})
	evidence := record.Evidence{
		Ops: ops, Stalls: []record.Span{{From: 12*second + 200*time.Millisecond, To: 12*second + 500*time.Millisecond},
			{From: 18 * second, To: 19 * second}},
		Timeline: record.Timeline{Load: second, Quiet: 30 * second},
		Faults: []record.Fault{
			{Name: "a", Attempt: record.Installed, Healing: record.Healed, Begun: 10 * second,
				From: 10*second + 300*time.Millisecond,
				To:   11 * second, Cleared: 11*second + 200*time.Millisecond},
			{Name: "b", Attempt: record.Indeterminate, Healing: record.Healed, Begun: 20 * second, From: 21 * second,
				To: 22 * second, Cleared: 23 * second},
		},
	}
	steps := progress.Steps(evidence)
	require.Len(t, steps, 2)
	a, b := steps[0], steps[1]
	require.Equal(t, 500*time.Millisecond, a.Took)
	require.Equal(t, 710*time.Millisecond, a.Unavailable.Length())
	require.InDelta(t, 2, a.P99Before.Seconds()*1e3, 0.1)
	require.InDelta(t, 5, a.P99.Seconds()*1e3, 0.1)
	require.Equal(t, []int{930, 930}, []int{a.OK, a.Invoked})
	require.Zero(t, b.Took)
	require.Equal(t, 100*time.Millisecond, b.Unavailable.Length())
	require.Equal(t, []int{100, 101}, []int{b.OK, b.Invoked})

	require.Contains(t, progress.Recipe{ElectionTimeout: 205 * time.Millisecond, Steps: steps}.Bound(), "No step caused")
	strict := progress.Recipe{ElectionTimeout: 204 * time.Millisecond, Steps: steps}
	require.Contains(t, strict.Bound(), "1 of 2 steps caused")
	require.Equal(t, []string{"a", "0.50s", "710ms, TOO LONG", "300ms", "930/930", "2.0ms", "5.0ms"}, strict.Table()[1])
	require.Equal(t, []string{"b", "not done", "100ms", "0ms", "100/101", "2.0ms", "1.0ms"}, strict.Table()[2])

	evidence.Timeline.Final, evidence.Timeline.End = 31*second, 32*second
	for timeout, want := range map[time.Duration]record.Verdict{0: record.Inconclusive,
		205 * time.Millisecond: record.Inconclusive,
		204 * time.Millisecond: record.Unavailable} {
		report := conclude(evidence, allFindings{}, Options{Recipe: &progress.Recipe{Name: "r", ElectionTimeout: timeout}})
		require.Equal(t, want, report.Verdict, "two election time-outs of %v", timeout)
		require.Equal(t, steps, report.Recipe.Steps)
	}
}
