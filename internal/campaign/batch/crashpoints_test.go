package batch

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
)

// Catches coverage that is removed with the records of a passing cell, and a report that shows one machine's only.
func TestCrashPointCoverageOutlivesCellsAndIsCombined(t *testing.T) {
	const write, sync = "write log", "fsync log"
	cell := func(results, hit string) {
		dir := filepath.Join(results, "runs", "batch", "tonight", "cells", "1")
		Batch{Results: results}.shareCrashPoints(dir)
		coverage, err := crashpoint.OpenBuild(filepath.Join(dir, dirCrashPoints, "store.json"), "one")
		require.NoError(t, err)
		coverage.Saw(crashpoint.Load, map[string]int{write: 1, sync: 1})
		coverage.RecordHit(&crashpoint.Hit{Point: hit})
		require.NoError(t, coverage.Save())
		require.NoError(t, os.RemoveAll(dir))
	}
	a, b := t.TempDir(), t.TempDir()
	cell(a, write)
	cell(b, sync)
	require.Equal(t, []CrashPoints{{System: "store", Seen: 2, Hit: 1}}, ReadCrashPoints(a))
	require.Equal(t, []CrashPoints{{System: "store", Seen: 2, Hit: 2}}, ReadCrashPoints(a, b))
	cell(a, sync)
	require.Equal(t, []CrashPoints{{System: "store", Seen: 2, Hit: 2}}, ReadCrashPoints(a))

	require.NoError(t, os.WriteFile(filepath.Join(b, dirCrashPoints, "store.json"), []byte("{"), 0o644))
	require.Contains(t, crashPointRows(ReadCrashPoints(a, b))[1][1], "unknown")
}
