package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/compat"
)

// Would catch a command or flag that scripts of earlier releases use and that is gone.
func TestCommandLinesOfEarlierReleases(t *testing.T) {
	root, _ := testApp().newRoot()
	require.Empty(t, compat.MissingFlags(root, compat.File("flags-coup.txt")))
	require.Equal(t, []string{"coup run --meteor string"}, compat.MissingFlags(root, "coup run --meteor string"))
}

// Would catch a run's folder that was recorded by an earlier release and can no longer be judged.
func TestRunsOfEarlierReleases(t *testing.T) {
	folder := t.TempDir()
	require.NoError(t, compat.Unpack("run.tar.gz", folder))
	require.Zero(t, execute([]string{"check", folder}))
}
