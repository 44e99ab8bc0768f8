package checker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

// watched returns a run without faults in which every operation fails from one second to another.
func watched(from, to int) checker.Evidence {
	at := checkertest.At
	e := checker.Evidence{Endpoints: []record.Endpoint{{Node: "n1"}}, Observations: []checker.Observation{{Node: "n1"}},
		Timeline: checker.Timeline{Load: at(1000), Quiet: at(60_500), Final: at(60_800), End: at(62_000)}}
	e.Ops = checkertest.WorkingRegister(1000, 60_000)
	final := checkertest.ReadNothing(7, 61_000, 61_010)
	for i, op := range e.Ops {
		if op.Invoke >= at(1000*from) && op.Invoke < at(1000*to) {
			e.Ops[i] = checkertest.Failed(op)
		}
	}
	if final.Out = checkertest.LastWritten(e.Ops); to > 61 {
		final = checkertest.Failed(final)
	}
	e.Ops = append(e.Ops, final)
	return e
}

// Catches a system that is blamed for somebody else's fault, and an outage that passes unseen or despite a limit.
func TestWatchingClaimsOnlyWhatItSaw(t *testing.T) {
	options := checker.Options{AllowNoFaults: true}
	r := checker.Judge(t.Context(), watched(10, 40), options)
	require.Equal(t, checker.Pass, r.Verdict, r.Reasons)
	require.Len(t, r.Failovers, 1)
	require.InDelta(t, 30, r.Failovers[0].Outage.Seconds(), 0.1)
	require.Positive(t, r.Scope.ExcuseCounts["outside-faults"])
	require.Empty(t, r.Scope.Injected)

	r = checker.Judge(t.Context(), watched(10, 70), options)
	require.Equal(t, checker.Inconclusive, r.Verdict, "it never came back")
	require.True(t, r.Failovers[0].Unfinished)

	own := watched(10, 40)
	own.Endpoints = nil
	require.Equal(t, checker.Unavailable, checker.Judge(t.Context(), own, options).Verdict)

	options.Failover = 5 * time.Second
	require.Equal(t, checker.Unavailable, checker.Judge(t.Context(), watched(10, 18), options).Verdict)
	require.Equal(t, checker.Pass, checker.Judge(t.Context(), watched(10, 13), options).Verdict)

	stale := watched(10, 40)
	stale.Ops[len(stale.Ops)-1].Out = history.Int(2001)
	require.Equal(t, checker.Violation, checker.Judge(t.Context(), stale, checker.Options{AllowNoFaults: true}).Verdict)
}
