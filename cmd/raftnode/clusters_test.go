//go:build unix

package main

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
)

// foreign is the name under which tests register the node of another cluster.
const foreign = "foreign"

// replacedBy starts a single-node foreign cluster at the address of a dead node.
func (c *testCluster) replacedBy(t *testing.T, dead *node, id string) *node {
	n := c.register(t, foreign,
		newNode(t, id, dead.host, append([]string{"--peers", id + "=" + dead.host, "--bootstrap"}, quick...)...))
	n.start(t)
	eventually(t, func() bool {
		s, err := c.client.Status(t.Context(), foreign)
		return err == nil && s.Role == "leader"
	})
	return n
}

// The sole founder of a cluster loses its disk and restarts with its usual flags. It has no peer to query, so it
// bootstraps a second cluster. If the two clusters were not distinguished, it could vote for a member that lacks
// acknowledged entries. With --join it finds its original cluster and rejoins.
func TestSoleFounderWithAWipedDiskIsOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, quick...)
	c.leader(t, "")
	first, second, third := c.nodes["n1"], c.joining(t, 2, []int{1}), c.joining(t, 3, []int{1})
	c.done(t, "n1", "add", c.place(2), c.place(3), "--wait", "30s")
	c.handOver(t, "n1", "n2")
	third.kill()
	c.write(t, "n2", "k", "kept")
	first.kill()
	second.kill()

	require.NoError(t, os.RemoveAll(first.data))
	first.start(t)
	third.start(t)
	eventually(t, func() bool {
		one, err1 := c.client.Status(t.Context(), "n1")
		three, err3 := c.client.Status(t.Context(), "n3")
		return err1 == nil && err3 == nil && one.Cluster != 0 && three.Cluster != 0 &&
			one.Foreign["n3"] == three.Cluster && three.Foreign["n1"] == one.Cluster && len(three.Disagreements) > 0
	})
	second.start(t)
	leader := c.leader(t, "n1")
	require.Equal(t, "kept", c.read(t, leader, "k").Value)
	eventually(t, func() bool {
		out, _, _ := c.raftnode(t, leader, "members")
		return strings.Contains(out, "in another cluster")
	})

	first.kill()
	require.NoError(t, os.RemoveAll(first.data))
	first.arguments[slices.Index(first.arguments, "--bootstrap")] = "--join"
	first.start(t)
	c.awaitStanding(t, "n1", api.PhaseJoining, "n1 to be removed")
	c.done(t, leader, "remove", "n1")
	c.awaitStanding(t, "n1", api.PhaseOutside, "n1 to be added")
	c.done(t, leader, "add", c.place(1), "--wait", "30s")
	c.awaitStanding(t, "n1", api.PhaseMember, "")
}

// A member dies, and a node of another cluster takes over its address and possibly its name. The remaining members must
// ignore that node's claim that they are not members. Otherwise they would go silent, and the cluster would be lost
// permanently once both had queried it.
func TestMembersHeedNoOtherCluster(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"x1", "n3"} {
		t.Run(id, func(t *testing.T) {
			c := startCluster(t, 3, quick...)
			c.followed(t)
			c.nodes["n3"].kill()
			c.replacedBy(t, c.nodes["n3"], id)
			for _, silent := range []string{"n1", "n2"} {
				asks := map[string]string{"n1": "n2", "n2": "n1"}[silent]
				paused := c.nodes[silent].process.Process
				require.NoError(t, paused.Signal(syscall.SIGSTOP))
				c.awaitStanding(t, asks, api.PhaseMember, map[string]string{"x1": "expected node n3 at its address, but found x1",
					"n3": "n3 leads another cluster"}[id])
				require.NoError(t, paused.Signal(syscall.SIGCONT))
				leader := c.leader(t, foreign)
				c.write(t, leader, "k", silent)
			}
		})
	}
}

// A member loses its disk, and the only node that responds as a leader belongs to another cluster. That leader's claim
// that the node is not a member must not allow the node to start and vote again.
func TestWipedMemberBeginsByTheWordOfNoOtherCluster(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"x1", "n3"} {
		t.Run(id, func(t *testing.T) {
			c := startCluster(t, 3, quick...)
			c.followed(t)
			second, third := c.nodes["n2"], c.nodes["n3"]
			second.kill()
			third.kill()
			require.NoError(t, os.RemoveAll(second.data))
			other := c.replacedBy(t, third, id)
			second.start(t)
			c.awaitStanding(t, "n2", api.PhaseJoining, map[string]string{"x1": "expected node n3 at its address, but found x1",
				"n3": "n3 leads another cluster, not the one that n1 belongs to"}[id])
			other.kill()
			third.start(t)
			c.awaitStanding(t, "n2", api.PhaseJoining, "n2 to be removed")
		})
	}
}
