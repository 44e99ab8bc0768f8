package batch

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestCellMayOverrunWhileTheBatchHasTime(t *testing.T) {
	p, slot := Profile{Budget: 2 * time.Hour}, time.Minute
	require.Equal(t, 4*time.Minute, p.limit(slot, time.Hour))
	require.Equal(t, 2*time.Minute, p.limit(slot, 2*time.Minute))
	require.Equal(t, 72*time.Second, p.limit(slot, slot))
}

func TestCellThatOverrunsNamesTheBudget(t *testing.T) {
	program := filepath.Join(t.TempDir(), "coup")
	script := fmt.Sprintf(`#!/bin/sh
finish() { echo '{"verdict":"inconclusive","reasons":[{"text":"Interrupted."}]}'; exit %d; }
trap finish INT TERM
for _ in $(seq 100); do sleep 0.2; done
`, record.Inconclusive.ExitCode())
	require.NoError(t, os.WriteFile(program, []byte(script), 0o755))
	r := Result{Command: []string{"run"}, Program: program}
	Batch{Dir: t.TempDir()}.do(t.Context(), t.Context(), time.Now(), &r, time.Second, 2*time.Second)
	require.Equal(t, record.Inconclusive, r.Verdict)
	require.Equal(t, []string{"The batch interrupted it after 2s. Use a larger --budget.", "Interrupted."}, r.Reasons)
}

func TestDiskLimitKeepsUnexpectedFailuresLongest(t *testing.T) {
	b := Batch{Disk: 100, Dir: t.TempDir()}
	for dir, size := range map[string]int{"new": 90, "known": 20} {
		require.NoError(t, os.Mkdir(filepath.Join(b.Dir, dir), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(b.Dir, dir, "log"), make([]byte, size), 0o644))
	}
	b.bound(Report{Cells: []Result{{Dir: "new", Verdict: record.Violation},
		{Dir: "known", Verdict: record.Violation, Expect: record.Violation}}})
	require.DirExists(t, filepath.Join(b.Dir, "new"))
	require.NoDirExists(t, filepath.Join(b.Dir, "known"))
}

// Catches a healthy system whose cell is interrupted, and a night that has no time left for minimizing.
func TestASlotHasRoomForTheFirstStartAndCrashImages(t *testing.T) {
	plain, searching := Cell{Command: []string{"run"}}, Cell{Command: []string{"run"}, CrashPoints: true}
	require.Equal(t, plain.duration(time.Hour), searching.duration(time.Hour)*5/4)
	require.Equal(t, plain.duration(time.Minute), searching.duration(time.Minute), "a short run has neither")
	searching.Lasts = 40 * time.Minute
	require.Equal(t, searching.Lasts, searching.duration(time.Hour))
}
