package nemesis

import (
	"cmp"
	"context"
	"slices"

	"coup/cluster"
	"coup/internal/faultspec"
)

// This file has the actions of a round on links and connections.

// roundNetwork overlays the partitions of all actors. A link is cut while any of them needs it.
type roundNetwork struct {
	gate
	partition *Partition // nil until the first link is cut
	cuts      []*roundCut
}

// A roundCut is the partition of one actor.
type roundCut struct {
	*RoundAction
	links  []cluster.Link
	proven chan struct{} // closed once err and the install event are final
	err    error
}

// cutLinks cuts links, and proves that in the background. The proof does not depend on other actors, because they
// cannot restore these links.
func (r *round) cutLinks(ctx context.Context, actor string, targets []string, links []cluster.Link) *roundCut {
	n := &r.network
	defer n.enter()()
	if on := r.scene.Cluster; n.partition == nil {
		network := on.(cluster.Partitioner)
		if services := cluster.TraitsOf(on).Services; len(services) > 0 {
			on = withServices{on, network, services}
		}
		n.partition = &Partition{Executor: Executor{on}, Network: network, Nodes: IDs(on)}
	}
	p := n.partition
	c := &roundCut{RoundAction: r.begin(actor, "split", targets...), links: links, proven: make(chan struct{})}
	n.cuts, p.Links = append(n.cuts, c), append(p.Links, minus(links, p.Links)...)
	if more := present(p.Cluster, minus(links, p.Left)); len(more) > 0 {
		p.Left = append(p.Left, more...)
		c.err = p.Network.Cut(ctx, more)
	}
	prove := func() {
		defer close(c.proven)
		var probes []cluster.Probe
		if c.err == nil {
			probes, c.err = p.probeLinks(ctx, links, func(cluster.Link) bool { return false })
		}
		r.prove(c.RoundAction, Outcome{Links: links, Probes: probes}, c.err)
		r.fail(c.err)
	}
	if cluster.IsSequential(r.scene.Cluster) {
		prove()
	} else {
		r.proofs.Go(prove)
	}
	return c
}

// restoreLinks ends a partition, except for the links that others need. If that fails, it lasts until the healing.
func (r *round) restoreLinks(ctx context.Context, c *roundCut) {
	<-c.proven
	n := &r.network
	defer n.enter()()
	n.cuts = slices.DeleteFunc(n.cuts, func(other *roundCut) bool { return other == c })
	r.undo(c.RoundAction, func() Outcome {
		o := Outcome{Result: ResultHealed, Links: c.links}
		for _, other := range n.cuts {
			o.Links = minus(o.Links, other.links)
		}
		err := n.partition.Restore(ctx, present(n.partition.Cluster, o.Links))
		if err == nil && len(o.Links) > 0 {
			o.Probes, err = n.partition.probeLinks(ctx, o.Links, func(cluster.Link) bool { return true })
		}
		r.fail(err)
		return o.Unless(err)
	})
}

// isCutOff reports whether a node can send to no other.
func (r *round) isCutOff(node string) bool {
	defer r.network.enter()()
	return r.network.partition != nil && len(minus(towards([]string{node}, r.nodes), r.network.partition.Left)) == 0
}

func (r *round) healNetwork(ctx context.Context, healed *Outcome) error {
	if r.network.partition == nil {
		return nil
	}
	return merged(healed, r.network.partition.Heal(ctx))
}

// trapsAround returns the traps that hold the messages between a node and its peers, and the requests of clients.
func trapsAround(s *Scene, node string) []cluster.Trap {
	nodes := IDs(s.Cluster)
	return resetting(holds(s, slices.Concat(eitherWay(s, node, Without(nodes, node)), requests(s, nodes))))
}

// setTraps sets traps, and waits for their effect. A cluster has only one set of traps, so only one actor may call it.
func (r *round) setTraps(ctx context.Context, actor, node string, set []cluster.Trap) error {
	r.traps = &trapSet{Executor: r.By, network: r.scene.Cluster.(cluster.Interceptor), set: set}
	r.holding = r.begin(actor, CombinationFault, node)
	r.holding.Install.Effect.Network = faultspec.NetworkConnections
	err := r.traps.arm(ctx, r.scene.View)
	r.prove(r.holding, Outcome{Connections: &Connections{Catches: r.traps.catches}}, err)
	if err == errNoTraffic {
		return nil
	}
	return err
}

// releaseTraps delivers the held bytes. If that fails, healing tries again.
func (r *round) releaseTraps(ctx context.Context) Outcome {
	o := r.undo(r.holding, func() Outcome { return r.traps.Heal(ctx) })
	o.Untested = ""
	return o
}

// releaseConnected releases the traps unless a link is cut, and reports whether it has tried. Behind a partition, a
// receiver would not learn that its sender was reset, and might keep a half-open connection forever.
func (r *round) releaseConnected(ctx context.Context) bool {
	defer r.network.enter()()
	if len(cmp.Or(r.network.partition, new(Partition)).Left) > 0 {
		return false
	}
	r.releaseTraps(ctx)
	return true
}

func (r *round) healConnections(ctx context.Context, healed *Outcome) error {
	if r.traps == nil {
		return nil
	}
	return merged(healed, r.releaseTraps(ctx))
}
