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
	if r.Verdict != checker.Pass || r.Scope == nil || r.Scope.Combinations == nil {
		return nil
	}
	return []ScopeLine{{"test more", strongestStep(r.Scope)}}
}

// strongestStep prefers the steps that let every fault find more to those that add faults.
func strongestStep(s *checker.Scope) string {
	registers := s.Keys > 0 || s.Consistency != nil
	switch {
	case registers && slices.Contains(s.Operations, history.Write) && !slices.Contains(s.Operations, history.CAS):
		return "Add `cas` to the client, to expose repeated writes."
	case len(s.UnknownRoles) > 0:
		return "Add `role` to the client, so that faults hit the leader."
	case lacksSnapshot(s.Combinations):
		return "No fault met a snapshot: take them more often, or run longer."
	case slices.Contains(s.UntestedClasses, nemesis.ClassMembership) && slices.Contains(s.Combinations.Conditions,
		string(nemesis.Lagging)): // which needs a replicated system
		return "Test membership changes: see docs/guides/membership.md."
	}
	return "Use a longer --duration, or a nightly batch."
}

func lacksSnapshot(c *record.Combinations) bool {
	for tuple, count := range c.Reached {
		if count > 0 && strings.Contains(tuple, string(nemesis.Snapshotted)) {
			return false
		}
	}
	return slices.Contains(c.Conditions, string(nemesis.Snapshotted))
}

// fullScope returns the scope of a verdict for a report, followed by the next step.
func fullScope(r checker.Report) []ScopeLine {
	return append(ScopeLines(r.Scope, false), NextStep(r)...)
}
