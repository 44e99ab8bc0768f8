package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/internal/faultspec"
)

// A degradation describes a fault that degrades links without cutting them.
type degradation struct {
	of        cluster.Degradation
	parameter Parameter[cluster.Degradation]
	// quorum reports whether operations must still succeed under the given degradation.
	quorum func(cluster.Degradation) bool
	one    bool // always degrade the links of one node, never all links
}

const (
	lossProof = "the fraction of test datagrams lost on each link"
	rateProof = "the number of test datagrams that arrive when they are sent faster than the rate limit"
)

func atMostOneFifth(d cluster.Degradation) bool { return d.Share <= 0.2 }

func always(cluster.Degradation) bool { return true }
func never(cluster.Degradation) bool  { return false }

// on fills in f so that it degrades either all links or the links of one node.
func (d degradation) on(f Fault) Fault {
	f.Effect.Network = faultspec.NetworkDegraded
	f.Class, f.Groups, f.KeepsQuorum, f.Minimum, f.Uses = ClassNetwork, []string{"network", "link"}, d.quorum(d.of),
		3, []Ability{toDegrade}
	f.Needs = "; real nodes also need kernel support (see `coup doctor`)"
	if d.of.Kind == "" {
		f.Needs = "; the nodes must be real, and need kernel support (see `coup doctor`)"
	}
	f.Value = d.parameter.Value(d.of, func(of cluster.Degradation) Fault {
		other := d
		other.of = of
		return other.on(f)
	})
	f.Suits = func(c cluster.Cluster) error {
		for _, kind := range d.kinds() {
			if err := c.(cluster.Degrader).Degrades(context.Background(), kind); err != nil {
				return fmt.Errorf("%s does not work in %s: %w", f.Name, c.Environment(), err)
			}
		}
		return nil
	}
	f.Takes, f.Do = []Resource{ClaimLinks}, d.install
	return f
}

// kinds returns the disturbances that the fault may apply. If there are several, each injection picks one at random.
func (d degradation) kinds() []cluster.Disturbance {
	if d.of.Kind == "" {
		return []cluster.Disturbance{cluster.Silence, cluster.Refuse}
	}
	return []cluster.Disturbance{d.of.Kind}
}

func (d degradation) install(ctx context.Context, s *Scene) (Installed, Outcome) {
	c, of := s.Cluster, d.of
	nodes := IDs(c)
	targets, links := nodes, allLinks(nodes)
	if kinds := d.kinds(); len(kinds) > 1 {
		of.Kind = kinds[s.Rand.IntN(len(kinds))]
	}
	if selected := s.Rand.IntN(3); selected > 0 || d.one {
		targets = []string{s.Leader}
		if selected == 2 {
			targets = aFollower(s)
		}
		links = Between(targets, Without(nodes, targets...))
	}
	b := &degradedLinks{Executor: Executor{c}, of: of, links: links, others: minus(allLinks(nodes), links)}
	network, left := c.(cluster.Degrader), slices.Clone(links) // left holds the links that may still be degraded
	outcome := Outcome{Result: ResultInstalled, Targets: targets, Links: links, Degradation: &of}
	err := network.Degrade(ctx, links, of)
	if err == nil {
		outcome.Measurements, err = b.measured(ctx, checkDegraded)
	}
	return Cleanup{b.Executor, func(ctx context.Context, healed *Outcome) (err error) {
		healed.Targets, healed.Links, healed.Degradation = targets, links, &of
		failed := allOrEach(left, func(links []cluster.Link) error { return network.Repair(ctx, links, of.Kind) })
		if failed == nil {
			left = nil
		}
		if healed.Measurements, err = b.measured(ctx, recovered); err != nil {
			return errors.Join(failed, err)
		}
		left = nil
		return nil
	}}, outcome.Unless(err)
}

// degradedLinks is a set of degraded links.
type degradedLinks struct {
	Executor
	of     cluster.Degradation
	links  []cluster.Link
	others []cluster.Link // must be unaffected
}

// measured repeats the measurement until judge accepts every degraded link and the other links are unaffected.
func (b *degradedLinks) measured(ctx context.Context, accept func(cluster.Degradation, cluster.Measurement) error) (
	all []cluster.Measurement, err error) {
	err = b.ProveWithin(ctx, measureTime, func(ctx context.Context) error {
		latest, failure := b.measure(ctx, b.links, accept)
		if latest != nil {
			all = latest
		}
		if failure != nil {
			return failure
		}
		return b.spared(ctx)
	})
	return all, err
}

// measure measures those links whose nodes are still in the cluster, and returns the first error from judge.
func (b *degradedLinks) measure(ctx context.Context, links []cluster.Link,
	accept func(cluster.Degradation, cluster.Measurement) error) ([]cluster.Measurement, error) {
	found, err := b.Cluster.(cluster.Degrader).Measure(ctx, present(b.Cluster, links), b.of.Kind, sample(b.of))
	if err != nil {
		return nil, err
	}
	for _, m := range found {
		if err := accept(b.of, m); err != nil {
			return found, fmt.Errorf("%s: %w", m.Link, err)
		}
	}
	return found, nil
}

// spared checks that the other links are unaffected.
func (b *degradedLinks) spared(ctx context.Context) error {
	others := present(b.Cluster, b.others)
	if len(others) == 0 {
		return nil
	}
	switch b.of.Kind {
	case cluster.Loss, cluster.Duplicate, cluster.Corrupt:
		_, err := b.measure(ctx, others, recovered)
		return err
	}
	probes, can := b.Cluster.(cluster.Partitioner)
	if !can { // the environment cannot probe links
		return nil
	}
	found, err := probes.Probe(ctx, others)
	if err != nil {
		return err
	}
	return wrongProbe(found, func(cluster.Link) bool { return true })
}
