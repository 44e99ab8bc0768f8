package answers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

func TestAPassNamesTheStepThatStrengthensItMost(t *testing.T) {
	s := &record.Scope{Keys: 1, Operations: []history.F{history.Write}, UntestedClasses: []string{"membership"},
		UnknownRoles: map[string][]string{"kill-leader": {"n1"}},
		Injected:     []string{"isolate-leader"}, Snapshots: new(false)}
	require.Empty(t, NextStep(checker.Report{Verdict: record.Pass, Scope: s}), "the user has chosen the faults")
	record.AddNotes(s, record.NoteSchedule, "The adaptive schedule injected 9 faults.")
	step := func() string { return NextStep(checker.Report{Verdict: record.Pass, Scope: s}) }
	require.Contains(t, step(), "`cas`")
	s.Operations = append(s.Operations, history.CAS)
	require.Contains(t, step(), "`role`")
	s.UnknownRoles = nil
	require.Contains(t, step(), "snapshot")
	s = s.Merge(&record.Scope{Snapshots: new(true), UntestedClasses: s.UntestedClasses}).Merge(s)
	s.SkippedChecks = []string{checker.NameStates}
	require.Contains(t, step(), "`state_hash`")
	s.SkippedChecks = nil
	require.Contains(t, step(), "membership")
	s.Background = []string{"crashes"}
	require.Contains(t, step(), "--duration", "a simulator cannot test that")
	s.UntestedClasses = nil
	require.Contains(t, step(), "--duration")
	record.AddNotes(s, record.NoteAdvice, "Add `demote-member`.")
	require.Equal(t, "Add `demote-member`.", step())
	require.Empty(t, NextStep(checker.Report{Verdict: record.Violation, Scope: s}))
}
