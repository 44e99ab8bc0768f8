package docker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a copy of a disk that cannot be restored into a container with a read-only root.
func TestDiskRestoreInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 1})
	require.Equal(t, 1, ask(t, c.Nodes()[0]).Lives)
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.NoError(t, c.Copy(t.Context(), "n1"))
	before, err := c.Files(t.Context(), "n1")
	require.NoError(t, err)
	require.NotEmpty(t, before)
	sizes, err := c.Sizes(t.Context(), "n1")
	require.NoError(t, err)
	require.Len(t, sizes, len(before))
	for name, content := range before {
		require.Equal(t, int64(len(content)), sizes[name])
		its, err := c.File(t.Context(), "n1", name)
		require.NoError(t, err)
		require.Equal(t, content, its)
		require.NoError(t, c.Overwrite(t.Context(), "n1", name, []byte("damaged")))
	}
	require.NoError(t, c.PutBack(t.Context(), "n1"))
	after, err := c.Files(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, before, after)
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Equal(t, 2, ask(t, c.Nodes()[0]).Lives)
}
