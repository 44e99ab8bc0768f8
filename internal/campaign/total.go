package campaign

import (
	"slices"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/judge/outcome"
)

// A Total merges the reports of the parts of a test, such as the clusters of a search or the windows of a soak. Which
// reasons and failures count is for the test to decide. The zero value is an empty total.
type Total struct {
	sum checker.Report
}

// Add adds the operation counts and the scope of a part.
func (t *Total) Add(part checker.Report) {
	t.sum.Stats.Invoked += part.Stats.Invoked
	t.sum.Stats.OK += part.Stats.OK
	t.sum.Scope = t.sum.Scope.Merge(part.Scope)
}

// AddFault adds the counts of one fault type.
func (t *Total) AddFault(f checker.FaultCount) {
	i := slices.IndexFunc(t.sum.Faults, func(sum checker.FaultCount) bool { return sum.Fault == f.Fault })
	if i < 0 {
		t.sum.Faults = append(t.sum.Faults, f)
		return
	}
	sum := &t.sum.Faults[i]
	sum.Planned, sum.Installed, sum.Skipped = sum.Planned+f.Planned, sum.Installed+f.Installed, sum.Skipped+f.Skipped
	sum.Indeterminate, sum.Missed = sum.Indeterminate+f.Indeterminate, sum.Missed+f.Missed
	sum.Healed, sum.NotHealed = sum.Healed+f.Healed, sum.NotHealed+f.NotHealed
	sum.Reasons = slices.Concat(sum.Reasons, f.Reasons)
	sum.Verdict = outcome.Combine(true, outcome.Of("", sum.Verdict), outcome.Of("", f.Verdict)).Verdict
}

// AddDetails adds the checkers, faults and coverage of a named part. Each checker is represented by the part
// in which it did worst.
func (t *Total) AddDetails(name string, part checker.Report) {
	all := &t.sum
	for _, result := range part.Checkers {
		result.Summary = name + ": " + result.Summary
		i := slices.IndexFunc(all.Checkers, func(r checker.Result) bool { return r.Name == result.Name })
		if i < 0 {
			all.Checkers = append(all.Checkers, result)
		} else if all.Checkers[i].Skipped || record.Compare(result.Verdict, all.Checkers[i].Verdict) < 0 {
			all.Checkers[i] = result
		}
	}
	for _, f := range part.Faults {
		t.AddFault(f)
	}
	coverage := &all.Coverage
	for _, row := range part.Coverage.Rows {
		i := slices.IndexFunc(coverage.Rows, func(sum progress.CoverageRow) bool { return sum.Fault == row.Fault })
		if i < 0 {
			i = len(coverage.Rows)
			coverage.Rows = append(coverage.Rows, progress.CoverageRow{Fault: row.Fault, KeepsQuorum: row.KeepsQuorum})
		}
		coverage.Rows[i].Add(row)
	}
	coverage.Calm.Add(part.Coverage.Calm)
	coverage.Holes = append(coverage.Holes, part.Coverage.Holes...)
}

// Report returns the merged report, which has neither a verdict nor reasons.
func (t *Total) Report() checker.Report {
	r := t.sum
	r.Faults, r.Checkers = append([]checker.FaultCount{}, r.Faults...), slices.Clone(r.Checkers)
	return r
}
