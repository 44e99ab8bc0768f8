package player

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// This file has the steps on clocks and disks.

// A breakage is an action on the clock or the disk of a node.
type breakage struct {
	*nemesis.ScriptAction
	node      string // its target, which the proof writes again
	part      cluster.Part
	fault     nemesis.Installed
	endProof  context.CancelFunc
	proofOver chan struct{}
}

// toSkewClocks excludes systems that exit when their clock is wrong. The run would judge that exit before the script
// has recorded its cause.
func toSkewClocks(c cluster.Cluster) error {
	if cluster.TraitsOf(c).MaxClockOffset > 0 {
		return errors.New("a system without a limit on clock offsets")
	}
	return cmp.Or(nemesis.ToInject(c, cluster.Clock), nemesis.ToBreak(c))
}

func toSlowDisks(c cluster.Cluster) error {
	return cmp.Or(nemesis.ToInject(c, cluster.Disk), nemesis.ToBreak(c), nemesis.ToSlowSyncs(c))
}

func (p *player) shiftClock(ctx context.Context, s selected) error {
	return p.skewClock(ctx, "jump-clock", s.nodes[0], cluster.ClockFaults{Jump: s.Offset})
}

func (p *player) scaleClock(ctx context.Context, s selected) error {
	return p.skewClock(ctx, "clock-rate", s.nodes[0], cluster.ClockFaults{Rate: s.Rate})
}

// skewClock returns once the clock is wrong, and measures that in the background. A kill or a pause waits for it.
func (p *player) skewClock(ctx context.Context, fault, node string, skew cluster.ClockFaults) error {
	if err := p.checkBreakable(ctx, node, cluster.Clock); err != nil {
		return err
	}
	ordered, done := context.WithCancel(context.Background())
	clock := &primitive.SkewedClock{Broken: primitive.BrokenNode(p.scene, node), Ordered: done}
	leave := p.processes[node].enter()
	b := p.beginBreakage(fault, node, cluster.Clock, clock)
	b.Install.Clocks = map[string]cluster.ClockFaults{node: skew}
	p.proofs.Go(func() {
		defer close(b.proofOver)
		defer done()
		defer leave()
		ctx, cancel := p.By.Healing(ctx)
		defer cancel()
		var evidence nemesis.Outcome
		err := clock.Inject(ctx, skew, &evidence)
		p.prove(b.ScriptAction, evidence, err)
		p.fail(err)
	})
	<-ordered.Done()
	return nil
}

// slowSyncs delays each fsync of the nodes. An action is proven once its node has called fsync.
func (p *player) slowSyncs(ctx context.Context, s selected) error {
	for _, node := range s.nodes {
		if err := p.checkBreakable(ctx, node, cluster.Disk); err != nil {
			return err
		}
		disk := &primitive.BrokenDisk{Broken: primitive.BrokenNode(p.scene, node)}
		b := p.beginBreakage("slow-fsync", node, cluster.Disk, disk)
		if _, err := disk.Inject(ctx, cluster.DiskFaults{SyncTakes: s.Offset}); err != nil {
			close(b.proofOver)
			p.fail(err)
			return err
		}
		var waiting context.Context
		waiting, b.endProof = context.WithCancel(p.healing)
		p.work.Go(func() {
			defer close(b.proofOver)
			reports, err := disk.AwaitDelay(waiting)
			p.prove(b.ScriptAction, nemesis.Outcome{Failpoints: reports}, err)
		})
	}
	return nil
}

func (p *player) checkBreakable(ctx context.Context, node string, part cluster.Part) error {
	if slices.ContainsFunc(p.breakages, func(b *breakage) bool { return b.part == part && b.node == node }) {
		return errors.New("the " + string(part) + " of " + node + " has not been repaired")
	}
	if err := p.checkStrikable(ctx, []string{node}); err != nil || p.processes[node].resumed.Load() == 0 {
		return err
	}
	// A node that has just started may not accept faults yet.
	_, err := primitive.BrokenNode(p.scene, node).ShowsWithin(ctx, nemesis.StartTime,
		func(cluster.Failpoints) error { return nil })
	return err
}

func (p *player) beginBreakage(name, node string, part cluster.Part, fault nemesis.Installed) *breakage {
	p.disturb()
	b := &breakage{ScriptAction: p.begin(name, node), node: node, part: part, fault: fault, endProof: func() {},
		proofOver: make(chan struct{})}
	p.breakages = append(p.breakages, b)
	return b
}

// repair ends the faults of the nodes' clocks and disks. If that fails, healing tries again.
func (p *player) repair(ctx context.Context, s selected) error {
	for _, b := range p.breakages {
		if slices.Contains(s.nodes, b.node) {
			p.disarm(b.node) // a repair starts a dead node, even one whose kill at a crash point is still being proven
		}
	}
	if i := slices.IndexFunc(s.nodes, p.isHalted); i >= 0 {
		return errors.New(s.nodes[i] + " does not run")
	}
	err := p.repairNodes(ctx, s.nodes, new(nemesis.Outcome))
	p.fail(err)
	return err
}

func (p *player) healMachines(ctx context.Context, healed *nemesis.Outcome) error {
	return p.repairNodes(ctx, p.nodes, healed)
}

func (p *player) repairNodes(ctx context.Context, nodes []string, healed *nemesis.Outcome) (failed error) {
	p.breakages = slices.DeleteFunc(p.breakages, func(b *breakage) bool {
		if !slices.Contains(nodes, b.node) {
			return false
		}
		b.endProof()
		<-b.proofOver
		err := merged(healed, p.undo(b.ScriptAction, func() nemesis.Outcome { return b.fault.Heal(ctx) }))
		p.disturb()
		failed = cmp.Or(failed, err)
		return err == nil
	})
	return failed
}
