package nemesis

import (
	"context"
	"slices"

	"coup/cluster"
)

// currentLeader returns the self-reported leader with the highest term, or ErrNoLeader.
func currentLeader(ctx context.Context, view View) (string, error) {
	leaders := view.Leaders(ctx)
	if len(leaders) == 0 {
		return "", ErrNoLeader
	}
	return leaders[len(leaders)-1], nil
}

func aFollower(s *Scene) []string { return Shuffled(s.others(), s.Rand)[:1] }

// everyNode selects all nodes as the targets of a fault.
func everyNode(s *Scene) []string { return IDs(s.Cluster) }

// others returns all nodes except the leader.
func (s *Scene) others() []string { return Without(IDs(s.Cluster), s.Leader) }

// IDs returns the IDs of all nodes of c.
func IDs(c cluster.Cluster) (all []string) {
	for _, n := range c.Nodes() {
		all = append(all, n.ID)
	}
	return all
}

// Without returns a copy of nodes that omits those in drop.
func Without(nodes []string, drop ...string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(id string) bool { return slices.Contains(drop, id) })
}

// Shuffled returns a copy of nodes in random order.
func Shuffled(nodes []string, rng Rand) []string {
	all := slices.Clone(nodes)
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
