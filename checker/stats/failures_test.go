package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches failures that are attributed to a fault that had already ended, or to no fault at all.
func TestFailuresAreSortedByReasonAndFault(t *testing.T) {
	failed := func(from, to int, why string) history.Op {
		return history.Op{F: history.Write, Key: "k", In: history.Int(1), Outcome: history.Fail, Invoke: at(from),
			Return: at(to), Error: why}
	}
	evidence := record.Evidence{
		Ops: []history.Op{
			failed(100, 200, "unreachable: refused"),
			failed(1100, 1200, "unreachable: refused"),
			failed(1900, 2100, "unreachable: refused"),
			failed(1500, 1600, "not_leader: ask n2"),
			{F: history.Write, Key: "k", In: history.Int(2), Outcome: history.Info, Invoke: at(5000), Return: history.Never},
			{F: history.Read, Key: "k", Outcome: history.OK, Invoke: at(1300), Return: at(1400)},
		},
		Faults: []record.Fault{
			{Name: "kill-leader", Attempt: record.Installed, Begun: at(1000), Cleared: at(2000)},
			{Name: "split", Attempt: record.Installed, Begun: at(1550), Cleared: at(3000)},
			{Name: "pause-leader", Attempt: record.Skipped, Begun: at(0), Cleared: record.Never},
		},
	}
	require.Equal(t, []Failures{
		{Error: "unreachable", Count: 3, During: map[string]int{"kill-leader": 2, "split": 1}, Calm: 1},
		{Error: "no answer", Count: 1, During: map[string]int{}, Calm: 1},
		{Error: "not_leader", Count: 1, During: map[string]int{"kill-leader": 1, "split": 1}},
	}, Summarise(evidence).Failures)
}
