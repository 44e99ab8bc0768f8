package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems"
)

func TestCoverageIsKeyedByTheMeaningOfTheConfiguration(t *testing.T) {
	id := func(o Options) string {
		return systemBuild{id: "stored"}.configured(Setup{Options: o, System: &systems.Server{}}).id
	}
	require.Equal(t, "stored", id(Defaults()))
	require.Equal(t, "stored", id(Options{Seed: 7, Nodes: 9, Consistency: "linearizable"}))
	require.NotEqual(t, "stored", id(Options{NodeFlags: []string{"--no-sync"}}))
	require.Equal(t, id(Options{Consistency: "stale-reads=60s"}), id(Options{Consistency: "stale-reads=1m"}))
}
