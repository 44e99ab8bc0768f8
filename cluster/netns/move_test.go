//go:build linux

package netns

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestANodeReturnsAtAnotherAddressInNamespaces(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 2})
	before, peer := c.Nodes()[0], c.Nodes()[1]
	ask(t, before)
	ask(t, peer)
	require.ErrorContains(t, c.Move(t.Context(), "n1"), "runs")
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.NoError(t, c.Move(t.Context(), "n1"))
	require.NoError(t, c.Restart(t.Context(), "n1"))

	moved := c.Nodes()[0]
	require.NotContains(t, []string{before.Address, peer.Address}, moved.Address)
	require.Equal(t, 2, ask(t, moved).Lives, "it must keep its data")
	require.True(t, reaches(t, peer, moved))
	require.False(t, reaches(t, peer, before))
	require.NoError(t, c.Cut(t.Context(), []cluster.Link{{From: "n2", To: "n1"}}))
	require.False(t, reaches(t, peer, moved), "faults must follow the node")
	require.Empty(t, c.Unexpected())
}
