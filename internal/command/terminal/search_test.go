package terminal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/search"
	"coup/internal/judge/failure"
	"coup/internal/run/runner"
)

func TestASearchWithEightFailuresFitsEightyLines(t *testing.T) {
	r, long := search.Result{KeepGoing: true, Workers: 1}, strings.Repeat("a long sentence ", 20)
	r.Dir, r.Report = t.TempDir(), checker.Report{Verdict: record.Violation, Checkers: []checker.Result{{}}}
	for i := range 40 {
		f := checker.Failure{Title: fmt.Sprint("bug ", i%8, " ", long), Signature: fmt.Sprint("crash: site ", i%8),
			Verdict: record.Violation, Specific: true, Controlled: true, Cause: failure.Kill,
			Proof:    slices.Repeat([]string{long}, 30),
			Suspects: []checker.Suspect{{Text: long}}}
		var c search.Cluster
		c.Number, c.Report.DistinctFailures = i+1, []checker.Failure{f}
		if r.Clusters = append(r.Clusters, c); i < 8 {
			r.Report.DistinctFailures = append(r.Report.DistinctFailures, f)
		}
	}
	var out strings.Builder
	terminal := &Terminal{Out: &out, Brief: true, Width: func() int { return 100 }}
	terminal.NextCluster(2, "kill-all")
	require.Empty(t, out.String())
	terminal.Search(r, runner.Options{}, false)
	require.LessOrEqual(t, strings.Count(out.String(), "\n"), 80, out.String())
	require.Contains(t, out.String(), "8. bug 7")
	require.Contains(t, out.String(), search.FileEntries)
	require.NotContains(t, out.String(), "signature =")
	require.NotContains(t, out.String(), "--workers 1")
}
