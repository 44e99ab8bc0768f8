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

// foreign is the name by which tests know the node of another cluster.
const foreign = "foreign"

// replacedBy has another cluster's only node take the address of one that is dead.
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

// Who founded a cluster alone loses its disk and is started as ever. It has nobody to ask and founds another one. Where
// the two were not told apart it gave its vote to a member that lacked what the others had acknowledged. With --join it
// finds its cluster, and returns.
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

// A member dies, and a node of another cluster has its address, and perhaps its name, too. The others took its word
// that they were no members, kept quiet, and were lost for good once both had asked it.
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

// A member loses its disk, and the only other one that answers as a leader is another cluster's. Its word that the node
// is no member let it begin, and vote again.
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
