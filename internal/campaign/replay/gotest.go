package replay

import (
	"context"
	"path/filepath"

	"coup/checker"
	"coup/internal/campaign/exactreplay"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// ConclusionOfTest returns the verdict of a Go test's run, and its directory if it failed.
func ConclusionOfTest(ctx context.Context, done exactreplay.Outcome) (c runner.Conclusion, err error) {
	if done.Report == "" || !done.Failed() {
		return runner.Conclusion{Report: checker.Report{Verdict: done.Verdict, Reasons: done.Reasons}}, nil
	}
	c.Dir = filepath.Dir(done.Report)
	if c.Report, err = rundir.LoadVerdict(c.Dir); err == nil { // a stored test binary need not list them
		c.Report.DistinctFailures, err = Failures(ctx, c.Dir)
	}
	return c, err
}
