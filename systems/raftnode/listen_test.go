package raftnode

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches fault routes that are open on real machines, and a flag that an older raftnode would reject.
func TestNodesOnRealMachinesExposeOnlyTheirAddress(t *testing.T) {
	l := cluster.Launch{ID: "n1", Address: "192.0.2.1", Failpoints: true}
	private, err := System{}.Process(l)
	require.NoError(t, err)
	require.Equal(t, []string{"RAFTNODE_INSECURE=true", "RAFTNODE_UNSAFE_REMOTE_FAULTS=true"}, private.Environment)
	require.NotContains(t, private.Arguments, "--insecure")

	l.RealNetwork = true
	exposed, err := System{}.Process(l)
	require.NoError(t, err)
	require.Equal(t, []string{"RAFTNODE_INSECURE=true"}, exposed.Environment)
	require.Contains(t, strings.Join(exposed.Arguments, " "),
		"--listen-http 192.0.2.1:4100 --listen-bus 192.0.2.1:4200 --listen-gossip 192.0.2.1:4300")
}
