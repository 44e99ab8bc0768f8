package atomicfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestAFailedWriteLeavesOnlyTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	require.NoError(t, Copy(path, 0o644, strings.NewReader("old")))
	broken := io.MultiReader(strings.NewReader("new"), iotest.ErrReader(io.ErrClosedPipe))
	require.ErrorIs(t, Copy(path, 0o644, broken), io.ErrClosedPipe)

	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "old", string(content))
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 1)
}
