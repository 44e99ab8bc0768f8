package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheCopyBeforeAStartSurvivesWhatTheStartDoes(t *testing.T) {
	data, kept := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "kept")
	require.NoError(t, os.MkdirAll(filepath.Join(data, "empty"), 0o700))
	id := filepath.Join(data, "id")
	require.NoError(t, os.WriteFile(id, []byte("damaged"), 0o600))
	dir := Folder(data)
	require.ErrorIs(t, dir.KeepStartCopy(kept), fs.ErrNotExist)

	dir.SaveForStart(t.Context())
	require.NoError(t, os.WriteFile(id, []byte("repaired"), 0o600))
	require.NoError(t, dir.KeepStartCopy(kept))
	content, err := os.ReadFile(filepath.Join(kept, "id"))
	require.NoError(t, err)
	require.Equal(t, "damaged", string(content))
	require.DirExists(t, filepath.Join(kept, "empty"))

	// Beyond the limit, the copy of an earlier start must not pass for this one.
	require.NoError(t, os.Truncate(id, maxStartCopy+1))
	dir.SaveForStart(t.Context())
	require.ErrorIs(t, dir.KeepStartCopy(filepath.Join(t.TempDir(), "kept")), fs.ErrNotExist)
}
