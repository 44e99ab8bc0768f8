package series

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/results/rundir"
)

func TestACheckJudgesTheKeptRunsAgain(t *testing.T) {
	dir := t.TempDir()
	run, err := rundir.Create(filepath.Join(dir, "2", "runs"), rundir.Info{Name: "run"})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	for _, c := range []struct {
		complete  bool
		now, want checker.Verdict
	}{
		{true, checker.Violation, checker.Violation}, {true, checker.Pass, checker.Pass},
		{false, checker.Pass, checker.Inconclusive},
	} {
		require.NoError(t, rundir.WriteJSON(filepath.Join(dir, FileReport), Report{Verdict: checker.Unavailable,
			Complete: c.complete, Runs: []Run{{Seed: 1, Verdict: checker.Pass}, {Seed: 2, Verdict: checker.Unavailable}}}))
		r, err := Check(dir, func(string) (checker.Report, error) { return checker.Report{Verdict: c.now}, nil })
		require.NoError(t, err)
		require.Equal(t, c.want, r.Verdict)
	}
}
