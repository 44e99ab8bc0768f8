package report

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/checker"
	"coup/internal/faultname"
	"coup/internal/format"
	"coup/nemesis"
)

// A ScopeLine is one statement about the scope of a verdict.
type ScopeLine struct{ Label, Text string }

// ScopeLines describes a scope for people. The brief form, for terminals, omits the reasons and shows only the
// first few skipped faults and notes. It returns nil for a verdict of an earlier release, which has none.
func ScopeLines(s *checker.Scope, brief bool) (lines []ScopeLine) {
	if s == nil {
		return nil
	}
	add := func(label string, items ...string) {
		if len(items) > 0 {
			lines = append(lines, ScopeLine{label, strings.Join(items, ", ")})
		}
	}
	injected := faultname.AllPrinted(s.Injected)
	for i, fault := range s.Injected {
		if nodes := s.UnknownRoles[fault]; nodes != nil {
			injected[i] = fmt.Sprintf("%s (hit %s; roles unknown)", fault, strings.Join(nodes, " "))
		}
	}
	if n := len(injected); n > 0 && s.Injections > 0 {
		injected[n-1] += fmt.Sprintf(" (%s)", format.Of(s.Injections, "injection"))
	}
	add("injected", injected...)
	add("background", s.Background...)
	if len(s.Injected)+len(s.Background) == 0 && len(s.UntestedClasses) > 0 {
		if attempted := faultname.AllPrinted(attemptedFaults(s)); len(attempted) > 0 {
			add("injected", "only attempts that did not complete or were not proven: "+strings.Join(attempted, ", "))
		} else {
			add("injected", "no faults")
		}
	}
	var skipped, reasons []string
	byReason := map[string][]string{}
	for _, f := range s.Skipped {
		if byReason[f.Reason] == nil {
			reasons = append(reasons, f.Reason)
		}
		name := faultname.Printed(f.Fault)
		skipped, byReason[f.Reason] = append(skipped, name), append(byReason[f.Reason], name)
	}
	if brief {
		const briefNames = 10
		if more := len(skipped) - briefNames; more > 1 {
			skipped = append(skipped[:briefNames], fmt.Sprintf("and %d more (see the report)", more))
		}
		add("skipped", skipped...)
	} else {
		for _, reason := range reasons {
			add("skipped", fmt.Sprintf("%s (%s)", strings.Join(byReason[reason], ", "), reason))
		}
	}
	if len(s.UntestedClasses) > 0 {
		add("not tested", strings.Join(s.UntestedClasses, ", ")+" faults")
	}
	add("workload", workloadOf(s)...)
	if s.Keys > 0 {
		add("checked", fmt.Sprintf("%s, %s with Porcupine", format.Of(s.Keys, "key"), format.Count(s.PorcupineKeys)))
	}
	lines = append(lines, consistencyLines(s.Consistency, brief)...)
	lines = append(lines, imageLines(s.CrashImages, brief)...)
	if !brief {
		lines = append(lines, CombinationLines(s.Combinations)...)
	}
	add("not checked", s.SkippedChecks...)
	var excused []string
	for _, rule := range slices.Sorted(maps.Keys(s.ExcuseCounts)) {
		excused = append(excused, format.Count(s.ExcuseCounts[rule])+" "+rule)
	}
	add("excused", excused...)
	const briefNotes = 3
	for i, note := range s.Notes {
		if brief && i == briefNotes && len(s.Notes) > briefNotes+1 {
			add("note", fmt.Sprintf("The report has %d more notes.", len(s.Notes)-i))
			break
		}
		add("note", note)
	}
	return lines
}

// attemptedFaults returns the fault types that were begun, but do not count as tested. One of them may still have
// caused a failure, which then kept it from completing.
func attemptedFaults(s *checker.Scope) (names []string) {
	for _, f := range s.Skipped {
		if strings.HasPrefix(f.Reason, "planned, but not proven active") {
			names = append(names, f.Fault)
		}
	}
	return names
}

// unreachedTypes matches the note in which the adaptive schedule sums up a cluster that left out some fault types.
var unreachedTypes = regexp.MustCompile(`^(The adaptive schedule .*)\. A longer run .* did not reach (\d+) types?\.$`)

// withAdded returns the scope of a run's first cluster together with what its additional clusters have tested.
func withAdded(first, added *checker.Scope) *checker.Scope {
	merged := first.Merge(added)
	if first == nil || added == nil {
		return merged
	}
	reached := len(nemesis.Without(added.Injected, slices.Concat(first.Injected, attemptedFaults(first))...))
	for i, note := range merged.Notes {
		if m := unreachedTypes.FindStringSubmatch(note); m != nil && reached > 0 {
			rest := "The additional clusters reached the other types."
			if n, _ := strconv.Atoi(m[2]); n > reached {
				rest = "A longer run will cover more: this one did not reach " + format.Of(n-reached, "type") + " in any cluster."
			}
			merged.Notes[i] = m[1] + " in the first cluster. " + rest
		}
	}
	return merged
}

func workloadOf(s *checker.Scope) (items []string) {
	for _, f := range s.Operations {
		items = append(items, f.String())
	}
	if s.MaxValueSize == 0 || len(items) == 0 {
		return items
	}
	sizes := format.Of(s.MaxValueSize, "byte")
	if s.MinValueSize < s.MaxValueSize {
		sizes = format.Count(s.MinValueSize) + " to " + sizes
	}
	items[len(items)-1] += "; values of " + sizes
	return items
}

// recordedScope returns what run.json and faults.jsonl contribute to the scope of a run's verdict.
func recordedScope(info Info, events []nemesis.Event) checker.Scope {
	s := info.Scope
	s.Notes, s.Injected = slices.Clone(s.Notes), slices.Clone(s.Injected)
	s.Combinations = reachedCombinations(s.Combinations, events)
	s.Notes = append(nemesis.Without(failedMaintenance(events), s.Notes...), s.Notes...)
	for _, e := range events {
		s.Note(e.Notes...)
		// The checkers never see the faults that hit a first start.
		if e.InFirstStart() && e.Result == nemesis.ResultInstalled && !slices.Contains(s.Injected, e.Fault) {
			s.Injected = append(s.Injected, e.Fault)
		}
		// A fault that succeeded has a reason only if one of its steps went wrong.
		if e.Reason != "" && (e.Result == nemesis.ResultInstalled || e.Result == nemesis.ResultHealed) {
			s.Note(fmt.Sprintf("%s had a problem (reported at %s): %s.", faultname.Printed(e.Fault), inSeconds(e.End),
				strings.TrimSuffix(e.Reason, ".")))
		}
	}
	if faults := reachedOnlyClients(events); len(faults) > 0 && len(info.Check.Members) > 1 {
		s.Note(strings.Join(faultname.AllPrinted(faults), ", ") +
			" reached only the connections of clients, and no link between nodes.")
	}
	return s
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

// Supporting splits the reasons of a report into those that support its verdict and the weaker ones, such as the
// coverage gaps of a run that found a violation.
func Supporting(r checker.Report) (supporting, weaker []checker.Reason) {
	for _, reason := range r.Reasons {
		if reason.Verdict == r.Verdict {
			supporting = append(supporting, reason)
		} else {
			weaker = append(weaker, reason)
		}
	}
	return supporting, weaker
}
