package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a copy of a disk that lacks an empty directory or a file mode, so that the store cannot restart on it.
func TestACopyKeepsDirectoriesAndModes(t *testing.T) {
	dir := Folder(filepath.Join(t.TempDir(), "data"))
	empty := filepath.Join(string(dir), "empty")
	require.NoError(t, os.MkdirAll(empty, 0o700))
	require.Error(t, dir.PutBack(t.Context()), "nothing was copied")
	require.NoError(t, dir.Copy(t.Context()))
	require.NoError(t, dir.Wipe(t.Context()))
	require.NoError(t, os.WriteFile(filepath.Join(string(dir), "new"), nil, 0o600))
	require.NoError(t, dir.PutBack(t.Context()))
	info, err := os.Stat(empty)
	require.NoError(t, err)
	require.Equal(t, os.ModeDir|0o700, info.Mode())
	require.NoFileExists(t, filepath.Join(string(dir), "new"))
}

// Catches kept data on which the node fails for another reason, or that leads to files outside the run.
func TestKeptDataHasItsModesAndLinks(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	require.NoError(t, errors.Join(os.Mkdir(from+"/empty", 0o700), os.WriteFile(from+"/key", nil, 0o600),
		os.Symlink(from+"/key", from+"/current"), os.Symlink(t.TempDir(), from+"/outside")))
	require.NoError(t, errors.Join(Copy(to, from), Copy(to, from), os.RemoveAll(from)))
	for name, want := range map[string]os.FileMode{"empty": os.ModeDir | 0o700, "current": 0o600} {
		info, err := os.Stat(filepath.Join(to, name))
		require.NoError(t, err)
		require.Equal(t, want, info.Mode())
	}
	require.NoFileExists(t, to+"/outside")
}
