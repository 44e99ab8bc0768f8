package nats

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

// Catches a cluster that cannot create its stream.
func TestCheckRefusesClusterSizesThatCannotWork(t *testing.T) {
	for _, name := range []string{"nats", "nats@v2.10.22", Default} {
		s, err := New(name)
		require.NoError(t, err)
		check := func(nodes int) error { return s.Check(systems.Settings{Cluster: cluster.Options{Nodes: nodes}}) }
		require.NoError(t, check(1))
		require.NoError(t, check(5))
		require.ErrorContains(t, check(6), "at most 5 servers")
	}
}

// Catches a single server that waits for a leader until the run times out, and a cluster whose servers run alone.
func TestOnlyASingleServerRunsStandalone(t *testing.T) {
	s, err := New("nats")
	require.NoError(t, err)
	for nodes, clustered := range map[int]bool{1: false, 2: true} {
		l := cluster.Launch{Begins: cluster.Bootstrap, Nodes: nodes}
		p, err := s.Process(l)
		require.NoError(t, err)
		require.Equal(t, clustered, bytes.Contains(p.Files[file], []byte("cluster {")))
		require.NotContains(t, string(p.Files[file]), "%!")
		l.Begins = cluster.Join
		_, err = s.Process(l)
		require.Equal(t, clustered, err == nil)
	}
}
