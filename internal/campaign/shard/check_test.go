package shard

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/series"
	"coup/internal/results/rundir"
)

// Catches a check of merged shards that only repeats their stored verdicts, or forgets a missing shard.
func TestACheckOfMergedShardsReadsTheirRuns(t *testing.T) {
	downloaded, results := t.TempDir(), t.TempDir()
	run, err := rundir.Create(filepath.Join(downloaded, "runs", "sweep", "night", "7", "runs"), rundir.Info{Name: "run"})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	elsewhere := "/ci/results/runs/sweep/night/7/runs/run/" + filepath.Base(run.Dir())
	for shards, want := range map[int]record.Verdict{1: record.Pass, 2: record.Inconclusive} {
		all := []Record{{Shard: Shard{1, shards}, Ended: true, results: downloaded,
			Series: &series.Report{Runs: []series.Run{{Seed: 7, Verdict: record.Violation, Dir: elsewhere}}}}}
		merged, _ := MergeSeries(all)
		require.Equal(t, record.Violation, merged.Verdict)
		require.NoError(t, WriteSeries(all, merged, results))
		dir, err := rundir.Latest(filepath.Join(results, "runs"))
		require.NoError(t, err)
		checked, err := series.Check(dir, func(kept string) (checker.Report, error) {
			require.FileExists(t, filepath.Join(kept, rundir.FileInfo))
			return checker.Report{Verdict: record.Pass}, nil
		})
		require.NoError(t, err)
		require.Equal(t, want, checked.Verdict)
	}
}
