package batch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/answers"
)

// Catches a night whose claims cover cells that checked nothing, or whose checks cannot be trusted.
func TestTheAnswersOfABatchAddUpItsCells(t *testing.T) {
	cell := func(v checker.Verdict, failover int64) Result {
		return Result{Verdict: v, Ops: 100, Scope: &checker.Scope{Keys: 2, PorcupineKeys: 2, LinearizableOps: 100,
			Injected: []string{"kill-leader"}, Injections: 1, UntestedClasses: []string{"clock"},
			Disruptions: &record.Disruptions{LeaderKills: 1, Failovers: map[int64]int{failover: 1}}}}
	}
	r := Report{Verdict: checker.Harness, Undone: make([]Cell, 1),
		Cells: []Result{cell(checker.Pass, 200), cell(checker.Pass, 700), cell(checker.Harness, 900),
			{Verdict: checker.Pass}}}
	require.Equal(t, []answers.Line{
		{Label: "history", Text: "linearizable: 200 operations on 4 keys in 2 of 5 cells, all checked by Porcupine"},
		{Label: "faults", Text: "2 leader kills, 0 partitions and 0 membership changes; 2 injections of kill-leader"},
		{Label: "failover", Text: "median 200ms, longest 700ms (2 measured)"},
		{Label: "not tested", Text: "1 cell that did not run; clock faults"},
	}, r.Answers().Lines)
}
