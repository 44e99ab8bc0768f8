package player

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/script"
)

// This file has the steps on links and connections.

// A gate is a mutex that may be held while time passes. Waiting for a sync.Mutex would stop virtual time.
type gate chan struct{}

func (g gate) enter() (leave func()) {
	g <- struct{}{}
	return func() { <-g }
}

// playerNetwork overlays the partitions of a script. A link is cut while any of them needs it.
type playerNetwork struct {
	gate                         // is closed while links change, and while their restoration is being proven
	partition *nemesis.Partition // nil until the first link is cut
	cuts      []*playerCut

	// aim, if not nil, holds the traps of the step hold.
	aim        []cluster.Trap
	traps      *primitive.TrapSet
	holding    *nemesis.ScriptAction // that has set them; nil before the first
	releaseDue bool                  // a step has released them behind a partition
}

// A playerCut is the partition of one step.
type playerCut struct {
	*nemesis.ScriptAction
	owners []string // healing any of these ends it
	links  []cluster.Link
	proven chan struct{} // closed once the install event is final
}

func (p *player) isolate(ctx context.Context, s selected) error {
	foreign := nemesis.Without(s.nodes, p.nodes...) // a node that a simulation has added may lead
	return p.sever(ctx, s.nodes, nemesis.IsolatingLinks(slices.Concat(p.nodes, foreign), s.nodes))
}

func (p *player) partition(ctx context.Context, s selected) error {
	return p.sever(ctx, s.nodes, nemesis.Between(s.nodes, nemesis.Without(p.nodes, s.nodes...)))
}

func (p *player) cut(ctx context.Context, s selected) error {
	return p.sever(ctx, s.nodes, nemesis.Between(s.nodes, s.others))
}

func (p *player) drop(ctx context.Context, s selected) error {
	return p.sever(ctx, s.nodes, nemesis.Towards(s.nodes, s.others))
}

func (p *player) dropTo(ctx context.Context, s selected) error {
	return p.sever(ctx, s.nodes, nemesis.Towards(s.others, s.nodes))
}

func (p *player) separate(ctx context.Context, s selected) error {
	if len(s.nodes) < 2 {
		return nil
	}
	return p.sever(ctx, s.nodes, nemesis.AllLinks(s.nodes))
}

// drainTime is how long nodes get to sync the entries that they received before a partition.
const drainTime = 100 * time.Millisecond

// elect leaves the node a bare majority of voters that cannot reach each other, and waits for an election.
func (p *player) elect(ctx context.Context, s selected) error {
	candidate := s.nodes[0]
	former := playerCluster{p, ctx}.LatestLeader()
	if candidate == former {
		return nil
	}
	voters := slices.DeleteFunc(nemesis.Shuffled(p.nodes, p.scene.Rand), func(node string) bool {
		return !p.members.planned.MayVote(node)
	})
	if !slices.Contains(voters, candidate) {
		return errors.New(candidate + " is not a voter")
	}
	needed := len(voters) / 2
	voters = slices.DeleteFunc(nemesis.Without(voters, candidate, former), p.isAbsent)
	if len(voters) < needed || p.isAbsent(candidate) {
		return errors.New("too few nodes are connected")
	}
	voters = slices.Sorted(slices.Values(voters[:needed]))
	rest := nemesis.Without(nemesis.Without(p.nodes, candidate), voters...)
	// The voters lose the leader first, so that the candidate's log is at least as long as theirs.
	p.cutLinks(ctx, voters, append(nemesis.Between(voters, rest), nemesis.AllLinks(voters)...)).owners = s.nodes
	p.await(drainTime, nil)
	p.cutLinks(ctx, rest, nemesis.Between(s.nodes, rest)).owners = s.nodes
	_, _ = p.awaitLeaderAmong(nemesis.Without(p.nodes, rest...), electionFailovers*p.failover) // a lagging node must lose
	return nil
}

// electionFailovers is how many failovers a forced election may take.
const electionFailovers = 3

func (p *player) sever(ctx context.Context, targets []string, links []cluster.Link) error {
	if len(p.removal.expelled) > 0 {
		links = nemesis.PresentLinks(p.scene.Cluster, links)
	}
	if len(links) == 0 {
		return errors.New("no other node is left")
	}
	_, links = nemesis.ExtendToServices(p.scene.Cluster, targets, links)
	p.cutLinks(ctx, targets, links)
	return nil
}

// cutLinks cuts links, and proves that in the background, so that the next step follows at once.
func (p *player) cutLinks(ctx context.Context, targets []string, links []cluster.Link) *playerCut {
	ctx = context.WithoutCancel(ctx)
	n := &p.network
	defer n.enter()()
	if on := p.scene.Cluster; n.partition == nil {
		network := on.(cluster.Partitioner)
		if services := cluster.TraitsOf(on).Services; len(services) > 0 {
			on = nemesis.WithServices{Cluster: on, Partitioner: network, Services: services}
		}
		n.partition = &nemesis.Partition{Cluster: on, Network: network, Nodes: nemesis.IDs(on)}
	}
	p.disturb()
	all := n.partition
	if p.removal.driver != nil { // a node may have returned since the first cut
		all.Nodes = nemesis.IDs(all.Cluster)
	}
	c := &playerCut{ScriptAction: p.begin("split", targets...), owners: targets, links: links,
		proven: make(chan struct{})}
	n.cuts = append(n.cuts, c)
	all.Links = append(all.Links, nemesis.LinksWithout(links, all.Links)...)
	var err error
	if more := nemesis.PresentLinks(all.Cluster, nemesis.LinksWithout(links, all.Left)); len(more) > 0 {
		all.Left = append(all.Left, more...)
		err = all.Network.Cut(ctx, more)
	}
	p.inBackground(func() {
		defer close(c.proven)
		var probes []cluster.Probe
		if err == nil {
			probes, err = all.ProbeLinks(ctx, links, func(cluster.Link) bool { return false })
		}
		evidence := nemesis.Outcome{Links: links, Probes: probes}
		if err == nil && len(probes) == 0 { // another fault has removed the nodes
			evidence.Result = nemesis.ResultSkipped
		}
		p.prove(c.ScriptAction, evidence, err)
		p.fail(err)
	})
	return c
}

// inBackground runs a proof beside the steps, unless the cluster is sequential.
func (p *player) inBackground(prove func()) {
	if cluster.IsSequential(p.scene.Cluster) {
		prove()
	} else {
		p.proofs.Go(prove)
	}
}

// reconnect ends the partitions of the selected nodes, or all if the step selects none.
func (p *player) reconnect(ctx context.Context, s selected) error {
	var ending, lasting []*playerCut
	for _, c := range p.network.cuts {
		if len(s.nodes) == 0 || len(nemesis.Without(s.nodes, c.owners...)) < len(s.nodes) {
			ending = append(ending, c)
		} else {
			lasting = append(lasting, c)
		}
	}
	if len(ending) == 0 {
		return nil
	}
	p.network.cuts = lasting
	p.restoreLinks(context.WithoutCancel(ctx), ending)
	for _, c := range ending {
		p.noteReturn(c.owners...)
	}
	if p.network.releaseDue {
		return p.release(ctx, s)
	}
	return nil
}

// restoreLinks ends partitions, except for the links that others need, and proves that in the background. If it fails,
// they last until the healing.
func (p *player) restoreLinks(ctx context.Context, cuts []*playerCut) {
	n := &p.network
	var freed []cluster.Link
	for _, c := range cuts {
		<-c.proven
		freed = append(freed, nemesis.LinksWithout(c.links, freed)...)
	}
	needed := p.cutNow()
	freed = nemesis.LinksWithout(freed, needed)
	leave := n.enter()
	began := p.now()
	err := n.partition.Restore(ctx, nemesis.LinksWithout(n.partition.Left, nemesis.LinksWithout(n.partition.Left, freed)))
	p.disturb()
	p.inBackground(func() {
		defer leave()
		var probes []cluster.Probe
		if err == nil && len(freed) > 0 {
			probes, err = n.partition.ProbeLinks(ctx, freed, func(cluster.Link) bool { return true })
		}
		for _, c := range cuts {
			o := nemesis.Outcome{Result: nemesis.ResultHealed, Links: nemesis.LinksWithout(c.links, needed)}
			o.Probes = slices.DeleteFunc(slices.Clone(probes), func(probe cluster.Probe) bool {
				return !slices.Contains(o.Links, probe.Link)
			})
			if len(o.Probes) == 0 { // another fault may have removed the nodes
				o.Links = nil
			}
			c.Heal.Start = began
			p.undo(c.ScriptAction, func() nemesis.Outcome { return o.Unless(err) })
		}
		p.fail(err)
	})
}

// probeOpenLinks proves that the links that no step has cut carry datagrams.
func (p *player) probeOpenLinks(ctx context.Context) ([]cluster.Probe, error) {
	all := p.network.partition
	open := nemesis.LinksWithout(nemesis.AllLinks(all.Nodes), all.Left)
	if cluster.TraitsOf(p.scene.Cluster).Attached != nil { // such a container loses its network when it dies
		crashed := p.where(p.nodes, func(process *playerProcess) bool { return process.crashed })
		open = nemesis.LinksWithout(open, nemesis.IsolatingLinks(all.Nodes, crashed))
	}
	return all.ProbeLinks(ctx, open, func(cluster.Link) bool { return true })
}

// cutNow returns the links that the steps have cut and not restored.
func (p *player) cutNow() (links []cluster.Link) {
	for _, c := range p.network.cuts {
		links = append(links, c.links...)
	}
	return links
}

// awaitProofs waits until all changes of links so far are proven.
func (p *player) awaitProofs() {
	for _, c := range p.network.cuts {
		<-c.proven
	}
	p.network.enter()()
}

// isCutOff reports whether a node of several can send to no other.
func (p *player) isCutOff(node string) bool {
	return len(p.nodes) > 1 && len(nemesis.LinksWithout(nemesis.Towards([]string{node}, nemesis.Without(p.nodes, node)),
		p.cutNow())) == 0
}

func (p *player) healNetwork(ctx context.Context, healed *nemesis.Outcome) error {
	if p.network.partition == nil {
		return nil
	}
	if all := p.network.partition; len(p.removal.expelled) > 0 {
		all.Links = nemesis.PresentLinks(all.Cluster, all.Links)
	}
	return merged(healed, p.network.partition.Heal(ctx))
}

func (p *player) isHolding() bool {
	return p.network.holding != nil && p.network.holding.Heal.Result != nemesis.ResultHealed
}

// hold holds the messages between a node and its peers, and the requests of clients.
func (p *player) hold(ctx context.Context, s selected) error {
	node := s.nodes[0]
	if p.network.aim != nil {
		return p.setTraps(ctx, node, p.network.aim)
	}
	links := primitive.EitherWay(p.scene, node, nemesis.Without(p.nodes, node))
	if !p.script.Has(script.Expel) { // a held request could undo the healing
		links = append(links, primitive.RequestLinks(p.scene, p.nodes)...)
	}
	return p.setTraps(ctx, node, primitive.Resetting(primitive.HoldTraps(p.scene, links)))
}

// bulkSize is the size of a packet that probably belongs to a transfer of a snapshot or of many entries.
const bulkSize = 1200

// holdTransfer adds the next large transfer from the leader to the messages that are held.
func (p *player) holdTransfer(ctx context.Context, s selected) error {
	link := cluster.Link{From: playerCluster{p, ctx}.LatestLeader(), To: s.nodes[0]}
	if !p.isHolding() || link.From == link.To {
		return errors.New(`it needs a follower, and an earlier "hold"`)
	}
	traps := p.network.traps
	transfer := cluster.Trap{Action: cluster.Hold, Link: link, Most: 1, MinSize: bulkSize,
		ResetSender: p.scene.Rand.IntN(2) == 0}
	traps.Set = append(traps.Set, transfer)
	err := traps.Network.SetTraps(ctx, []cluster.Trap{transfer})
	p.fail(err)
	return err
}

func (p *player) loseResponses(ctx context.Context, s selected) error {
	return p.setTraps(ctx, s.nodes[0], primitive.ClientTraps(p.scene, cluster.LoseResponse, s.nodes[0]))
}

// setTraps sets traps, and waits for their effect. A cluster has only one set of them.
func (p *player) setTraps(ctx context.Context, node string, set []cluster.Trap) error {
	switch {
	case p.isHolding():
		return errors.New("other messages are still held")
	case p.isAbsent(node):
		return errors.New(node + " exchanges no messages")
	}
	p.disturb()
	n := &p.network
	n.traps = &primitive.TrapSet{Executor: p.By, Network: p.scene.Cluster.(cluster.Interceptor), Set: set}
	n.holding = p.beginNamed(nemesis.HoldMessages, node)
	n.holding.Install.Effect.Network = faultspec.NetworkConnections
	err := n.traps.Arm(ctx, p.scene.View)
	p.prove(n.holding, nemesis.Outcome{Connections: &nemesis.Connections{Catches: n.traps.Catches}}, err)
	if !errors.Is(err, primitive.ErrNoTraffic) {
		p.fail(err)
	}
	return err
}

// release delivers the held bytes. If their senders were reset, it does so once no link is cut. Behind a partition, a
// receiver would not learn of the reset, and might keep a half-open connection forever.
func (p *player) release(ctx context.Context, _ selected) error {
	n := &p.network
	n.releaseDue = p.isHolding() && len(n.cuts) > 0 && primitive.ResetsSenders(n.traps.Set)
	if p.isHolding() && !n.releaseDue {
		p.releaseTraps(ctx)
		p.disturb()
	}
	return nil
}

// releaseTraps delivers the held bytes. If that fails, healing tries again.
func (p *player) releaseTraps(ctx context.Context) nemesis.Outcome {
	o := p.undo(p.network.holding, func() nemesis.Outcome { return p.network.traps.Heal(ctx) })
	o.Untested = ""
	return o
}

func (p *player) healConnections(ctx context.Context, healed *nemesis.Outcome) error {
	if p.network.traps == nil {
		return nil
	}
	return merged(healed, p.releaseTraps(ctx))
}
