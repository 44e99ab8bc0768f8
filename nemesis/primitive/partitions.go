package primitive

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/nemesis"
)

// Isolating partitions each target from every other node.
var Isolating = Action{
	does: "isolate", did: "isolated",
	Class: nemesis.ClassNetwork, Groups: nemesis.PartitionGroups, Proof: nemesis.CutProof,
	Uses:  []nemesis.Ability{nemesis.ToCut},
	Takes: []nemesis.Resource{nemesis.ClaimLinks},
	Hit: func(ctx context.Context, c cluster.Cluster, targets []string) (nemesis.Installed, nemesis.Outcome) {
		return nemesis.CutLinks(ctx, c, targets, nemesis.IsolatingLinks(nemesis.IDs(c), targets))
	},
}

// split returns the fault that partitions the cluster in two. side lists the nodes of one side. If it is nil, each
// injection picks a random minority.
func split(side []string) nemesis.Fault {
	f := nemesis.Fault{Name: "split", KeepsQuorum: true,
		Summary: "partition the cluster into a majority and a minority, with the leader on either side"}
	choose := splitUp
	if side != nil {
		f.Summary, f.KeepsQuorum = "partition "+strings.Join(side, " and ")+" from all other nodes", false
		f.Suits = func(c cluster.Cluster) error { return nemesis.HasAll(c, side) }
		choose = func(nodes []string, _ string, _ nemesis.Rand) ([]string, []cluster.Link) {
			return side, nemesis.Between(side, nemesis.Without(nodes, side...))
		}
	}
	f.Value = nemesis.Value{Meaning: "the nodes on one side, such as n1+n4" + nemesis.OrDrawn, Now: strings.Join(side, "+"),
		With: func(value string) (nemesis.Fault, error) {
			if nodes := nemesis.ParseNodeList(value); nodes != nil {
				return split(nodes), nil
			}
			return nemesis.Fault{}, fmt.Errorf("%q is not a list of nodes: use node names such as n1+n4", value)
		}}
	return nemesis.Cutting(choose, f)
}

func splitUp(nodes []string, leader string, rng nemesis.Rand) ([]string, []cluster.Link) {
	minority := nemesis.Shuffled(nemesis.Without(nodes, leader), rng)[:(len(nodes)-1)/2]
	if rng.IntN(2) == 0 {
		minority[0] = leader
	}
	slices.Sort(minority)
	return minority, nemesis.Between(minority, nemesis.Without(nodes, minority...))
}

func inOneDirection(nodes []string, leader string, rng nemesis.Rand) ([]string, []cluster.Link) {
	others := nemesis.Shuffled(nemesis.Without(nodes, leader), rng)
	// Even if only some links are cut, the leader and the nodes still connected to it are not a majority.
	if rng.IntN(2) == 0 {
		others = others[:len(nodes)-len(nodes)/2]
	}
	slices.Sort(others)
	if rng.IntN(2) == 0 {
		return []string{leader}, nemesis.Towards([]string{leader}, others)
	}
	return []string{leader}, nemesis.Towards(others, []string{leader})
}

// bridged picks a random follower as the bridge and partitions the other nodes into two halves.
func bridged(nodes []string, leader string, rng nemesis.Rand) (bridge []string, links []cluster.Link) {
	others := nemesis.Shuffled(nemesis.Without(nodes, leader), rng)
	bridge, rest := others[:1], append(others[1:], leader)
	half := len(rest) / 2
	return bridge, nemesis.Between(rest[:half], rest[half:])
}

// ring connects each node only to its neighbors on a random ring. Every node sees a majority, but no two nodes see the
// same one.
func ring(nodes []string, _ string, rng nemesis.Rand) ([]string, []cluster.Link) {
	ring := nemesis.Shuffled(nodes, rng)
	// With reach neighbors on each side, a node and its neighbors form a majority.
	reach := (len(ring)/2 + 1) / 2
	var links []cluster.Link
	for i, from := range ring {
		for j, to := range ring {
			apart := (j - i + len(ring)) % len(ring)
			if apart = min(apart, len(ring)-apart); apart > reach {
				links = append(links, cluster.Link{From: from, To: to})
			}
		}
	}
	return ring, links
}

// atRandom cuts each directed link with probability 1/2. It cuts at least one link, and never all of them.
func atRandom(nodes []string, _ string, rng nemesis.Rand) (targets []string, links []cluster.Link) {
	all := nemesis.AllLinks(nodes)
	for _, l := range all {
		if rng.IntN(2) == 0 {
			links = append(links, l)
		}
	}
	switch len(links) {
	case 0:
		links = all[:1]
	case len(all):
		links = all[1:]
	}
	for _, l := range links {
		if !slices.Contains(targets, l.To) {
			targets = append(targets, l.To)
		}
	}
	slices.Sort(targets)
	return targets, links
}

// The partitions of a single fault type.
var (
	IsolateLeader = Isolating.to(nemesis.TheLeader, nemesis.Fault{Name: "isolate-leader",
		Role:        nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"},
		KeepsQuorum: true, Minimum: 3, Summary: "partition the leader from all other nodes"})
	Split  = split(nil)
	OneWay = nemesis.Cutting(inOneDirection, nemesis.Fault{Name: "one-way", Role: nemesis.Role{Is: nemesis.RoleLeader,
		Did: "partly isolated"}, KeepsQuorum: true,
		Summary: "block the leader's links to all or most nodes, in one direction only"})
)

// OtherPartitions lists the remaining faults that cut links until they are healed.
var OtherPartitions = []nemesis.Fault{
	Isolating.to(nemesis.AFollower, nemesis.Fault{Name: "isolate-follower", Role: nemesis.Role{Is: nemesis.RoleFollower,
		Did: "isolated"}, KeepsQuorum: true,
		Minimum: 3, Summary: "partition a follower from all other nodes"}),
	nemesis.Cutting(bridged, nemesis.Fault{Name: "bridge", Affects: nemesis.SomeTargets, KeepsQuorum: true,
		Summary: "partition the cluster into two halves joined by a single node, which is initially a follower"}),
	nemesis.Cutting(ring, nemesis.Fault{
		Name: "majorities-ring", KeepsQuorum: true, Minimum: 4, // on a ring of three, every node is a neighbor of all others
		Summary: "connect each node only to its neighbors on a ring, so that every node sees a different majority",
	}),
	nemesis.Cutting(atRandom, nemesis.Fault{Name: "grudges",
		Summary: "block half of the links at random, each in one direction; a majority may not remain"}),
}
