package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

func TestAPassNamesTheStepThatStrengthensItMost(t *testing.T) {
	s := &checker.Scope{Keys: 1, Operations: []history.F{history.Write}, UntestedClasses: []string{"membership"},
		UnknownRoles: map[string][]string{"kill-leader": {"n1"}},
		Combinations: &record.Combinations{Conditions: []string{"lagging", "snapshotted"}}}
	step := func() string { return NextStep(checker.Report{Verdict: checker.Pass, Scope: s})[0].Text }
	require.Contains(t, step(), "`cas`")
	s.Operations = append(s.Operations, history.CAS)
	require.Contains(t, step(), "`role`")
	s.UnknownRoles = nil
	require.Contains(t, step(), "snapshot")
	s.Combinations.Reached = map[string]int{"lagging+snapshotted": 1}
	require.Contains(t, step(), "membership")
	s.UntestedClasses = nil
	require.Contains(t, step(), "--duration")
	require.Empty(t, NextStep(checker.Report{Verdict: checker.Violation, Scope: s}))
}
