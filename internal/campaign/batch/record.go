package batch

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/campaign/ledger"
	"coup/internal/campaign/series"
	"coup/internal/format"
	"coup/internal/present/overview"
	"coup/internal/present/report"
	"coup/internal/run/rundir"
)

// update changes the record of failures. A problem with the record is a warning, since it does not affect the tests.
func (b Batch) update(r *Report, change func(*ledger.Record)) {
	if b.Results == "" {
		return
	}
	if err := ledger.Update(b.Results, change); err != nil && !slices.Contains(r.Warnings, err.Error()) {
		r.Warnings = append(r.Warnings, err.Error())
	}
}

// allKnown returns the known failures of the cell's system and of its profile.
func (c Cell) allKnown() []checker.KnownFailure { return slices.Concat(c.SystemEntries, c.Entries) }

// newTest returns an empty result of a cell, or of a replay in its terms.
func (b Batch) newTest(c Cell, round time.Time) *ledger.Test {
	t := ledger.NewTest(c.Subject, round, b.Dir)
	t.Cell, t.Known = c.Command, c.Entries
	return t
}

// addTo adds the result of a command with these arguments and this results directory to a test.
func (t runSummary) addTo(test *ledger.Test, c Cell, arguments []string, results string) {
	checked := checker.Report{Verdict: t.Verdict, DistinctFailures: t.Distinct, Scope: t.Scope}
	switch {
	case arguments[0] == "sweep" && c.simulated():
		var seeds []ledger.Seed
		for _, f := range t.Failures {
			seeds = append(seeds, ledger.Seed{Verdict: f.Verdict, Check: f.Check, Text: f.Text,
				Command: oneSeed(arguments, f.Seed)})
		}
		test.AddSimulation(t.Verdict, seeds)
	case arguments[0] == "sweep":
		series.Report{Runs: t.runs(), Scope: t.Scope}.AddTo(test)
	case t.Windows != nil:
		dir, whole, _ := rundir.LatestVerdict(results) // without it, only the scope and the evidence are missing
		checked.Scope = whole.Scope
		test.AddRun(dir, checked)
	default:
		_ = json.Unmarshal(t.Faults, &checked.Faults) // another program may not report them
		test.AddRun(t.Run, checked)
	}
	if again := failed(c, arguments, t); len(again) > 0 && c.spec().Has("recipe") { // it cannot be replayed
		for i := range test.Sightings {
			test.Sightings[i].Command = again[0].Command
		}
	}
}

// Tests returns what the replays and cells of the batch add to the record of failures.
func (r Report) Tests() (all []*ledger.Test) {
	for _, replay := range r.Replays {
		all = append(all, replay.Test)
	}
	for _, c := range r.Cells {
		all = append(all, c.Test)
	}
	return slices.DeleteFunc(all, func(t *ledger.Test) bool { return t == nil })
}

// Summarize sets r.Overview from the record of a results directory, for a page in dir.
func (r *Report) Summarize(results, dir string) {
	record, err := ledger.Load(results)
	if err != nil || results == "" {
		return
	}
	systems := []ledger.System{{}} // imported entries have none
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
