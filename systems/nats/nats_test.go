package nats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

// A single server would wait for a leader until the run times out.
func TestCheckRefusesClusterSizesThatCannotWork(t *testing.T) {
	for _, name := range []string{"nats", "nats@v2.10.22", Default} {
		s, err := New(name)
		require.NoError(t, err)
		check := func(nodes int) error { return s.Check(systems.Settings{Cluster: cluster.Options{Nodes: nodes}}) }
		require.ErrorContains(t, check(1), "cannot elect a leader with one server: use 2 to 5 nodes")
		require.NoError(t, check(2))
		require.NoError(t, check(5))
		require.ErrorContains(t, check(6), "at most 5 servers")
	}
}
