package report

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/judge"
	"coup/internal/results/rundir"
)

// Catches an unreadable run.json that is taken for a missing one.
func TestAnUnreadableRunFileIsNamed(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, rundir.FileInfo)
	require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileVerdict), []byte("{}"), 0o644))
	_, _, err := judge.Load(dir)
	require.ErrorContains(t, err, "is a series of runs")
	require.NoError(t, os.WriteFile(path, []byte("{\"name\": \"r\xfcn\"}"), 0o644))
	_, _, err = judge.Load(dir)
	require.ErrorContains(t, err, rundir.FileInfo)
	require.NoError(t, os.Truncate(path, 256<<20+1))
	_, _, err = judge.Load(dir)
	require.ErrorContains(t, err, rundir.FileInfo+" is larger than the limit of 256 MiB")
}
