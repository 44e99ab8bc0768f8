package exits

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOversizedFileOfCursorsIsNotRead(t *testing.T) {
	const size = 512 << 20
	dir := t.TempDir()
	path := filepath.Join(dir, FileCursors)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	require.NoError(t, os.Truncate(path, size))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.Empty(t, OpenLogs(dir, Patterns{}).cursors)
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size))
}
