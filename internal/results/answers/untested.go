package answers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

// notTested lists the gaps of a test, the widest first.
func (t Test) notTested() string {
	s, gaps := t.Report.Scope, slices.Clone(t.Omitted)
	classes := s.UntestedClasses
	if t.Failure != nil { // a fault that exposes a bug often cannot be proven, and yet was no gap
		classes = nemesis.Without(classes, attemptedClasses(s, t.Failure.Failure)...)
	}
	onlyListed := s.MembershipChanges > 0 && slices.Contains(classes, nemesis.ClassMembership)
	if onlyListed {
		classes = nemesis.Without(classes, nemesis.ClassMembership)
	}
	partial := classesWithinOtherFaults(classes, disruptions(t.Report))
	if absent := nemesis.Without(classes, partial...); len(absent) > 0 {
		gaps = append(gaps, strings.Join(absent, ", ")+" faults")
	}
	if len(partial) > 0 {
		gaps = append(gaps, strings.Join(partial, ", ")+" faults on their own")
	}
	if onlyListed {
		gaps = append(gaps, "the effect of membership changes on the quorum")
	}
	var skipped []string
	for _, f := range s.Skipped {
		if t.Failure == nil || !f.Attempted {
			skipped = append(skipped, f.Fault)
		}
	}
	switch {
	case len(skipped) == 0:
	case len(skipped) <= mostNames:
		gaps = append(gaps, strings.Join(skipped, ", "))
	case episodes(s) == "": // a run that plays scripts does not try to get through the fault types
		gaps = append(gaps, fmt.Sprintf("%d of %d selected fault types", len(skipped), len(s.Skipped)+len(s.Injected)))
	case len(gaps) == 0:
		gaps = append(gaps, "some single faults, which the report lists")
	}
	if text := unseenSnapshot(s); text != "" && t.Report.Verdict == record.Pass {
		gaps = append(gaps, text)
	}
	return cmp.Or(strings.Join(gaps, "; "), "no class of faults, and none of the selected types")
}

// classesWithinOtherFaults returns the untested classes whose partitions or kills were parts of other faults.
func classesWithinOtherFaults(untested []string, d *record.Disruptions) (classes []string) {
	for _, class := range untested {
		if class == nemesis.ClassNetwork && d.Partitions > 0 || class == nemesis.ClassProcess && d.Kills > 0 {
			classes = append(classes, class)
		}
	}
	return classes
}

// attemptedClasses returns the classes of the faults that were begun without proof, or that a failure suspects.
func attemptedClasses(s *record.Scope, f checker.Failure) (classes []string) {
	names := judge.AttemptedFaults(s)
	for _, suspect := range f.Suspects {
		names = append(names, suspect.Fault)
	}
	for _, name := range names {
		fault, _ := catalogue.Find(name)
		classes = append(classes, fault.Class)
	}
	switch f.Kind {
	case record.AnomalyUnfinishedChange, record.AnomalyMembersDiffer, record.AnomalyMembership:
		classes = append(classes, nemesis.ClassMembership)
	}
	return classes
}

// unseenSnapshot says what is unknown about snapshots, which many bugs need. A simulator does not report them.
func unseenSnapshot(s *record.Scope) string {
	switch {
	case s.SnapshotInstalled || len(s.Background) > 0:
		return ""
	case s.Snapshots != nil && !*s.Snapshots:
		return "no snapshot was seen"
	case s.Leaders <= 1 && !slices.Contains(s.Injected, primitive.IsolateLeader.Name):
		return ""
	case s.LogBounds:
		return "no node was seen to catch up from a snapshot"
	}
	return "whether a node caught up from a snapshot is unknown"
}

// NextStep returns the one change that would strengthen the pass of a run most. It returns "" for any other verdict,
// and for a run without the default schedule, whose user has chosen what to test.
func NextStep(r checker.Report) string {
	s := r.Scope
	if r.Verdict != record.Pass || s == nil ||
		!slices.ContainsFunc(s.Notes, func(note string) bool { return s.NoteKinds[note] == record.NoteSchedule }) {
		return ""
	}
	// The steps that let every fault find more come before those that add faults.
	registers := s.Keys > 0 || s.Consistency != nil
	replicated := slices.Contains(s.Injected, primitive.IsolateLeader.Name)
	simulated := len(s.Background) > 0
	switch {
	case registers && slices.Contains(s.Operations, history.Write) && !slices.Contains(s.Operations, history.CAS):
		return "Add `cas` to the client, to expose repeated writes."
	case len(s.UnknownRoles) > 0:
		return "Add `role` to the client, so that faults hit the leader."
	case s.Snapshots != nil && !*s.Snapshots:
		return "Take snapshots more often, or run longer."
	case slices.Contains(s.SkippedChecks, checker.NameStates) && replicated:
		return "Add `applied` and `state_hash` to `role`, to compare replicas."
	case slices.Contains(s.UntestedClasses, nemesis.ClassMembership) && replicated && !simulated:
		return "Test membership changes: see docs/guides/membership.md."
	}
	for _, note := range s.Notes {
		if s.NoteKinds[note] == record.NoteAdvice {
			return note
		}
	}
	return "Use `coup run` with a longer --duration, or a nightly batch."
}
