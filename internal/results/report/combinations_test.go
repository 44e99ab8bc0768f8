package report

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

func combinedScope(requested string, observed ...nemesis.Condition) *record.Scope {
	c := &nemesis.Combination{Requested: requested}
	for _, condition := range observed {
		c.Observed = append(c.Observed, nemesis.ObservedCondition{Condition: condition})
	}
	planned := &record.Combinations{Conditions: []string{"lagging", "restarted", "maintenance"}}
	r := rundir.Record{Info: rundir.Info{Scope: record.Scope{Combinations: planned}},
		Faults: []nemesis.Event{{}, {Outcome: nemesis.Outcome{Combination: c}}}}
	result := judge.Verdict(context.Background(), r, judge.Options{Quick: true})
	return &result.Evidence.Scope
}

func TestOnlyObservedConditionsAreReportedAsCombined(t *testing.T) {
	first := combinedScope("lagging+restarted+in-compact", nemesis.Restarted, nemesis.Lagging)
	require.Contains(t, ScopeLines(first, false), ScopeLine{"combined",
		"1 of 3 pairs and 0 of 1 triples of the conditions lagging, restarted, maintenance; reached: lagging+restarted"})
	require.Empty(t, ScopeLines(first, true))

	both := first.Merge(combinedScope("lagging+in-compact", nemesis.Lagging, nemesis.InMaintenance)).Merge(first)
	require.Equal(t, map[string]int{"lagging+restarted": 2, "lagging+maintenance": 1}, both.Combinations.Reached)
	require.Contains(t, CombinationLines(both.Combinations)[0].Text,
		"not reached: restarted+maintenance, lagging+restarted+maintenance")
}

// Catches a cluster that gets no time to reconnect, or for a slow start, after a combination.
func TestTheRecoveryFromACombinationAllowsForItsEffects(t *testing.T) {
	faults, err := judge.JoinFaults([]nemesis.Event{
		{ID: 1, Fault: nemesis.CombinationFault, Phase: nemesis.Install, Outcome: nemesis.Outcome{Targets: []string{"n1"}}},
		{ID: 1, Fault: nemesis.CombinationFault, Phase: nemesis.Heal, Outcome: nemesis.Outcome{Result: nemesis.ResultHealed,
			Crashes: 1, Links: []cluster.Link{{From: "n1", To: "n2"}}, Combination: &nemesis.Combination{
				Killed: map[string]cluster.ProcessState{"n2": {State: "dead"}}}}}})
	require.NoError(t, err)
	require.Equal(t, []record.Link{{From: "n1", To: "n2"}}, faults[0].Cut)
	require.Equal(t, []string{"n2"}, faults[0].Restarted, "the kill may hit a peer of the target")
	require.True(t, faults[0].Unclear)
}
