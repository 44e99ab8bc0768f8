package shard

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/series"
	"coup/internal/judge/outcome"
	"coup/internal/results/failurerecord"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// Verdict returns the verdict of a round, given the verdict of the results that its shards have recorded. A missing
// shard prevents a pass.
func Verdict(all []Record, recorded record.Verdict) record.Verdict {
	return outcome.Combine(len(Missing(all)) == 0, outcome.Of("", recorded)).Verdict
}

// AllFaults reports whether a round must have covered all faults: they were all selected, and no shard is missing.
func AllFaults(all []Record) bool { return all[0].Everything && len(Missing(all)) == 0 }

// mergeCells merges the shards of a batch into a report for the absolute directory dir. Each missing shard becomes a
// cell that was not run.
func mergeCells(all []Record, dir string) batch.Report {
	var parts []batch.Report
	var results []string
	for _, r := range all {
		if r.Cells != nil {
			parts = append(parts, r.cellsFrom(dir))
		}
		if r.results != "" && !slices.Contains(results, r.results) {
			results = append(results, r.results)
		}
	}
	merged := batch.Merge(parts)
	merged.CrashPoints = batch.ReadCrashPoints(results...)
	for _, s := range Missing(all) {
		merged.Undone = append(merged.Undone, batch.Cell{Name: "shard " + s.String(), Command: all[0].Command})
	}
	merged.Verdict = merged.Outcome().Verdict
	return merged
}

// WriteCells merges the shards of a batch, and writes the report to a new directory in results.
func WriteCells(all []Record, results string) (merged batch.Report, dir string, unwritten error) {
	dir, err := rundir.CreateSeries(filepath.Join(results, "runs"), "batch", time.Now())
	merged = mergeCells(all, dir)
	merged.Summarize(results, dir)
	return merged, dir, errors.Join(err, merged.Write(dir))
}

// cellsFrom returns the shard's report with the directories of its cells relative to dir.
func (r Record) cellsFrom(dir string) batch.Report {
	moved := *r.Cells
	own, err := filepath.Abs(filepath.Join(r.results, filepath.FromSlash(r.Batch)))
	if err != nil || r.results == "" || r.Batch == "" {
		return moved
	}
	moved.Cells = slices.Clone(moved.Cells)
	for i, c := range moved.Cells {
		if c.Dir != "" {
			moved.Cells[i].Dir = report.Within(dir, filepath.Join(own, filepath.FromSlash(c.Dir)))
		}
	}
	return moved
}

// MergeSeries merges the shards of a sweep on real nodes. ok is false if no shard has such a result.
func MergeSeries(all []Record) (merged series.Report, ok bool) {
	var parts []series.Report
	for _, r := range all {
		if r.Series != nil {
			parts = append(parts, r.locatedSeries())
		}
	}
	return series.Merge(parts, len(Missing(all)) == 0), len(parts) > 0
}

// keptRun matches the directory of a run that a sweep has kept. The first group is relative to the results directory,
// and the second is the part of it that names the sweep.
var keptRun = regexp.MustCompile(`((runs/sweep/[^/]+)/\d+/runs/[^/]+/[^/]+)$`)

// locatedSeries returns the shard's report with the directories that its runs have here. They may come from another
// machine.
func (r Record) locatedSeries() series.Report {
	located := *r.Series
	results, err := filepath.Abs(r.results)
	if err != nil || r.results == "" {
		return located
	}
	located.Runs = slices.Clone(located.Runs)
	for i, run := range located.Runs {
		if match := keptRun.FindStringSubmatch(filepath.ToSlash(run.Dir)); match != nil {
			located.Runs[i].Dir = filepath.Join(results, match[1])
			located.Runs[i].In = filepath.Join(results, match[2])
		}
	}
	return located
}

// WriteSeries writes the report of a merged sweep on real nodes to a new directory in results.
func WriteSeries(all []Record, merged series.Report, results string) error {
	dir, err := rundir.CreateSeries(filepath.Join(results, "runs"), "sweep", time.Now())
	if err != nil {
		return err
	}
	for i, run := range merged.Runs {
		if run.In != "" {
			merged.Runs[i].In = report.Within(dir, run.In)
		}
	}
	options := map[string]any{}
	if merged.System != "" {
		options["system"] = merged.System
	}
	page := merged.Page(series.Info(merged.Environment, merged.First, time.Now(), options), dir)
	for _, s := range Missing(all) {
		page.Notes = append(page.Notes, "Shard "+s.String()+" is missing.")
	}
	return errors.Join(rundir.WriteJSON(filepath.Join(dir, series.FileReport), merged), page.Write(dir))
}

func (r Record) isBatch() bool { return slices.Index(r.Command, "batch") == 0 }

// MergeFailures adds what the shards have found to the record of failures of a results directory. It is idempotent.
func MergeFailures(all []Record, results string) error {
	round := slices.MinFunc(all, func(a, b Record) int { return a.Began.Compare(b.Began) }).Began
	var tests []*failurerecord.Test
	for _, r := range all {
		if r.Cells != nil {
			tests = append(tests, r.Cells.Tests()...)
		} else if r.Test != nil {
			tests = append(tests, r.Test)
		}
	}
	slices.SortStableFunc(tests, func(a, b *failurerecord.Test) int { return a.At.Compare(b.At) })
	var unread error
	err := failurerecord.Update(results, func(record *failurerecord.Record) {
		inDoubt := func(e *failurerecord.Entry) bool {
			return all[0].isBatch() && len(Missing(all)) > 0 || slices.ContainsFunc(all, func(r Record) bool {
				return r.Cells != nil && (r.Cells.LacksResult(e) || r.Cells.Shows(record, e))
			})
		}
		record.Reopen(round, inDoubt)
		for _, t := range tests {
			t.Round = round
			record.Observe(t)
			record.History(t.System).Latest = round // the shards began at different times
		}
		own, _ := os.Stat(results)
		for _, r := range all {
			if dir, err := os.Stat(r.results); err == nil && !os.SameFile(dir, own) {
				theirs, err := failurerecord.Load(r.results)
				unread = errors.Join(unread, err)
				record.Adopt(theirs, round)
			}
		}
		record.Reopen(round, inDoubt)
	})
	return errors.Join(err, unread)
}
