package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
)

// Isolating partitions each target from every other node.
var Isolating = Action{
	does: "isolate", did: "isolated",
	Fault: Fault{Class: ClassNetwork, Groups: partitions, Proof: cutProof, Uses: []Ability{ToCut},
		Takes: []Resource{ClaimLinks}},
	Hit: func(ctx context.Context, c cluster.Cluster, targets []string) (Installed, Outcome) {
		return CutLinks(ctx, c, targets, isolated(IDs(c), targets))
	},
}

// partitions lists the groups that network partitions belong to.
var partitions = []string{"network", "partition"}

// cut fills in f so that it cuts the links that choose returns until it is healed.
func cut(choose func(nodes []string, leader string, rng Rand) (targets []string, links []cluster.Link), f Fault) Fault {
	f.Class, f.Groups, f.Instant, f.Minimum, f.Uses, f.Proof = ClassNetwork, partitions, true, max(f.Minimum, 3),
		[]Ability{ToCut}, cutProof
	f.Takes = []Resource{ClaimLinks}
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
		targets, links := choose(IDs(s.Cluster), s.Leader, s.Rand)
		return CutLinks(ctx, s.Cluster, targets, links)
	}
	return f
}

// split returns the fault that partitions the cluster in two. side lists the nodes of one side. If it is nil, each
// injection picks a random minority.
func split(side []string) Fault {
	f := Fault{Name: "split", KeepsQuorum: true,
		Summary: "partition the cluster into a majority and a minority, with the leader on either side"}
	choose := splitUp
	if side != nil {
		f.Summary, f.KeepsQuorum = "partition "+strings.Join(side, " and ")+" from all other nodes", false
		f.Suits = func(c cluster.Cluster) error { return hasAll(c, side) }
		choose = func(nodes []string, _ string, _ Rand) ([]string, []cluster.Link) {
			return side, Between(side, Without(nodes, side...))
		}
	}
	f.Value = Value{Meaning: "the nodes on one side, such as n1+n4" + OrDrawn, Now: strings.Join(side, "+"),
		With: func(value string) (Fault, error) {
			if nodes := parseNodeList(value); nodes != nil {
				return split(nodes), nil
			}
			return Fault{}, fmt.Errorf("%q is not a list of nodes: use node names such as n1+n4", value)
		}}
	return cut(choose, f)
}

func splitUp(nodes []string, leader string, rng Rand) ([]string, []cluster.Link) {
	minority := Shuffled(Without(nodes, leader), rng)[:(len(nodes)-1)/2]
	if rng.IntN(2) == 0 {
		minority[0] = leader
	}
	slices.Sort(minority)
	return minority, Between(minority, Without(nodes, minority...))
}

func inOneDirection(nodes []string, leader string, rng Rand) ([]string, []cluster.Link) {
	others := Shuffled(Without(nodes, leader), rng)
	// Even if only some links are cut, the leader and the nodes still connected to it are not a majority.
	if rng.IntN(2) == 0 {
		others = others[:len(nodes)-len(nodes)/2]
	}
	slices.Sort(others)
	if rng.IntN(2) == 0 {
		return []string{leader}, towards([]string{leader}, others)
	}
	return []string{leader}, towards(others, []string{leader})
}

// cutProof describes how partitions are verified.
const cutProof = ProbesProof + ": none cross a blocked link, and most cross every other link; after healing, most " +
	"cross every link"

// stepProof describes how partitions that change while they are active are verified.
const stepProof = ProbesProof + ", after every change"

// A Partition is an active network partition. Its set of cut links may change over time.
type Partition struct {
	Executor
	Network cluster.Partitioner
	Nodes   []string
	Targets []string
	Links   []cluster.Link // all links that the fault may cut
	Left    []cluster.Link // the links that may still be cut
}

// CutLinks cuts links and verifies the result with probes.
func CutLinks(ctx context.Context, c cluster.Cluster, targets []string, links []cluster.Link) (*Partition, Outcome) {
	network := c.(cluster.Partitioner)
	c, links = extendToServices(c, targets, links)
	s := &Partition{Executor: Executor{c}, Network: network, Nodes: IDs(c), Targets: targets, Links: links}
	outcome := Outcome{Result: ResultInstalled, Targets: targets, Links: links}
	var err error
	outcome.Probes, err = s.Become(ctx, links)
	return s, outcome.Unless(err)
}

// Become changes the partition so that exactly the links in want are cut, and verifies the result. It skips links of
// nodes that have left the cluster.
func (s *Partition) Become(ctx context.Context, want []cluster.Link) ([]cluster.Probe, error) {
	// Cut before restoring, so that a newly isolated node never communicates with one that is being reconnected.
	if more := present(s.Cluster, minus(want, s.Left)); len(more) > 0 {
		s.Left = append(s.Left, more...)
		if err := s.Network.Cut(ctx, more); err != nil {
			return nil, err
		}
	}
	if err := s.Restore(ctx, minus(s.Left, want)); err != nil {
		return nil, err
	}
	return s.probe(ctx, func(l cluster.Link) bool { return !slices.Contains(s.Left, l) })
}

// Restore reconnects links. After an error, any of them may still be cut.
func (s *Partition) Restore(ctx context.Context, links []cluster.Link) error {
	if len(links) == 0 {
		return nil
	}
	if err := s.Network.Restore(ctx, links); err != nil {
		return err
	}
	s.Left = minus(s.Left, links)
	return nil
}

// Heal implements Installed.
func (s *Partition) Heal(ctx context.Context) Outcome {
	ctx, cancel := s.Healing(ctx)
	defer cancel()
	outcome := Outcome{Result: ResultHealed, Targets: s.Targets, Links: s.Links}
	failed := allOrEach(s.Left, func(links []cluster.Link) error { return s.Restore(ctx, links) })
	// The probes decide whether the partition is healed, even if restoring reported an error.
	var err error
	if outcome.Probes, err = s.probe(ctx, func(cluster.Link) bool { return true }); err != nil {
		return outcome.Unless(errors.Join(failed, err))
	}
	s.Left = nil
	return outcome
}

// allOrEach calls do for all links at once. If that fails, it calls do for each link separately, because the failure
// may mean that some links were already in the desired state.
func allOrEach(links []cluster.Link, do func([]cluster.Link) error) error {
	if len(links) == 0 || do(links) == nil {
		return nil
	}
	var failures []error
	for i := range links {
		failures = append(failures, do(links[i:i+1]))
	}
	return errors.Join(failures...)
}

// probe probes all links until the results match carries, and returns the last results. A busy machine drops occasional
// datagrams, so a link counts as working if most arrive, and as cut if none does.
func (s *Partition) probe(ctx context.Context, carries func(cluster.Link) bool) ([]cluster.Probe, error) {
	return s.probeLinks(ctx, allLinks(s.Nodes), carries)
}

// probeLinks is like probe for some of the links.
func (s *Partition) probeLinks(ctx context.Context, links []cluster.Link,
	carries func(cluster.Link) bool) (probes []cluster.Probe, err error) {
	err = s.Prove(ctx, func(ctx context.Context) error {
		latest, failure := s.Network.Probe(ctx, present(s.Cluster, links))
		if failure != nil {
			return failure
		}
		probes = latest
		return wrongProbe(latest, carries)
	})
	return probes, err
}

// present returns the links whose two nodes are both currently in the cluster.
func present(c cluster.Cluster, links []cluster.Link) []cluster.Link {
	nodes := IDs(c)
	return slices.DeleteFunc(slices.Clone(links), func(l cluster.Link) bool {
		return !slices.Contains(nodes, l.From) || !slices.Contains(nodes, l.To)
	})
}

func wrongProbe(probes []cluster.Probe, carries func(cluster.Link) bool) error {
	for _, p := range probes {
		switch {
		case carries(p.Link) && 2*p.Received <= p.Sent:
			return fmt.Errorf("%s should be open, but only %d of %d datagrams arrived", p.Link, p.Received, p.Sent)
		case !carries(p.Link) && p.Received > 0:
			return fmt.Errorf("%s should be blocked, but %d of %d datagrams arrived", p.Link, p.Received, p.Sent)
		}
	}
	return nil
}

// towards returns the directed links from each node in from to each node in to.
func towards(from, to []string) []cluster.Link {
	var links []cluster.Link
	for _, f := range from {
		for _, t := range to {
			if f != t {
				links = append(links, cluster.Link{From: f, To: t})
			}
		}
	}
	return links
}

// minus returns the links in a that are not in b.
func minus(a, b []cluster.Link) []cluster.Link {
	return slices.DeleteFunc(slices.Clone(a), func(l cluster.Link) bool { return slices.Contains(b, l) })
}

// Between returns the links between a and b, in both directions.
func Between(a, b []string) []cluster.Link { return append(towards(a, b), towards(b, a)...) }

func allLinks(nodes []string) []cluster.Link { return towards(nodes, nodes) }

// bridged picks a random follower as the bridge and partitions the other nodes into two halves.
func bridged(nodes []string, leader string, rng Rand) (bridge []string, links []cluster.Link) {
	others := Shuffled(Without(nodes, leader), rng)
	bridge, rest := others[:1], append(others[1:], leader)
	half := len(rest) / 2
	return bridge, Between(rest[:half], rest[half:])
}

// ring connects each node only to its neighbors on a random ring. Every node sees a majority, but no two nodes see the
// same one.
func ring(nodes []string, _ string, rng Rand) ([]string, []cluster.Link) {
	ring := Shuffled(nodes, rng)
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
func atRandom(nodes []string, _ string, rng Rand) (targets []string, links []cluster.Link) {
	all := allLinks(nodes)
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

// MinorityPartitions names the built-in faults that may cut off a given number of followers.
func MinorityPartitions(followers int) []string {
	if followers == 1 {
		return []string{"split", "isolate-follower"}
	}
	return []string{"split"}
}

// isolated returns all links to and from the nodes in alone.
func isolated(nodes, alone []string) (links []cluster.Link) {
	for _, l := range allLinks(nodes) {
		if slices.Contains(alone, l.From) || slices.Contains(alone, l.To) {
			links = append(links, l)
		}
	}
	return links
}
