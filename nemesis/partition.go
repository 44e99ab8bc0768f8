package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
)

// CutProof describes how partitions are verified.
const CutProof = ProbesProof + ": none cross a blocked link, and most cross every other link; after healing, most " +
	"cross every link"

// StepProof describes how partitions that change while they are active are verified.
const StepProof = ProbesProof + ", after every change"

// PartitionGroups lists the groups that network partitions belong to.
var PartitionGroups = []string{"network", "partition"}

// A Partition is an active network partition. Its set of cut links may change over time.
type Partition struct {
	Executor
	Network cluster.Partitioner
	Nodes   []string
	Targets []string
	Links   []cluster.Link // all links that the fault may cut
	Left    []cluster.Link // the links that may still be cut

	entry *JournalEntry // of the latest links that Become has cut
}

// CutLinks cuts links and verifies the result with probes.
func CutLinks(ctx context.Context, c cluster.Cluster, targets []string, links []cluster.Link) (*Partition, Outcome) {
	network := c.(cluster.Partitioner)
	c, links = ExtendToServices(c, targets, links)
	s := &Partition{Executor: Executor{c}, Network: network, Nodes: IDs(c), Targets: targets, Links: links}
	outcome := Outcome{Result: ResultInstalled, Targets: targets, Links: links}
	var err error
	outcome.Probes, err = s.Become(ctx, links)
	return s, outcome.Unless(err)
}

// Become changes the partition so that exactly the links in want are cut, and verifies the result. It skips links of
// nodes that have left the cluster.
func (s *Partition) Become(ctx context.Context, want []cluster.Link) ([]cluster.Probe, error) {
	former := s.entry
	s.entry = nil
	begun := former.Now()
	entry := BeginAction(ctx, cutAction, s.Targets...)
	probes, err := s.become(ctx, want)
	former.Undone(begun, Outcome{})
	if len(want) > 0 {
		s.entry = entry
		entry.Prove(Outcome{Links: want, Probes: probes}, err)
	}
	return probes, err
}

func (s *Partition) become(ctx context.Context, want []cluster.Link) ([]cluster.Probe, error) {
	// Cut before restoring, so that a newly isolated node never communicates with one that is being reconnected.
	if more := PresentLinks(s.Cluster, LinksWithout(want, s.Left)); len(more) > 0 {
		s.Left = append(s.Left, more...)
		if err := s.Network.Cut(ctx, more); err != nil {
			return nil, err
		}
	}
	if err := s.Restore(ctx, LinksWithout(s.Left, want)); err != nil {
		return nil, err
	}
	return s.probe(ctx, func(l cluster.Link) bool { return !slices.Contains(s.Left, l) })
}

// Restore reconnects links. After an error, any of them may still be cut.
func (s *Partition) Restore(ctx context.Context, links []cluster.Link) error {
	if len(links) == 0 {
		return nil
	}
	begun := s.entry.Now()
	if err := s.Network.Restore(ctx, links); err != nil {
		return err
	}
	s.Left = LinksWithout(s.Left, links)
	if len(s.Left) == 0 {
		s.entry.Undone(begun, Outcome{})
		s.entry = nil
	}
	return nil
}

// Heal implements Installed.
func (s *Partition) Heal(ctx context.Context) Outcome {
	ctx, cancel := s.Healing(ctx)
	defer cancel()
	outcome := Outcome{Result: ResultHealed, Targets: s.Targets, Links: s.Links}
	entry := s.entry
	begun := entry.Now()
	failed := AllOrEach(s.Left, func(links []cluster.Link) error { return s.Restore(ctx, links) })
	// The probes decide whether the partition is healed, even if restoring reported an error.
	var err error
	if outcome.Probes, err = s.probe(ctx, func(cluster.Link) bool { return true }); err != nil {
		return outcome.Unless(errors.Join(failed, err))
	}
	s.Left, s.entry = nil, nil
	entry.Undone(begun, Outcome{Links: s.Links, Probes: outcome.Probes})
	return outcome
}

// AllOrEach calls do for all links at once. If that fails, it calls do for each link separately, because the failure
// may mean that some links were already in the desired state.
func AllOrEach(links []cluster.Link, do func([]cluster.Link) error) error {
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
	return s.ProbeLinks(ctx, AllLinks(s.Nodes), carries)
}

// ProbeLinks is like probe for some of the links.
func (s *Partition) ProbeLinks(ctx context.Context, links []cluster.Link,
	carries func(cluster.Link) bool) (probes []cluster.Probe, err error) {
	err = s.Prove(ctx, func(ctx context.Context) error {
		latest, failure := s.Network.Probe(ctx, PresentLinks(s.Cluster, links))
		if failure != nil {
			return failure
		}
		probes = latest
		return WrongProbe(latest, carries)
	})
	return probes, err
}

// WrongProbe returns an error for the first probe that contradicts carries, which reports whether a link is open.
func WrongProbe(probes []cluster.Probe, carries func(cluster.Link) bool) error {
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

// Cutting fills in f so that it cuts the links that choose returns until it is healed.
func Cutting(choose func(nodes []string, leader string, rng Rand) (targets []string, links []cluster.Link),
	f Fault) Fault {
	f.Class, f.Groups, f.Instant, f.Minimum, f.Uses, f.Proof = ClassNetwork, PartitionGroups, true, max(f.Minimum, 3),
		[]Ability{ToCut}, CutProof
	f.Takes = []Resource{ClaimLinks}
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
		targets, links := choose(IDs(s.Cluster), s.Leader, s.Rand)
		return CutLinks(ctx, s.Cluster, targets, links)
	}
	return f
}

// MinorityPartitions names the built-in faults that may cut off a given number of followers.
func MinorityPartitions(followers int) []string {
	if followers == 1 {
		return []string{"split", "isolate-follower"}
	}
	return []string{"split"}
}

// WithServices wraps a cluster so that services count as nodes, and their links can be cut and probed.
type WithServices struct {
	cluster.Cluster
	cluster.Partitioner
	Services []string
}

// Nodes implements cluster.Cluster.
func (w WithServices) Nodes() []cluster.Node {
	all := w.Cluster.Nodes()
	for _, s := range w.Services {
		all = append(all, cluster.Node{ID: s})
	}
	return all
}

// ExtendToServices extends a partition that separates the targets from all other nodes to the auxiliary services,
// because a node that loses its network also loses its coordinator. It returns other partitions unchanged.
func ExtendToServices(c cluster.Cluster, targets []string, links []cluster.Link) (cluster.Cluster, []cluster.Link) {
	services, others := cluster.TraitsOf(c).Services, Without(IDs(c), targets...)
	p, cuts := c.(cluster.Partitioner)
	if !cuts || len(services) == 0 || len(others) == 0 || len(LinksWithout(Between(targets, others), links)) > 0 {
		return c, links
	}
	return WithServices{c, p, services}, append(slices.Clone(links), Between(targets, services)...)
}
