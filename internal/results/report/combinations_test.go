package report

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/player"
)

// scopeOfScript returns the scope of a run with one script, whose actions last a second each.
func scopeOfScript(starts map[string]time.Duration) *record.Scope {
	c := new(nemesis.Combination)
	for fault, start := range starts {
		c.Actions = append(c.Actions, nemesis.ScriptAction{
			Install: nemesis.Event{Fault: fault, Start: start, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled}},
			Heal:    nemesis.Event{End: start + time.Second, Outcome: nemesis.Outcome{Result: nemesis.ResultHealed}}})
	}
	r := rundir.Record{Faults: []nemesis.Event{{}, {Combination: c}}}
	result := judge.Verdict(context.Background(), r, judge.Options{Quick: true})
	return &result.Evidence.Scope
}

func TestOnlyActionsThatOverlapAreASituation(t *testing.T) {
	first := scopeOfScript(map[string]time.Duration{"split": 0, "kill-node": time.Second, "pause": 5 * time.Second})
	require.Contains(t, ScopeLines(first, false), ScopeLine{"episodes", "1 script played; overlapped: crash+partition (1)"})

	all := first.Merge(scopeOfScript(map[string]time.Duration{"split": 0, "pause": 0})).Merge(first)
	require.Equal(t, []ScopeLine{{"episodes", "3 scripts played; overlapped: crash+partition (2), partition+pause (1)"}},
		CombinationLines(all.Combinations))
}

// Catches a cluster that gets no time to reconnect, or for a slow start, after a combination.
func TestTheRecoveryFromACombinationAllowsForItsEffects(t *testing.T) {
	faults, err := judge.JoinFaults([]nemesis.Event{
		{ID: 1, Fault: player.CombinationFault, Phase: nemesis.Install, Targets: []string{"n1"}},
		{ID: 1, Fault: player.CombinationFault, Phase: nemesis.Heal, Result: nemesis.ResultHealed,
			Crashes: 1, Links: []cluster.Link{{From: "n1", To: "n2"}}, Combination: &nemesis.Combination{
				Summary: &nemesis.ActionSummary{Killed: map[string]cluster.ProcessState{"n2": {State: "dead"}}}}}})
	require.NoError(t, err)
	require.Equal(t, []record.Link{{From: "n1", To: "n2"}}, faults[0].Cut)
	require.Equal(t, []string{"n2"}, faults[0].Restarted, "the kill may hit a peer of the target")
	require.True(t, faults[0].Unclear)
}
