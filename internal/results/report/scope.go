package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A ScopeLine is one statement about the scope of a verdict.
type ScopeLine struct{ Label, Text string }

// ScopeLines describes a scope for people. The brief form, for terminals, omits the reasons, counts many faults by
// class, and shows only the first few notes. It returns nil if s is nil.
func ScopeLines(s *record.Scope, brief bool) (lines []ScopeLine) {
	if s == nil {
		return nil
	}
	add := func(label string, items ...string) {
		if len(items) > 0 {
			lines = append(lines, ScopeLine{label, strings.Join(items, ", ")})
		}
	}
	injected := slices.Clone(s.Injected)
	for i, fault := range s.Injected {
		if nodes := s.UnknownRoles[fault]; nodes != nil {
			injected[i] = fmt.Sprintf("%s (hit %s; roles unknown)", fault, strings.Join(nodes, " "))
		}
	}
	if brief && len(injected) > mostNames {
		injected = []string{byClass(s.Injected)}
	}
	if n := len(injected); n > 0 && s.Injections > 0 {
		injected[n-1] += fmt.Sprintf(" (%s)", format.Of(s.Injections, "injection"))
	}
	add("injected", injected...)
	add("background", s.Background...)
	if len(s.Injected)+len(s.Background) == 0 && len(s.UntestedClasses) > 0 {
		if attempted := judge.AttemptedFaults(s); len(attempted) > 0 {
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
		name := f.Fault
		skipped, byReason[f.Reason] = append(skipped, name), append(byReason[f.Reason], name)
	}
	if brief {
		if len(skipped) > mostNames {
			skipped = []string{format.Of(len(skipped), "fault type") + ", such as " + skipped[0] + " (see the report)"}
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
	if !brief {
		add("statements", s.Forms...)
	} else if len(s.Forms) > 0 {
		add("statements", format.Of(len(s.Forms), "form")+" succeeded (see the report)")
	}
	if r := s.Refusals; r != nil {
		add("refused", fmt.Sprintf("%s without a fault, counting any that a follower referred to its leader; "+
			"most often (%s): %s", format.Of(r.Count, "request"), format.Of(r.Times, "time"),
			strings.Join(strings.Fields(r.MostFrequent), " ")))
	}
	add("checked", checkedOf(s)...)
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
	notes := record.Warnings(s)
	for _, note := range nemesis.Without(s.Notes, notes...) {
		kind := s.NoteKinds[note]
		if kind == record.NoteRegression || brief && (kind == record.NoteSchedule || kind == record.NoteDetail) {
			add(kind, note)
		} else {
			notes = append(notes, note)
		}
	}
	for i, note := range notes {
		if brief && i == briefNotes && len(notes) > briefNotes+1 {
			add("note", fmt.Sprintf("The report has %d more notes.", len(notes)-i))
			break
		}
		add("note", note)
	}
	return lines
}

// mostNames is the length up to which a brief list of faults has their names.
const mostNames = 4

// byClass counts fault types by their class, the largest first.
func byClass(names []string) string {
	counts := map[string]int{}
	for _, name := range names {
		if f, _ := catalogue.Find(name); f.Maintenance != "" {
			counts["maintenance"]++
		} else {
			counts[cmp.Or(f.Class, nemesis.ClassOther)]++
		}
	}
	classes := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
	for i, class := range classes {
		classes[i] = fmt.Sprint(counts[class], " ", class)
	}
	return format.Of(len(names), "fault type") + ": " + strings.Join(classes, ", ")
}

func workloadOf(s *record.Scope) (items []string) {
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

// Supporting splits the reasons of a report into those that support its verdict and the weaker ones, such as the
// coverage gaps of a run that found a violation.
func Supporting(r checker.Report) (supporting, weaker []record.Reason) {
	for _, reason := range r.Reasons {
		if reason.Verdict == r.Verdict {
			supporting = append(supporting, reason)
		} else {
			weaker = append(weaker, reason)
		}
	}
	return supporting, weaker
}
