package actions

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history/membership"
)

func TestEveryKindOfFaultBecomesActionsOnNodes(t *testing.T) {
	round := record.Fault{Name: "combination", Targets: []string{"n2"}, Actions: []record.Fault{
		{Action: "kill-node", Attempt: record.Installed, Targets: []string{"n1"}, Begun: 1},
		{Action: "split", Attempt: record.Installed, Targets: []string{"n3"}, Begun: 3, Severs: true,
			Cut: []record.Link{{From: "n3", To: "n1"}, {From: "n1", To: "n3"}, {From: "n3", To: "n2"}}},
	}}
	reconfiguration := record.Fault{Cleared: 20, Membership: &membership.History{
		Requests: []membership.Request{{Op: membership.List},
			{Op: membership.Remove, Member: "n3", Node: "n1", Invoke: 4, Result: membership.OK}},
		Failures: []membership.Failure{{Kind: "paused", Node: "n1", Start: 5, End: 6}},
	}}
	call := record.MaintenanceCall{Span: record.Span{From: 2}, Operation: "compact", Node: "n2", Succeeded: true}
	all := Of(record.Evidence{
		Faults: []record.Fault{round, reconfiguration, {Attempt: record.Skipped},
			{Routine: true, Maintenance: []record.MaintenanceCall{call, call}}},
		Observations: []record.Observation{{Node: "n1", Asked: 7, Time: 8, Error: "timeout"}, {Node: "n1", Asked: 8, Time: 9}},
	})
	require.Equal(t, "[kill-node n1 compact n2 (ok) split n3 (cuts n3 ↔ n1, n3 → n2) remove n3 (sent to n1: ok) "+
		"pause n1 (leader n1 paused)]", fmt.Sprint(all))
	require.EqualValues(t, 9, all[4].To)
}
