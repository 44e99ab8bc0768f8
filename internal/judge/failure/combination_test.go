package failure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/nemesis"
)

func TestASuspectedCombinationNamesWhatTheFailureKeptFromBeingObserved(t *testing.T) {
	const requested = "lagging+mid-election+in-compact"
	faults := joinFaults([]nemesis.Event{
		{ID: 1, Fault: nemesis.CombinationFault, Phase: nemesis.Install, Start: time.Second,
			Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n1"}}},
		{ID: 1, Fault: nemesis.CombinationFault, Phase: nemesis.Heal, Outcome: nemesis.Outcome{Result: nemesis.ResultHealed,
			Links:       []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n3"}},
			Maintenance: []nemesis.MaintenanceCall{{Node: "n2", Outcome: history.Info}},
			Combination: &nemesis.Combination{Requested: requested, Peak: 5 * time.Second,
				Observed: []nemesis.ObservedCondition{{Condition: nemesis.Lagging, Evidence: "n1 lagged"}}}}}})
	require.Equal(t, "At 5.0s, n1 lagged (combination="+requested+"). The fault also partitioned all nodes to force an "+
		"election, and ran compact on n2", faults[0].action(&symptom{at: 6 * time.Second}))
	require.Equal(t, "n1 was the target of a combination from 1.0s, which partitioned n1, partitioned all nodes to force "+
		"an election, and ran compact on n2 (combination="+requested+")", faults[0].action(&symptom{at: 3 * time.Second}))
}

func TestMaintenanceWithoutAResponseCanBeASuspect(t *testing.T) {
	for outcome, unproven := range map[history.Type]bool{history.Info: false, history.Fail: true} {
		install := nemesis.Event{Phase: nemesis.Install, Outcome: nemesis.Outcome{Result: nemesis.ResultIndeterminate,
			Targets: []string{"n1"}, Maintenance: []nemesis.MaintenanceCall{{Node: "n1", Outcome: outcome}}}}
		round := &nemesis.Combination{Actions: []nemesis.RoundAction{{Operation: "compact", Install: install}}}
		require.Equal(t, unproven, scriptedActions(nemesis.Event{Outcome: nemesis.Outcome{Combination: round}})[0].unproven)
	}
}
