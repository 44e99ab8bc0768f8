//go:build linux

package netns

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestCleanFindsAbandonedDirectories(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	alive, err := cluster.Self()
	require.NoError(t, err)
	dead := alive
	dead.Started++

	inUse, err := makeTempDir(alive)
	require.NoError(t, err)
	require.LessOrEqual(t, len(inUse), len(temp)+11)
	abandoned, err := makeTempDir(dead)
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(temp, "coup-unrelated"), 0o755))

	removed, err := Clean(t.Context(), false)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{abandoned}, removed)
}
