package control

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/systems"
)

func TestOnlyAControlWithAResultCounts(t *testing.T) {
	for name, c := range map[string]struct {
		known   string
		verdict record.Verdict
		runs    int
		counts  bool
	}{
		"pass":  {"", record.Pass, 1, true},
		"error": {"", record.Harness, 1, false},
		"known": {"link", record.Pass, 0, false},
	} {
		s := runner.Setup{Options: runner.Defaults(), System: &systems.Server{}, Observer: runner.Silent{}}
		s.Options.Results, s.Options.Adaptive, s.Options.Faults = t.TempDir(), true, []string{"kill-all"}
		failed := runner.Conclusion{Dir: runOf(t, time.Minute), Report: checker.Report{DistinctFailures: []checker.Failure{
			{Signature: "lost write", At: 5 * time.Second, Known: c.known, Suspects: []checker.Suspect{{ID: 1}}}}}}
		runs := 0
		planned := Plan(t.Context(), s, failed, failed)
		require.NoError(t, planned.Run(t.Context(), func(s runner.Setup) (runner.Conclusion, error) {
			runs++
			require.NoError(t, s.Options.Validate(s.Faults))
			require.Empty(t, s.Options.Faults)
			require.Equal(t, 8*time.Second, s.Options.Duration)
			return runner.Conclusion{Dir: runOf(t, s.Options.Duration),
				Report: checker.Report{Verdict: c.verdict, Stats: stats.Stats{OK: 9}}}, nil
		}))
		require.Equal(t, c.runs, runs, name)
		require.Equal(t, c.counts, failed.Report.DistinctFailures[0].Controlled, name)
		stored, _ := filepath.Glob(filepath.Join(failed.Dir, rundir.FileControl))
		require.Equal(t, c.counts, len(stored) == 1, name)
	}
}

// runOf returns the directory of a run whose workload began after a second.
func runOf(t *testing.T, length time.Duration) string {
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "run", Options: []byte(`{}`),
		Timeline: record.Timeline{Load: time.Second, End: time.Second + length}})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	return run.Dir()
}

func TestAControlCountsOnlyIfItLastsUntilTheFailureIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		at, endsBy time.Duration
		counts     bool
	}{
		"it waits":             {27 * time.Second, time.Hour, true},
		"it ends early":        {27 * time.Second, 20 * time.Second, false},
		"too late to wait for": {10 * time.Minute, time.Hour, false},
	} {
		s := runner.Setup{Options: runner.Defaults(), System: &systems.Server{}, Observer: runner.Silent{}}
		s.Options.Results = t.TempDir()
		found := []checker.Failure{{Signature: "lost write", At: c.at, Suspects: []checker.Suspect{{ID: 1}}}}
		failed := runner.Conclusion{Dir: runOf(t, time.Hour), Report: checker.Report{DistinctFailures: found}}
		planned := Plan(t.Context(), s, failed)
		require.NoError(t, planned.Run(t.Context(), func(s runner.Setup) (runner.Conclusion, error) {
			return runner.Conclusion{Dir: runOf(t, min(s.Options.Duration, c.endsBy)),
				Report: checker.Report{Verdict: record.Pass, Stats: stats.Stats{OK: 9}}}, nil
		}))
		require.Equal(t, c.counts, found[0].Controlled, name)
	}
}
