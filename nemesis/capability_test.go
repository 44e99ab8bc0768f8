package nemesis_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/docker"
	"coup/nemesis"
	"coup/systems/raftnode"
)

type composeProject struct{ raftnode.System }

func (composeProject) Traits() cluster.Traits {
	return cluster.Traits{Containers: true, Attached: &cluster.Attachment{Compose: "compose.yaml"}}
}

// Catches the advice to use real nodes, given to a user whose containers are real.
func TestAFaultThatAttachedNodesLackNamesTheirRemedy(t *testing.T) {
	containers := docker.Environment{}.DryRun(t.Context(), 3, composeProject{})
	require.ErrorContains(t, nemesis.ToStop(containers), "use nodes that coup starts itself")
}
