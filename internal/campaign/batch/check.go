package batch

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/outcome"
	"coup/internal/results/rundir"
)

// An Execution holds the facts about a cell's command that its own records lack, and that its verdict depends on.
type Execution struct {
	Arguments   []string `json:"arguments"`
	KeepGoing   bool     `json:"added_keep_going,omitempty"` // see Cell
	Interrupted bool     `json:"interrupted,omitempty"`
}

// Check returns the report of the batch in dir, after it has judged the cells again whose records were kept. The others
// keep their stored verdicts. check checks the test in a directory.
func Check(dir string, check func(dir string) (outcome.Outcome, error)) (Report, error) {
	r, err := Load(dir)
	if err != nil {
		return r, fmt.Errorf("%s: %w", FileReport, err)
	}
	if killed := r.Begun; killed != nil && killed.Verdict == "" {
		killed.Verdict = record.Inconclusive
		r.Cells = append(r.Cells, *killed) // it may have found a failure
	}
	for i := range r.Cells {
		c := &r.Cells[i]
		kept, err := rundir.Latest(filepath.Join(c.resultsIn(dir), "runs"))
		if err != nil || c.Dir == "" || len(c.Command) == 0 || !hasRecords(kept) || c.Command[0] == "sweep" && c.simulated() {
			continue
		}
		if err := c.checkAgain(kept, check); err != nil {
			return r, fmt.Errorf("cell %s: %w", c.Name, err)
		}
	}
	r.decideVerdict()
	return r, nil
}

// hasRecords reports whether the directory of a test has more than its pages; see keepOnlyPages.
func hasRecords(dir string) bool {
	files, _ := fs.Glob(os.DirFS(dir), "*.json*") // the pattern is well formed
	return len(files) > 0
}

func (r *Result) checkAgain(dir string, check func(dir string) (outcome.Outcome, error)) error {
	t, err := check(dir)
	if err != nil {
		return err
	}
	e := r.Execution
	if e == nil || slices.Index(e.Arguments, "check") == 0 { // the records do not explain its verdict; see takeUp
		r.combineWithStored(t.AllFailures())
		return nil
	}
	*r = Result{Cell: r.Cell, Took: r.Took, Ops: r.Ops, Dir: r.Dir, Run: failedRunOf(t), Minimized: r.Minimized,
		Test: r.Test, Checked: r.Checked, Scope: r.Scope, parts: t.Parts, Execution: e}
	r.KeepGoing = e.KeepGoing
	r.setOutcome(t)
	return nil
}

// combineWithStored combines the cell's stored verdict with those of some failures that it does not list.
func (r *Result) combineWithStored(failures []checker.Failure) {
	parts := []outcome.Outcome{outcome.Of("stored verdict", r.Verdict)}
	for _, f := range failures {
		if r.Expect == "" && !r.lists(f) {
			parts = append(parts, outcome.OfFailure(f))
			r.Reasons = append(r.Reasons, f.Title)
			r.Listed = nil
		}
	}
	r.Verdict = outcome.Combine(true, parts...).Verdict
}
