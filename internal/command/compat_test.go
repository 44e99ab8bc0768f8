package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/compat"
)

// Catches the removal of a command or flag that scripts for earlier releases use.
func TestCommandLinesOfEarlierReleases(t *testing.T) {
	root, _ := testApp().newRoot()
	require.Empty(t, compat.MissingFlags(root, compat.File("flags-coup.txt")))
	require.Equal(t, []string{"coup run --meteor string"}, compat.MissingFlags(root, "coup run --meteor string"))
}

// Catches a run directory from an earlier release that can no longer be checked.
func TestRunsOfEarlierReleases(t *testing.T) {
	for _, archive := range []string{"run.tar.gz", "run-b038794.tar.gz", "run-68a2bfc.tar.gz", "run-eaa66fc.tar.gz"} {
		directory := t.TempDir()
		require.NoError(t, compat.Unpack(archive, directory))
		require.Zero(t, execute([]string{"check", directory}), archive)
	}
}
