package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/actions"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// recordedScope returns what run.json and faults.jsonl contribute to the scope of a run's verdict.
func recordedScope(info rundir.Info, events []nemesis.Event) record.Scope {
	s := info.Scope
	s.Notes, s.Injected = slices.Clone(s.Notes), slices.Clone(s.Injected)
	s.Combinations = countEpisodes(s.Combinations, events)
	s.NoteKinds = maps.Clone(s.NoteKinds)
	record.Warn(&s, untestedMaintenance(events)...)
	for _, e := range events {
		s.Note(e.Notes...)
		// The checkers never see the faults that hit a first start.
		if e.FirstStart && e.Result == nemesis.ResultInstalled && !slices.Contains(s.Injected, e.Fault) {
			s.Injected = append(s.Injected, e.Fault)
		}
		// A fault that succeeded has a reason only if one of its steps went wrong.
		if e.Reason != "" && (e.Result == nemesis.ResultInstalled || e.Result == nemesis.ResultHealed) {
			s.Note(fmt.Sprintf("%s had a problem (reported at %s): %s.", e.Fault, inSeconds(e.End),
				strings.TrimSuffix(e.Reason, ".")))
		}
	}
	if faults := reachedOnlyClients(events); len(faults) > 0 && len(info.Check.Members) > 1 {
		s.Note(strings.Join(faults, ", ") +
			" reached only the connections of clients, and no link between nodes.")
	}
	return s
}

// noteParts keeps a scope from calling a fault skipped that was injected as a part of another. That does not count as
// a test of it, because no client had to work under it alone.
func noteParts(s *record.Scope, all []actions.Action) {
	if s == nil {
		return
	}
	var parts []string
	s.Skipped = slices.DeleteFunc(s.Skipped, func(f record.SkippedFault) bool {
		name := f.Fault
		isPart := func(a actions.Action) bool { return a.Within != "" && a.Proven && !a.Request && a.Name == name }
		if f.Attempted || !slices.ContainsFunc(all, isPart) {
			return false
		}
		parts = append(parts, name)
		return true
	})
	for _, a := range all {
		untested := len(a.Killed)+len(a.Paused) > 0 && slices.Contains(s.UntestedClasses, nemesis.ClassProcess) ||
			a.Severs && slices.Contains(s.UntestedClasses, nemesis.ClassNetwork)
		if a.Within != "" && a.Name != actions.QuorumTest && a.Proven && untested && !slices.Contains(parts, a.Name) {
			parts = append(parts, a.Name)
		}
	}
	if len(parts) > 0 {
		record.AddNotes(s, record.NoteDetail, "Injected as parts of other faults: "+strings.Join(parts, ", ")+".")
	}
}

// reachedOnlyClients returns the fault types that disturbed single connections, but none between two nodes.
func reachedOnlyClients(events []nemesis.Event) []string {
	var ofClients, ofNodes []string
	for _, e := range events {
		if e.Connections == nil || e.Combination != nil {
			continue
		}
		if clients, nodes := e.Connections.Reached(); nodes {
			ofNodes = append(ofNodes, e.Fault)
		} else if clients && !slices.Contains(ofClients, e.Fault) {
			ofClients = append(ofClients, e.Fault)
		}
	}
	return nemesis.Without(ofClients, ofNodes...)
}

// AttemptedFaults returns the fault types that were begun, but do not count as tested. One of them may still have
// caused a failure, which then kept it from completing.
func AttemptedFaults(s *record.Scope) (names []string) {
	for _, f := range s.Skipped {
		if f.Attempted {
			names = append(names, f.Fault)
		}
	}
	return names
}

// withAdded returns the scope of a run's first cluster together with what its additional clusters have tested.
func withAdded(first, added *record.Scope) *record.Scope {
	merged := first.Merge(added)
	if first == nil || added == nil {
		return merged
	}
	if len(nemesis.Without(added.Injected, first.Injected...)) > 0 {
		for i, note := range merged.Notes {
			if first.NoteKinds[note] == record.NoteSchedule {
				merged.Notes[i] = "First cluster: " + note
				merged.NoteKinds[merged.Notes[i]] = record.NoteSchedule
				delete(merged.NoteKinds, note)
			}
		}
	}
	return merged
}

// Supplemented returns a report with what other clusters have tested, and with the doubts that they raise.
func Supplemented(r checker.Report, added *record.Scope, doubts []record.Reason) checker.Report {
	r.Scope, r.Reasons = withAdded(r.Scope, added), append(slices.Clip(r.Reasons), doubts...)
	r.Verdict = record.Worst(r.Verdict, record.Decide(doubts))
	return r
}

func inSeconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }
