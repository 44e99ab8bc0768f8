package player

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// This file has the steps that require progress, and the rule that no step cures a stuck cluster.

// stuckFailovers is how many failovers a connected majority may go without a write before the script waits for one.
const stuckFailovers = 3

// holdIfStuck requires a write of a majority that has been left alone for long, but has acknowledged none. The next
// change could cure it. The only error is errMissed.
func (p *player) holdIfStuck(ctx context.Context) error {
	w := p.watch()
	quiet := max(p.began, p.lastChange)
	for _, n := range w.Nodes {
		quiet = max(quiet, n.Wrote)
	}
	busy := p.resumeClients != nil || p.isMaintaining() ||
		slices.ContainsFunc(p.nodes, func(node string) bool { return p.processes[node].armed.isWatching() })
	if !p.consensus || busy || w.Now-quiet < stuckFailovers*p.failover {
		return nil
	}
	if err := p.requireWrite(ctx, selected{}); errors.Is(err, liveness.ErrMissed) {
		return err
	}
	return nil
}

func (p *player) requireWrite(ctx context.Context, _ selected) error {
	test, err := p.testOfMajority()
	if err != nil {
		return err
	}
	return test.Require(ctx, liveness.Write, liveness.Written(p.scene, test.Connected))
}

func (p *player) requireCatchUp(ctx context.Context, _ selected) error {
	test, err := p.testOfMajority()
	if err != nil {
		return err
	}
	if err := test.RequireProgress(ctx, test.Connected); err != nil {
		return err
	}
	p.checkListings(ctx)
	return nil
}

// testOfMajority lets the work in the background end, and returns the test of the nodes that must make progress then.
// A script cannot accuse a correct system by requiring too much: if no nodes must, that is an error of the step.
func (p *player) testOfMajority() (liveness.Test, error) {
	if err := p.checkTestable(); err != nil {
		return liveness.Test{}, err
	}
	p.disarmAll()
	p.awaitMembers()
	p.awaitProofs()
	if !p.await(StepTimeout/2, func(nemesis.Watch) bool { return !p.isMaintaining() }) {
		return liveness.Test{}, errors.New("a maintenance call has not returned")
	}
	if err := p.checkTestable(); err != nil {
		return liveness.Test{}, err
	}
	connected := nemesis.Without(p.majority(), p.members.former()...)
	absence := reconfig.LeaderPartitioned
	if slices.ContainsFunc(p.nodes, p.isHalted) || len(p.members.former()) > 0 {
		absence = "down, partitioned or removed"
	}
	test := liveness.Test{Scene: p.scene, Connected: connected, Grace: p.lastChange - p.firstChange,
		Situation: liveness.Situation(nemesis.Without(p.nodes, connected...), absence, connected)}
	if p.script.Has(script.Exits...) {
		test.Grace += cluster.TraitsOf(p.scene.Cluster).Restart(len(p.nodes))
	}
	return test, nil
}

// checkTestable returns why no nodes have to make progress now, or nil if some do.
func (p *player) checkTestable() error {
	_, judges := p.scene.View.(liveness.Referee)
	_, watched := p.scene.Service(time.Now())
	// A node that has missed a change counts votes in the configuration before it.
	voters := nemesis.Without(p.majority(), p.members.changed...)
	switch {
	case p.healing.Err() != nil:
		return errCutShort
	case !judges || !watched:
		return errors.New("coup cannot watch the clients")
	case len(p.breakages) > 0:
		return errors.New("a clock or a disk is faulty, so the cluster need not make progress")
	case p.isHolding():
		return errors.New("messages are held, so the cluster need not make progress")
	case slices.ContainsFunc(p.maintenance.actions, func(m *maintenanceCalls) bool { return !m.stopped }):
		return errors.New("maintenance is running, so the cluster need not make progress")
	case 2*len(voters) <= len(p.nodes):
		return errors.New("no majority was connected and cleanly apart from the other running nodes")
	}
	return nil
}

// majority returns the [cleanMajority] that the steps so far have left.
func (p *player) majority() []string {
	running := slices.DeleteFunc(slices.Clone(p.nodes), p.isHalted)
	return cleanMajority(running, p.cutNow(), len(p.nodes))
}

// cleanMajority returns the running nodes that are a majority of a cluster of the given size, are connected to
// each other, and have no link with any other running node. It returns nil if there are none. A correct system may stop
// serving under a partial partition, in which a node can disrupt a leader that it cannot hear.
func cleanMajority(running []string, cut []cluster.Link, size int) []string {
	for _, node := range running {
		side := slices.DeleteFunc(slices.Clone(running), func(other string) bool {
			return slices.Contains(cut, cluster.Link{From: node, To: other})
		})
		inside := nemesis.AllLinks(side)
		across := nemesis.Between(side, nemesis.Without(running, side...))
		if 2*len(side) > size && len(nemesis.LinksWithout(inside, cut)) == len(inside) &&
			len(nemesis.LinksWithout(across, cut)) == 0 {
			return side
		}
	}
	return nil
}
