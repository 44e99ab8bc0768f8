package batch

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/outcome"
)

// keepingCell returns a cell whose command prints a result, and leaves a run of 100 KB with that verdict.
func keepingCell(t *testing.T, result string, code int) Cell {
	program := filepath.Join(t.TempDir(), "coup")
	require.NoError(t, os.WriteFile(program, fmt.Appendf(nil, `#!/bin/sh
for word; do case $word in --results=*) runs=${word#*=}/runs; esac; done
mkdir -p "$runs/run/1" && ln -s run/1 "$runs/latest" && cd "$runs/run/1" || exit 255
echo timeline > report.html; head -c 100000 /dev/zero > history.jsonl
echo '{"timeline":{"end":3600000000000}}' > run.json
echo '{"schema":1,"stats":{"ok":9},"run":"'"$PWD"'",%s}' | tee verdict.json; exit %d`, result, code), 0o755))
	return Cell{Name: "run", Command: []string{"run"}, Program: program}
}

func runBatch(t *testing.T, results, name string, disk int64, cell Cell) (Report, string) {
	b := Batch{Budget: time.Hour, Disk: disk, Cells: []Cell{cell}, Results: results,
		Dir: filepath.Join(results, "runs", "batch", name), OnResult: func(Result) {}}
	require.NoError(t, os.MkdirAll(b.Dir, 0o755))
	r := b.Run(t.Context(), t.Context())
	require.NoError(t, r.Write(b.Dir))
	return r, b.Dir
}

func TestACheckAppliesTheRulesOfTheBatch(t *testing.T) {
	cell := keepingCell(t, `"verdict":"violation","distinct_failures":[{"signature":"listed","verdict":"violation"}]`, 1)
	cell.Entries = []checker.KnownFailure{{Signature: "listed", Link: "1"}}
	r, dir := runBatch(t, t.TempDir(), "1", 1e9, cell)
	require.Equal(t, record.Pass, r.Verdict)
	for _, release := range []string{"current", "earlier"} {
		for signature, want := range map[string]record.Verdict{"listed": record.Pass, "other": record.Violation} {
			checked, err := Check(dir, func(run string) (outcome.Outcome, error) {
				text, err := os.ReadFile(filepath.Join(run, "verdict.json"))
				require.NoError(t, err)
				return decodeOutcome("run", bytes.ReplaceAll(text, []byte("listed"), []byte(signature)))
			})
			require.NoError(t, err)
			require.Equal(t, want, checked.Verdict, release)
		}
		r.Cells[0].Execution = nil
		require.NoError(t, r.Write(dir))
	}
}

func TestABatchKeepsTheLatestPassWithinItsLimit(t *testing.T) {
	cell := keepingCell(t,
		`"verdict":"pass","checkers":[{"name":"linearizability","verdict":"pass","summary":"9 keys are linearizable."}]`, 0)
	results := t.TempDir()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	night := func(name string, disk int64) (run string) {
		r, dir := runBatch(t, results, name, disk, cell)
		require.Contains(t, read(filepath.Join(dir, "summary.md")), "9 keys are linearizable")
		require.LessOrEqual(t, sizeOf(filepath.Join(dir, "cells")), disk)
		return filepath.Join(r.Cells[0].resultsIn(dir), "runs", "run", "1")
	}
	first := night("1", 1e9)
	require.FileExists(t, filepath.Join(first, "history.jsonl"))
	second := night("2", 1000)
	require.NoFileExists(t, filepath.Join(first, "history.jsonl"))
	require.Equal(t, supersededPage, read(filepath.Join(first, "report.html")))
	night("3", 1)
	require.Equal(t, "timeline\n", read(filepath.Join(second, "report.html")))
}
