//go:build linux

package netns

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/powerfs"
)

// Catches a kill that keeps unsynced data or loses synced data, data loss that was not requested, and data loss that is
// not recorded.
func TestKillLosesUnsyncedDataInNamespaces(t *testing.T) {
	if err := powerfs.Possible(); err != nil {
		t.Skip(err)
	}
	const script = `data=$(echo "$*" | sed 's/.*--data \([^ ]*\).*/\1/')
echo x > "$data/synced"; sync "$data/synced"; echo x > "$data/not synced"; exec "$node" "$@"`
	for _, loses := range []bool{true, false} {
		t.Run(fmt.Sprint(loses), func(t *testing.T) {
			c := startScriptWith(t, script, cluster.Options{LoseUnsynced: loses})
			ask(t, c.Nodes()[0])
			require.NoError(t, c.On("n1", "cut", func(n *nodes.Node[*node]) error { return n.Host.Cut(t.Context(), nil) }))
			dead, err := c.Process(t.Context(), "n1")
			require.NoError(t, err)
			if require.Equal(t, loses, dead.Lost != nil); loses {
				require.NotZero(t, dead.Lost.Names)
			}
			files, err := c.Files(t.Context(), "n1")
			require.NoError(t, err)
			require.Contains(t, files, "synced")
			require.Equal(t, !loses, files["not synced"] != nil)
		})
	}
}

// Catches a kill that reports that the node was already dead, only because it exited before its state was inspected.
func TestKillOfANodeThatExitsImmediatelyInNamespaces(t *testing.T) {
	c := startScript(t, "exec sleep 1000")
	for range 50 {
		require.NoError(t, c.Kill(t.Context(), "n1"))
		require.NoError(t, c.Restart(t.Context(), "n1"))
	}
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.ErrorIs(t, c.Kill(t.Context(), "n1"), os.ErrProcessDone)
}
