package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
	"coup/systems/raftnode"
)

// Catches a soak that is inconclusive because it expects the exits of leaders that coup did not configure.
func TestLeadershipIsLimitedOnlyOnNodesThatCoupStarts(t *testing.T) {
	require.True(t, limitsLeadership(raftnode.System{}))
	require.False(t, limitsLeadership(systems.Attach(raftnode.System{}, cluster.Attachment{Pods: &cluster.Pods{}})))
}
