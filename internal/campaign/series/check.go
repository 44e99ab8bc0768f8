package series

import (
	"fmt"
	"path/filepath"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
)

// maxRuns bounds the memory that it takes to read a report.
const maxRuns = 1_000_000

// Check returns the report of the sweep in dir, after it has passed each run that was kept to check. The other runs
// keep their stored verdicts.
func Check(dir string, check func(dir string) (checker.Report, error)) (r Report, err error) {
	err = rundir.ReadBounded(filepath.Join(dir, FileReport), "runs", maxRuns, migrate.Sweep.Into(&r))
	if err != nil {
		return r, fmt.Errorf("%s: %w", FileReport, err)
	}
	for i := range r.Runs {
		run := &r.Runs[i]
		kept, err := rundir.Latest(filepath.Join(dir, filepath.FromSlash(run.In), fmt.Sprint(run.Seed), "runs"))
		if err != nil || run.Output != "" || run.Verdict == record.Harness { // no check explains how its process ended
			continue
		}
		checked, err := check(kept)
		if err != nil {
			return r, fmt.Errorf("seed %d: %w", run.Seed, err)
		}
		run.Dir = kept
		run.Verdict = checked.Verdict
		run.Reasons = checked.Reasons
		run.DistinctFailures = checked.DistinctFailures
	}
	r.Verdict = r.Outcome().Verdict
	return r, nil
}
