package series

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
)

func TestACheckJudgesTheKeptRunsAgain(t *testing.T) {
	dir := t.TempDir()
	run, err := rundir.Create(filepath.Join(dir, "2", "runs"), rundir.Info{Name: "run"})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	for _, c := range []struct {
		complete  bool
		now, want record.Verdict
	}{
		{true, record.Violation, record.Violation}, {true, record.Pass, record.Pass},
		{false, record.Pass, record.Inconclusive},
	} {
		require.NoError(t, rundir.WriteJSON(filepath.Join(dir, FileReport), Report{Verdict: record.Unavailable,
			Complete: c.complete, Runs: []Run{{Seed: 1, Verdict: record.Pass}, {Seed: 2, Verdict: record.Unavailable}}}))
		r, err := Check(dir, func(string) (checker.Report, error) { return checker.Report{Verdict: c.now}, nil })
		require.NoError(t, err)
		require.Equal(t, c.want, r.Verdict)
	}
}
