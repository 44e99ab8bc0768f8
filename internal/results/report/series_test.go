package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/results/rundir"
)

// Catches text from a tested system that becomes markup, a command that is truncated where users copy it, and a finding
// without its verdict.
func TestPageOfManyRuns(t *testing.T) {
	const hostile = "k is <script>alert(1)</script> \u202eback \x1b[2J | `id`"
	long := "coup sweep --first 7 --faults " + strings.Repeat("split,", 500) + "stop"
	dir := t.TempDir()
	require.NoError(t, Series{
		Info:    rundir.Info{Name: "sweep", Started: time.Now(), Options: []byte(`{"faults":["split"]}`)},
		Verdict: record.Violation,
		Line:    hostile,
		Findings: []Finding{{Name: hostile, Verdict: record.Violation, Reasons: []string{hostile}, Minimized: hostile,
			Ways: []Way{{"To do it again", long}}}},
		Tables: []Table{{Name: hostile, Rows: [][]string{{"a", hostile}, {"1", hostile}}}},
	}.Write(dir))
	for _, name := range []string{fileReport, fileSummary} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		for _, raw := range []string{"\u202e", "\x1b"} {
			require.NotContains(t, string(page), raw, name)
		}
		require.Contains(t, string(page), long, name)
	}
	page, err := os.ReadFile(Page(dir))
	require.NoError(t, err)
	require.NotContains(t, string(page), "<script>")
	checked, err := rundir.LoadVerdict(dir)
	require.NoError(t, err)
	require.Equal(t, record.Violation, checked.Verdict)
	require.Len(t, checked.Reasons, 1)
	_, _, err = judge.Load(dir)
	require.ErrorContains(t, err, "name one of the runs")
}
