package search

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/judge/failure"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// This file stores a search with one planned cluster as an ordinary run, so that replays and scripts need not know
// whether CPUs were idle.

// publishSingle makes the decisive cluster the conclusion, with the scope and the doubts of the others.
func (r *Result) publishSingle() {
	run := r.record()
	decisive := r.Clusters[max(0, slices.IndexFunc(r.Clusters,
		func(c Cluster) bool { return c.Number == run.Decisive() }))]
	if r.Conclusion = decisive.Conclusion; len(r.Clusters) == 1 || r.Dir == "" {
		return
	}
	r.Unwritten = errors.Join(r.Unwritten, rundir.WriteJSON(filepath.Join(r.Dir, FileClusters), r))
	var scope *record.Scope
	doubts := run.Beside(decisive.record())
	if !slices.ContainsFunc(r.Report.Reasons, failure.IsSymptom) {
		scope = r.addedScope(run)
	} else if len(doubts) == 0 {
		return
	}
	var err error
	r.Report, err = report.Supplement(r.Dir, r.Report, scope, doubts)
	r.Unwritten = errors.Join(r.Unwritten, err)
}

// retract makes the first cluster an ordinary run again if it has stood for the search until a confirmation failed.
func (r *Result) retract() (err error) {
	if first := r.Clusters[0]; first.Dir != "" && first.Dir != r.Dir &&
		os.Remove(filepath.Join(first.Dir, FileClusters)) == nil {
		_, err = report.Supplement(first.Dir, first.Report, nil, nil)
	}
	return err
}

// Dismissals returns sentences about the failures that coup has caused, and that do not keep the search from passing.
func (r Result) Dismissals() (all []string) {
	run := r.record()
	for _, c := range run.Clusters {
		if c.Role != clusters.Planned && run.Rule(c).Standing == clusters.Dismissed {
			all = append(all, run.Explain(c))
		}
	}
	return all
}

// addedScope returns what the other clusters add to the scope of the first.
func (r Result) addedScope(run clusters.Run) *record.Scope {
	first := cmp.Or(r.Report.Scope, new(record.Scope))
	added := &record.Scope{UntestedClasses: first.UntestedClasses, SkippedChecks: first.SkippedChecks}
	var passed, limits []string
	notes, known := r.Dismissals(), append(slices.Clone(first.Notes), runner.NoteAdditional)
	for _, c := range run.Clusters[1:] {
		if c.Report.Verdict != record.Pass || c.Report.Scope == nil || len(c.Report.Scope.Injected) == 0 {
			continue
		}
		own := *record.ScopeIn(c.Report.Scope, c.In)
		// Its faults join the scope, and so must the notes that limit them.
		for _, note := range nemesis.Without(own.Notes, known...) {
			text := fmt.Sprintf("Cluster %d: %s", c.Number, note)
			if c.Report.Scope.NoteKinds[note] == record.NoteWeakness {
				notes = append(notes, text)
			} else if kind := own.NoteKinds[note]; kind != record.NoteSchedule && kind != record.NoteDetail {
				limits, known = append(limits, text), append(known, note)
			}
		}
		own.Notes, own.Skipped = nil, nil
		added = added.Merge(&own)
		passed = append(passed, fmt.Sprintf("%s (%s)", filepath.Base(c.In), format.Of(c.Nodes, "node")))
	}
	if len(passed) > 0 {
		record.AddNotes(added, record.NoteDetail, fmt.Sprintf("The scope includes %s, which passed too: %s.",
			format.Of(len(passed), "more cluster"), strings.Join(passed, ", ")))
		if only := nemesis.Without(added.Injected, first.Injected...); len(only) > 0 {
			record.AddNotes(added, record.NoteSchedule,
				"The first cluster did not get "+strings.Join(only, ", ")+".")
		}
	}
	added.Note(append(notes, limits...)...)
	return added
}
