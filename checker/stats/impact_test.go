package stats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a recovery time that counts operations begun before the fault, only one kind of operation, or a success that
// never happened.
func TestRecoveryWaitsForReadsAndChanges(t *testing.T) {
	const ms = time.Millisecond
	op := func(f history.F, from, to time.Duration, outcome history.Type) history.Op {
		return history.Op{F: f, Invoke: from * ms, Return: to * ms, Outcome: outcome}
	}
	evidence := record.Evidence{
		Ops: []history.Op{
			op(history.Write, 90, 130, history.OK), // in flight when the fault began
			op(history.Write, 120, 125, history.Fail),
			op(history.Read, 140, 150, history.OK),
			op(history.Write, 150, 480, history.OK),
			op(history.Write, 300, 400, history.OK),
			op(history.Write, 710, 720, history.OK),
			op(history.Read, 705, 760, history.OK),
		},
		Faults: []record.Fault{
			{Name: "skipped", Attempt: record.Skipped},
			{Name: "kill-leader", Attempt: record.Installed, Begun: 100 * ms, From: 110 * ms, To: 700 * ms, Cleared: 705 * ms},
			{Name: "split", Attempt: record.Installed, Begun: 750 * ms, From: 755 * ms, To: record.Never, Cleared: record.Never},
		},
	}
	require.Equal(t, []Impact{
		{Fault: "kill-leader", At: 100 * ms, Recovery: 300 * ms, Healed: 60 * ms, P99: 100 * ms},
		{Fault: "split", At: 750 * ms},
	}, Impacts(evidence))
	evidence.Ops = evidence.Ops[3:4]
	require.Equal(t, 380*ms, Impacts(evidence)[0].Recovery, "a workload without reads needs none")
	require.Empty(t, Impacts(record.Evidence{Ops: evidence.Ops}))
}

// Catches a fault that is counted twice or not at all, and one without an observed recovery that counts as the fastest.
func TestRecoveriesAddUpFaults(t *testing.T) {
	const ms = time.Millisecond
	require.Equal(t, []Recovery{
		{Fault: allFaults, Count: 4, Median: 200 * ms, Longest: 900 * ms, Healed: 7 * ms, P99: 3 * ms},
		{Fault: "kill-leader", Count: 3, Median: 100 * ms, Longest: 200 * ms, Healed: 7 * ms, P99: 3 * ms},
		{Fault: "split", Count: 1, Median: 900 * ms, Longest: 900 * ms},
	}, Recoveries([]Impact{
		{Fault: "kill-leader", Recovery: 200 * ms, P99: 3 * ms},
		{Fault: "split", Recovery: 900 * ms},
		{Fault: "kill-leader", Recovery: 100 * ms, Healed: 7 * ms},
		{Fault: "kill-leader"},
	}))
	require.Nil(t, Recoveries(nil))
}

// The injection of a membership fault or a crash point takes seconds, during most of which clients are served.
func TestRecoveryOmitsTimeInWhichClientsWereServed(t *testing.T) {
	const ms = time.Millisecond
	evidence := record.Evidence{Faults: []record.Fault{{Attempt: record.Installed, From: 8000 * ms, To: record.Never}}}
	for at := 100 * ms; at < 9000*ms; at += 100 * ms {
		if at <= 3000*ms || at >= 4000*ms {
			evidence.Ops = append(evidence.Ops, history.Op{F: history.Write, Invoke: at, Return: at + ms, Outcome: history.OK})
		}
	}
	require.Equal(t, 1001*ms, Impacts(evidence)[0].Recovery)
}

// Catches the pause of the clients after the workload, counted as the recovery from a slow injection.
func TestRecoveryEndsWithTheWorkload(t *testing.T) {
	const ms = time.Millisecond
	evidence := record.Evidence{Timeline: record.Timeline{Quiet: 3050 * ms},
		Faults: []record.Fault{{Attempt: record.Installed, From: 8000 * ms, To: record.Never}}}
	for at := 100 * ms; at < 10000*ms; at += 100 * ms {
		if at <= 3000*ms || at >= 9000*ms {
			evidence.Ops = append(evidence.Ops, history.Op{F: history.Write, Invoke: at, Return: at + ms, Outcome: history.OK})
		}
	}
	require.Equal(t, 101*ms, Impacts(evidence)[0].Recovery)
}
