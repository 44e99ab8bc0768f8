package batch

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/judge/outcome"
	"coup/internal/results/failurerecord"
	"coup/internal/results/overview"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// update changes the record of failures. A problem with the record is a warning, since it does not affect the tests.
func (b Batch) update(r *Report, change func(*failurerecord.Record)) {
	if b.Results == "" {
		return
	}
	if err := failurerecord.Update(b.Results, change); err != nil && !slices.Contains(r.Warnings, err.Error()) {
		r.Warnings = append(r.Warnings, err.Error())
	}
}

// recognized returns some cells with the identities that their systems have in the record of failures.
func (b Batch) recognized(cells []Cell) []Cell {
	if b.Results == "" {
		return cells
	}
	record, _ := failurerecord.Load(b.Results) // update reports errors
	cells = slices.Clone(cells)
	for i, c := range cells {
		cells[i].Subject.System = record.Recognize(c.Subject)
	}
	return cells
}

// allKnown returns the known failures of the cell's system and of its profile.
func (c Cell) allKnown() []checker.KnownFailure { return slices.Concat(c.SystemEntries, c.Entries) }

// newTest returns an empty result of a cell, or of a replay in its terms.
func (b Batch) newTest(c Cell, round time.Time) *failurerecord.Test {
	t := failurerecord.NewTest(c.Subject, round, b.Dir)
	t.Cell, t.Known = c.Command, c.Entries
	return t
}

// addOutcome adds the outcome of a command with these arguments and this results directory to a test.
func (c Cell) addOutcome(test *failurerecord.Test, t outcome.Outcome, arguments []string, results string) {
	switch t.Kind {
	case outcome.Simulation:
		var seeds []failurerecord.Seed
		for _, f := range t.Parts {
			seeds = append(seeds, failurerecord.Seed{Verdict: f.Verdict, Check: f.Reasons[0].Checker, Text: f.Reasons[0].Text,
				Command: oneSeed(arguments, f.Seed)})
		}
		test.AddSimulation(t.Verdict, seeds)
	case outcome.Sweep:
		test.AddSweep(t)
	case outcome.Soak:
		dir, whole, _ := rundir.LatestVerdict(results) // without it, only the scope and the evidence are missing
		t.Scope = whole.Scope
		test.AddRun(dir, t.Report)
	default:
		test.AddRun(t.Dir, t.Report)
	}
	if again := failed(c, arguments, t); len(again) > 0 && c.spec().Has("recipe") { // it cannot be replayed
		for i := range test.Sightings {
			test.Sightings[i].Command = again[0].Command
		}
	}
}

// Tests returns what the replays and cells of the batch add to the record of failures.
func (r Report) Tests() (all []*failurerecord.Test) {
	for _, replay := range r.Replays {
		all = append(all, replay.Test)
	}
	for _, c := range r.Cells {
		all = append(all, c.Test)
	}
	return slices.DeleteFunc(all, func(t *failurerecord.Test) bool { return t == nil })
}

// Summarize sets r.Overview from the record of a results directory, for a page in dir.
func (r *Report) Summarize(results, dir string) {
	record, err := failurerecord.Load(results)
	if err != nil || results == "" {
		return
	}
	systems := []failurerecord.System{{}} // imported entries have none
	for _, c := range r.all() {
		systems = append(systems, c.Subject.System)
	}
	results, _ = filepath.Abs(results)
	r.Overview = overview.Of(record, overview.View{Round: r.Began, Systems: systems, Root: report.Within(dir, results)})
}

// all returns the cells that ran, and then the others.
func (r Report) all() (cells []Cell) {
	for _, c := range r.Cells {
		cells = append(cells, c.Cell)
	}
	return append(cells, r.Undone...)
}

// Systems returns the names of the systems that cells test, for a heading.
func Systems(cells []Cell) string {
	var names []string
	for _, c := range cells {
		if c.Tested != "" && !slices.Contains(names, c.Tested) {
			names = append(names, c.Tested)
		}
	}
	if len(names) > 3 {
		return format.Of(len(names), "system")
	}
	return strings.Join(names, ", ")
}
