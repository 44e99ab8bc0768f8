package shard

import (
	"coup/checker"
	"coup/internal/batch"
	"coup/internal/series"
)

// Verdict returns the verdict of a round, given the verdict of the results that its shards have recorded. A missing
// shard prevents a pass.
func Verdict(all []Record, recorded checker.Verdict) checker.Verdict {
	if len(Missing(all)) > 0 {
		return checker.Worst(recorded, checker.Inconclusive)
	}
	return recorded
}

// AllFaults reports whether a round must have covered all faults: they were all selected, and no shard is missing.
func AllFaults(all []Record) bool { return all[0].Everything && len(Missing(all)) == 0 }

// MergeCells merges the shards of a batch. Each missing shard becomes a cell that was not run.
func MergeCells(all []Record) batch.Report {
	var parts []batch.Report
	for _, r := range all {
		if r.Cells != nil {
			parts = append(parts, *r.Cells)
		}
	}
	merged := batch.Merge(parts)
	for _, s := range Missing(all) {
		merged.Undone = append(merged.Undone, batch.Cell{Name: "shard " + s.String(), Command: all[0].Command})
	}
	merged.Verdict = Verdict(all, merged.Verdict)
	return merged
}

// MergeSeries merges the shards of a sweep on real nodes. ok is false if no shard has such a result.
func MergeSeries(all []Record) (merged series.Report, ok bool) {
	var parts []series.Report
	for _, r := range all {
		if r.Series != nil {
			parts = append(parts, *r.Series)
		}
	}
	merged = series.Merge(parts)
	merged.Verdict = Verdict(all, merged.Verdict)
	return merged, len(parts) > 0
}
