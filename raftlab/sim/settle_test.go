package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a client that keeps writing after Settle. A peer that fetches a snapshot slowly would then never catch up.
func TestNobodyWritesOnceTheWorldHasSettled(t *testing.T) {
	written := 0
	for seed := range uint64(20) {
		w, err := New(Options{Seed: seed, Nodes: 3, Trouble: []string{"operator"}})
		require.NoError(t, err)
		if w.operators.raft.MaxLeaderTicks > 0 {
			continue // each new leader writes an entry
		}
		require.True(t, w.pass(5*time.Second))
		require.NoError(t, w.Settle(), "seed %d", seed)
		last := func() uint64 { return w.nodes[0].replica.Core().LastIndex() }
		require.True(t, w.pass(2*10*sessionTTL*time.Millisecond)) // sessions expire, which also adds entries
		settled := last()
		require.True(t, w.pass(10*time.Second))
		require.Equal(t, settled, last(), "seed %d", seed)
		written += w.Reached().Transactions
	}
	require.Positive(t, written)
}

// Catches a client that keeps querying a node whose disk is lost, which makes a healthy cluster appear unavailable.
func TestClientsAreToldOfVotersThatAreLeft(t *testing.T) {
	w, err := New(Options{Seed: 1, Nodes: 3})
	require.NoError(t, err)
	defer w.Close()
	w.nodes[0].lost = true
	for asked := range 7 {
		require.NotZero(t, w.standIn(asked, w.voters))
	}
}
