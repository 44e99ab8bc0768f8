package report

import (
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
)

// NextStep returns the line with the one change that would strengthen a pass most. It returns nil for any other
// verdict, and for a run without the default schedule, whose user has chosen what to test.
func NextStep(r checker.Report) []ScopeLine {
	if r.Verdict != checker.Pass || r.Scope == nil || !isAdaptive(r.Scope) {
		return nil
	}
	return []ScopeLine{{"test more", strongestStep(r.Scope)}}
}

// Advice returns the lines that follow the scope of a pass: the important events that never occurred, and the NextStep.
func Advice(r checker.Report) []ScopeLine {
	next := NextStep(r)
	if next == nil {
		return nil
	}
	s := r.Scope
	replicated := s.Leaders > 1 || slices.Contains(s.Injected, nemesis.IsolateLeader.Name)
	var unseen []string
	if s.Snapshots != nil && !*s.Snapshots && !s.SnapshotInstalled {
		unseen = append(unseen, "a snapshot")
	} else if replicated && !s.SnapshotInstalled {
		unseen = append(unseen, "a log line about an installed snapshot")
	}
	if replicated && s.MembershipChanges == 0 {
		unseen = append(unseen, "a change of a member's role")
	}
	if len(unseen) == 0 {
		return next
	}
	return append([]ScopeLine{{"not seen", strings.Join(unseen, "; ")}}, next...)
}

// strongestStep prefers the steps that let every fault find more to those that add faults.
func strongestStep(s *checker.Scope) string {
	registers := s.Keys > 0 || s.Consistency != nil
	replicated := slices.Contains(s.Injected, nemesis.IsolateLeader.Name)
	switch {
	case registers && slices.Contains(s.Operations, history.Write) && !slices.Contains(s.Operations, history.CAS):
		return "Add `cas` to the client, to expose repeated writes."
	case len(s.UnknownRoles) > 0:
		return "Add `role` to the client, so that faults hit the leader."
	case s.Snapshots != nil && !*s.Snapshots:
		return "No snapshot was seen: take them more often, or run longer."
	case slices.Contains(s.SkippedChecks, checker.NameStates) && replicated:
		return "Add `applied` and `state_hash` to `role`, to compare replicas."
	case slices.Contains(s.UntestedClasses, nemesis.ClassMembership) && replicated:
		return "Test membership changes: see docs/guides/membership.md."
	}
	return "Use `coup run` with a longer --duration, or a nightly batch."
}

// isAdaptive reports whether a scope has the summary of an adaptive schedule.
func isAdaptive(s *checker.Scope) bool {
	return slices.ContainsFunc(s.Notes, func(note string) bool { return s.NoteKinds[note] == record.NoteSchedule })
}

// fullScope returns the scope of a verdict for a report, followed by the next step.
func fullScope(r checker.Report) []ScopeLine {
	return append(ScopeLines(r.Scope, false), Advice(r)...)
}
