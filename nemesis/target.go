package nemesis

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"coup/cluster"
)

// CurrentLeader returns the self-reported leader with the highest term, or ErrNoLeader.
func CurrentLeader(ctx context.Context, view View) (string, error) {
	leaders := view.Leaders(ctx)
	if len(leaders) == 0 {
		return "", ErrNoLeader
	}
	return leaders[len(leaders)-1], nil
}

// AFollower selects a random follower as the target of a fault.
func AFollower(s *Scene) []string { return Shuffled(s.Others(), s.Rand)[:1] }

// EveryNode selects all nodes as the targets of a fault.
func EveryNode(s *Scene) []string { return IDs(s.Cluster) }

// Others returns all nodes except the leader.
func (s *Scene) Others() []string { return Without(IDs(s.Cluster), s.Leader) }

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

// TheLeader selects the leader as the target of a fault.
func TheLeader(s *Scene) []string { return []string{s.Leader} }

// ParseNodeList parses a node list such as n1+n4. It returns nil if value is not such a list.
func ParseNodeList(value string) []string {
	if !nodeNames.MatchString(value) {
		return nil
	}
	nodes := strings.Split(value, "+")
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

var nodeNames = regexp.MustCompile(`^n[1-9][0-9]*(\+n[1-9][0-9]*)*$`)

// HasAll returns an error if any of the nodes is not in the cluster.
func HasAll(c cluster.Cluster, nodes []string) error {
	if missing := Without(nodes, IDs(c)...); len(missing) > 0 {
		return fmt.Errorf("there is no %s: the nodes are %s", missing[0], strings.Join(IDs(c), ", "))
	}
	return nil
}

// Victim picks and claims a node from eligible that no other fault is using. A follow-up prefers the previous
// targets. Otherwise it prefers the leader half of the time.
func (s *Scene) Victim(eligible []string, kinds ...ResourceKind) (node string, err error) {
	candidates := []string{s.Leader}
	if s.Rand.IntN(2) > 0 {
		candidates = append(Shuffled(s.Others(), s.Rand), s.Leader)
	} else {
		candidates = append(candidates, s.Others()...)
	}
	others := Without(s.Preferred(candidates), s.PreviousTargets...)
	return claimOne(s.View, append(Without(s.Preferred(candidates), others...), others...), eligible, kinds...)
}

// AnyNode returns a random node, of the preferred role if there is one.
func AnyNode(s *Scene) string { return s.Preferred(Shuffled(IDs(s.Cluster), s.Rand))[0] }

// LeaderOf returns the leader of a scene.
func LeaderOf(s *Scene) string { return s.Leader }
