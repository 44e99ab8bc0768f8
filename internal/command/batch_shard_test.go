//go:build unix

package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/campaign/batch"
	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
)

// Catches an evicted shard that counts as complete, repeats its finished cells or loses their failures, and a shard
// that takes over the results of another job.
func TestEvictedShardResumes(t *testing.T) {
	dir := t.TempDir()
	results, profile := filepath.Join(dir, "results"), filepath.Join(dir, "night.toml")
	// The first cell fails. The second asks the batch to stop, as the kubelet would, but only once.
	put(t, filepath.Join(dir, "coup"), `#!/bin/sh
cd "$(dirname "$0")"
[ "$1" = sweep ] || exit 1
echo "$2" >>started
case "$2" in
--first=1) echo '{"verdict":"violation"}'; exit 1;;
--first=2) [ -e evicted ] || { touch evicted; kill -TERM $PPID; exec sleep 60; };;
esac
echo '{"verdict":"pass"}'
`)
	require.NoError(t, os.Chmod(filepath.Join(dir, "coup"), 0o755))
	put(t, profile, fmt.Sprintf("budget = '1h'\n[[cells]]\ncommand = 'sweep'\nprogram = '%s/coup'\nfirst = [1, 2, 3, 4]\n", dir))
	run := func(part string) (code int, cells string) {
		put(t, filepath.Join(dir, "started"), "")
		code, _ = runCommandLine(t, "batch", "--profile", profile, "--results", results, "--shard", part, "--resume", "auto")
		started, err := os.ReadFile(filepath.Join(dir, "started"))
		require.NoError(t, err)
		return code, strings.Join(strings.Fields(strings.ReplaceAll(string(started), "--first=", "")), " ")
	}
	expect := func(part string, wantCode int, wantCells string) {
		t.Helper()
		code, cells := run(part)
		require.Equal(t, wantCells, cells)
		require.Equal(t, wantCode, code)
	}
	t.Setenv(shard.Round, "tonight")
	expect("1/2", 1, "1 2")
	expect("2/2", 0, "3 4")
	_, text := runCommandLine(t, "merge", results)
	require.Contains(t, text, "Shard 1/2 is missing")

	expect("1/2", 1, "2")
	expect("2/2", 0, "")
	code, text := runCommandLine(t, "merge", results)
	require.Equal(t, 1, code)
	require.Contains(t, text, "3 of 4 cells passed")
	require.Contains(t, text, "resumed 1 time")
	require.NotContains(t, text, "missing")
	merged := filepath.Join(results, "runs", "latest")
	r, err := batch.Load(merged)
	require.NoError(t, err)
	require.DirExists(t, merged+"/"+r.Cells[0].Dir, "the merged report leads to the records of the failure")

	t.Setenv(shard.Round, "tomorrow")
	expect("2/2", 0, "3 4")
	require.NoError(t, os.RemoveAll(filepath.Join(results, "runs")))
	expect("2/2", 0, "3 4")

	code, text = runCommandLine(t, "batch", "--profile", profile, "--results", results, "--resume", "auto")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, text, "add --shard")
}
