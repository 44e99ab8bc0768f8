package disk_test

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/disk"
)

func TestDamageAndCopiesKeepHoles(t *testing.T) {
	const size = 8<<20 + 100
	dir, copied := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "log"), []byte("start"), 0o644))
	require.NoError(t, os.Truncate(filepath.Join(dir, "log"), size))

	content, err := disk.Folder(dir).File(t.Context(), "log")
	require.NoError(t, err)
	require.Len(t, content, size)
	copy(content[4094:], "across two blocks")
	require.NoError(t, disk.Folder(dir).Overwrite(t.Context(), "log", content))
	require.NoError(t, disk.Copy(copied, dir))

	want := make([]byte, size)
	copy(want, "start")
	copy(want[4094:], "across two blocks")
	for _, path := range []string{filepath.Join(dir, "log"), filepath.Join(copied, "log")} {
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got), path)
		var stat syscall.Stat_t
		require.NoError(t, syscall.Stat(path, &stat))
		require.Less(t, stat.Blocks*512, int64(size/2), path)
	}
}
