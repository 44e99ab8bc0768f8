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
func watched(from, to int) record.Evidence {
	at := checkertest.At
	e := record.Evidence{Endpoints: []record.Endpoint{{Node: "n1"}}, Observations: []record.Observation{{Node: "n1"}},
		Timeline: record.Timeline{Load: at(1000), Quiet: at(60_500), Final: at(60_800), End: at(62_000)}}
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
	require.Equal(t, record.Pass, r.Verdict, r.Reasons)
	require.Len(t, r.Failovers, 1)
	require.InDelta(t, 30, r.Failovers[0].Outage.Seconds(), 0.1)
	require.Positive(t, r.Scope.ExcuseCounts["outside-faults"])
	require.Empty(t, r.Scope.Injected)

	r = checker.Judge(t.Context(), watched(10, 70), options)
	require.Equal(t, record.Inconclusive, r.Verdict, "it never came back")
	require.True(t, r.Failovers[0].Unfinished)

	own := watched(10, 40)
	own.Endpoints = nil
	require.Equal(t, record.Unavailable, checker.Judge(t.Context(), own, options).Verdict)

	options.Failover = 5 * time.Second
	require.Equal(t, record.Unavailable, checker.Judge(t.Context(), watched(10, 18), options).Verdict)
	require.Equal(t, record.Pass, checker.Judge(t.Context(), watched(10, 13), options).Verdict)

	stale := watched(10, 40)
	stale.Ops[len(stale.Ops)-1].Out = history.Int(2001)
	require.Equal(t, record.Violation, checker.Judge(t.Context(), stale, checker.Options{AllowNoFaults: true}).Verdict)
}

// Catches two primaries that serve different data until the end, and pass because the run ends during their failover.
func TestTwoPrimariesAtTheEnd(t *testing.T) {
	at, e := checkertest.At, watched(0, 0)
	e.Endpoints = append(e.Endpoints, record.Endpoint{Node: "n2"})
	e.Observations = []record.Observation{{Node: "n1", Role: "leader"}, {Node: "n2", Role: "follower"},
		{Node: "n2", Role: "leader", Asked: at(59_000), Time: at(59_001)}}
	options := checker.Options{AllowNoFaults: true, Consistency: "failover-loss"}
	require.Equal(t, record.Pass, checker.Judge(t.Context(), e, options).Verdict)

	final := e.Ops[len(e.Ops)-1]
	other := checkertest.Read(9, 61_020, 61_030, 9999)
	other.Node = "n2"
	e.Ops = append(e.Ops[:len(e.Ops)-1], checkertest.Write(8, 60_100, 60_110, 9999), final, other)
	r := checker.Judge(t.Context(), e, options)
	require.Equal(t, record.Inconclusive, r.Verdict, r.Reasons)
}

// Catches a write outage beyond the declared failover time that passes because reads go on, as they do at a replica.
func TestWatchingLimitsWriteOutages(t *testing.T) {
	for seconds, want := range map[int]record.Verdict{3: record.Pass, 8: record.Unavailable} {
		e := watched(0, 0)
		var held history.Value
		for i, op := range e.Ops {
			switch during := op.Invoke >= checkertest.At(10_000) && op.Invoke < checkertest.At(10_000+1000*seconds); {
			case op.F == history.Read:
				e.Ops[i].Out = held
			case during || op.F == history.CAS && history.Int(op.In.(history.Pair)[0]) != held:
				e.Ops[i] = checkertest.Failed(op)
			default:
				held = checkertest.LastWritten(e.Ops[:i+1])
			}
		}
		r := checker.Judge(t.Context(), e, checker.Options{AllowNoFaults: true, Failover: 5 * time.Second})
		require.Equal(t, want, r.Verdict, r.Reasons)
	}
}
