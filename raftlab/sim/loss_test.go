package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft/confchange"
)

// Catches an administrator who counts a removed voter, because the node in the highest term has missed the removal.
// The remaining voters would have no quorum without a node whose disk is lost, and correct nodes would fail L1.
func TestAStaleConfigurationDoesNotPermitTheLossOfTheQuorum(t *testing.T) {
	w, err := New(Options{Seed: 1, Nodes: 5})
	require.NoError(t, err)
	defer w.Close()
	require.True(t, w.pass(3*time.Second))
	leader := w.leader()
	require.NotNil(t, leader)
	others := w.others(w.voters, leader)

	removed := w.nodes[w.find(others[0])]
	w.stop(removed)
	w.requestChanges(leader.index, []confchange.Change{{Op: confchange.Remove, Node: removed.id}})
	require.True(t, w.pass(time.Second))
	require.Empty(t, w.members.asks)
	for _, n := range w.nodes {
		w.stop(n)
	}
	require.NoError(t, w.restart(removed))
	stale, _ := w.configured()
	require.Contains(t, stale.Voters, removed.id)

	w.nodes[w.find(others[1])].lost = true
	demotions := []confchange.Change{{Op: confchange.Demote, Node: others[2]}, {Op: confchange.Demote, Node: others[3]}}
	require.True(t, w.bears(stale, "", demotions[:1]), "two of three voters remain")
	require.False(t, w.bears(stale, "", demotions), "one of two voters remains")
}
