package rundir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a check of a downloaded result that judges only the last cluster of a search, or an earlier test.
func TestTheLatestTestOfACopyWithoutLinks(t *testing.T) {
	root := t.TempDir()
	add := func(name, file, text string) string {
		dir := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644))
		return dir
	}
	requireLatest := func(want string) {
		t.Helper()
		dir, err := Latest(root)
		require.NoError(t, err)
		require.Equal(t, want, dir)
	}
	const info = `{"schema":1}`
	add("run/20260102T030405Z", FileInfo, info)
	requireLatest(add("run/20260102T030410Z", FileInfo, info))
	requireLatest(add("run/20260102T030405Z-2", FileClusters,
		`{"clusters":[{"run":"20260102T030405Z"},{"run":"20260102T030410Z"}]}`))
	requireLatest(add("soak/20260103T000000Z", FileWindows, ""))
	requireLatest(add("batch/20260104T000000Z", FileSeries, `{"started":"2026-01-04T00:00:00.5Z"}`))
	merged := add("batch/20260104T000000Z-2", FileSeries, `{"started":"2026-01-01T00:00:00Z"}`)
	requireLatest(merged)

	sweep := add("sweep/20260105T000000Z", FileSeries, `{"name":"sweep","environment":"sim"}`)
	requireLatest(merged)
	require.Equal(t, sweep, LaterSimulatedSweep(root))
	requireLatest(add("run/20260106T000000Z", FileInfo, info))
	require.Empty(t, LaterSimulatedSweep(root))
}
