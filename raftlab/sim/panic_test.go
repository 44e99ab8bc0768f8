package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/bus"
	"coup/raftnode/store"
)

// Catches a run that crashes on a node's panic instead of reporting a verdict, and one that blames a node for a panic
// in the simulator.
func TestAPanicOfANodeIsAFailure(t *testing.T) {
	world := func() *World {
		w, err := New(Options{Seed: 1, Nodes: 3,
			plant: func(_ *node, s store.Store, _ bus.Bus) (store.Store, bus.Bus) { return s, nil }})
		require.NoError(t, err)
		t.Cleanup(w.Close)
		return w
	}
	const told = "node: panic in raftnode/replica.(*Replica).send: runtime error"
	w := world()
	require.False(t, w.Wait(time.Minute))
	require.ErrorContains(t, w.Err(), told)
	require.ErrorContains(t, world().Settle(), told)

	w = world()
	w.after(0, func() { panic("of the simulator") })
	require.PanicsWithValue(t, "of the simulator", func() { w.Wait(time.Minute) })
}
