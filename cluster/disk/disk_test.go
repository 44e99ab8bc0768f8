package disk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a copy of a disk that lacks an empty directory or a file mode, so that the store cannot restart on it.
func TestACopyHasFoldersAndModes(t *testing.T) {
	folder := Folder(filepath.Join(t.TempDir(), "data"))
	empty := filepath.Join(string(folder), "empty")
	require.NoError(t, os.MkdirAll(empty, 0o700))
	require.Error(t, folder.PutBack(t.Context()), "nothing was copied")
	require.NoError(t, folder.Copy(t.Context()))
	require.NoError(t, folder.Wipe(t.Context()))
	require.NoError(t, os.WriteFile(filepath.Join(string(folder), "new"), nil, 0o600))
	require.NoError(t, folder.PutBack(t.Context()))
	info, err := os.Stat(empty)
	require.NoError(t, err)
	require.Equal(t, os.ModeDir|0o700, info.Mode())
	require.NoFileExists(t, filepath.Join(string(folder), "new"))
}
