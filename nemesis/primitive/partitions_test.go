package primitive

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
)

// Catches a bridge that does not see all nodes, a second bridge, and halves that see each other.
func TestABridgeAloneSeesBothHalves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 3)
		targets, cut := bridged(nodes, leader, rng)
		require.Len(t, targets, 1)
		require.NotEqual(t, leader, targets[0])
		require.Len(t, sees(nodes, cut, targets[0]), len(nodes))
		for _, id := range nemesis.Without(nodes, targets[0]) {
			seen := len(sees(nodes, cut, id))
			require.Contains(t, []int{1 + len(nodes)/2, 1 + (len(nodes)-1)/2}, seen, "half, and the bridge")
		}
		requireProper(t, nodes, cut)
	})
}

// Catches a random partition that cuts no links, or all of them.
func TestGrudgesLeaveSomeLinks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 3)
		targets, cut := atRandom(nodes, leader, rng)
		require.NotEmpty(t, targets)
		require.NotEmpty(t, cut)
		require.Less(t, len(cut), len(nodes)*(len(nodes)-1))
		requireProper(t, nodes, cut)
	})
}

// Catches a node without a majority, and two nodes with the same one.
func TestOnARingEachNodeSeesAMajorityOfItsOwn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 4)
		_, cut := ring(nodes, leader, rng)
		known := map[string]bool{}
		for _, id := range nodes {
			seen := sees(nodes, cut, id)
			require.Greater(t, 2*len(seen), len(nodes))
			require.Less(t, len(seen), len(nodes))
			require.False(t, known[fmt.Sprint(seen)], "%s sees the same as another: %v", id, seen)
			known[fmt.Sprint(seen)] = true
		}
		requireProper(t, nodes, cut)
	})
}

// drawCluster generates a cluster's nodes, its leader, and a random source for other choices.
func drawCluster(t *rapid.T, least int) (nodes []string, leader string, rng *rand.Rand) {
	for i := range rapid.IntRange(least, 11).Draw(t, "nodes") {
		nodes = append(nodes, fmt.Sprintf("n%d", i+1))
	}
	return nodes, rapid.SampledFrom(nodes).Draw(t, "leader"), rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
}

// sees returns the nodes that a node can reach in both directions, including itself.
func sees(nodes []string, cut []cluster.Link, id string) (seen []string) {
	for _, other := range nodes {
		there, back := cluster.Link{From: id, To: other}, cluster.Link{From: other, To: id}
		if !slices.Contains(cut, there) && !slices.Contains(cut, back) {
			seen = append(seen, other)
		}
	}
	return seen
}

// requireProper checks that each link exists and occurs once.
func requireProper(t require.TestingT, nodes []string, cut []cluster.Link) {
	known := map[cluster.Link]bool{}
	for _, l := range cut {
		require.False(t, known[l], l)
		known[l] = true
		require.Contains(t, nodes, l.From)
		require.Contains(t, nodes, l.To)
		require.NotEqual(t, l.From, l.To)
	}
}

// Catches a leader that is hit instead, and a follower that is not cut off completely.
func TestAFollowerIsIsolated(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 3)
		targets := nemesis.AFollower(&nemesis.Scene{Cluster: fakecluster.New(len(nodes)), Rand: rng, Leader: leader})
		cut := nemesis.IsolatingLinks(nodes, targets)
		require.NotEqual(t, []string{leader}, targets)
		require.Equal(t, targets, sees(nodes, cut, targets[0]))
		require.Len(t, cut, 2*(len(nodes)-1))
		requireProper(t, nodes, cut)
	})
}
