package player

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/script"
)

// This file has the steps that require progress, and the rule that no step cures a stuck cluster.

// stuckFailovers is how many failovers a connected majority may go without a write before the script waits for one.
const stuckFailovers = 3

// holdIfStuck requires a write of a cluster that has been left alone for long, but has acknowledged none. The next
// change could cure it. The only error is errMissed.
func (p *player) holdIfStuck(ctx context.Context) error {
	w := p.watch()
	quiet := max(p.began, p.lastChange)
	for _, n := range w.Nodes {
		quiet = max(quiet, n.Wrote)
	}
	busy := p.resumeClients != nil || p.isMaintaining() ||
		slices.ContainsFunc(p.nodes, func(node string) bool { return p.processes[node].armed.isWatching() })
	patience := stuckFailovers * p.failover
	if !p.consensus {
		traits := cluster.TraitsOf(p.scene.Cluster)
		patience += traits.Start + traits.Restart(len(p.nodes))
	}
	if !p.consensus && !p.isWhole() || busy || w.Now-quiet < patience {
		return nil
	}
	if err := p.requireWrite(ctx, selected{}); errors.Is(err, liveness.ErrMissed) {
		return err
	}
	return nil
}

// isWhole reports whether the steps have left all nodes running, connected and in their roles. Even a system without
// consensus must then make progress.
func (p *player) isWhole() bool {
	return !p.builtIn && !cluster.IsSequential(p.scene.Cluster) && !p.members.requested && len(p.network.cuts) == 0 &&
		!slices.ContainsFunc(p.nodes, p.isAbsent)
}

// changesMayHang reports whether the leader has left a request unanswered although the nodes that it concerns were
// connected, and no fault has followed. The next one could cure that leader, whereas healing must make a change.
func (p *player) changesMayHang() bool {
	u := p.members.unanswered
	return u.at >= p.lastChange && u.nodes != nil && len(nemesis.Without(u.nodes, p.majority()...)) == 0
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
	if p.members.driver == nil {
		return test.RequireProgress(ctx, test.Connected)
	}
	if err := p.members.driver.RequireCatchUp(ctx, test, p.members.model.Certain()); err != nil {
		return err
	}
	p.checkListings(ctx)
	return nil
}

// requireRemoval requires the connected majority to remove a voter that it cannot reach, or else a learner.
func (p *player) requireRemoval(ctx context.Context, _ selected) error {
	test, err := p.testOfMajority()
	if err != nil {
		return err
	}
	m := &p.members
	var kept []string
	stops := toRejoin(p.scene.Cluster) != nil
	if stops { // its exit would look like a failure to restart or to resume it
		kept = p.where(p.nodes, func(process *playerProcess) bool { return process.down != nil || process.paused != nil })
	}
	down := nemesis.Without(p.nodes, test.Connected...)
	step, possible := m.model.Removal(down, kept)
	if !possible {
		return errors.New("there is no partitioned voter, and no learner, that could be removed")
	}
	leader, err := p.connectedLeader()
	if err != nil {
		return err
	}
	if !p.openDriver(ctx, leader) {
		return errors.New("it could not confirm that all nodes were voters")
	}
	if m.requested = true; stops {
		m.leaving = append(m.leaving, step.Node)
	}
	voters := nemesis.Without(m.model.Steady(), down...)
	m.model = m.model.After(step, membership.Unknown)
	m.planned = m.model
	p.beginChange(step)
	defer p.disturb()
	if err := m.driver.RequireRemoval(ctx, test, voters, step); err != nil {
		return err
	}
	p.awaitListing(ctx, p.failover, step)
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
	strangers := slices.Concat(p.members.model.Strangers(), p.members.leaving, p.removal.nodes())
	connected := nemesis.Without(p.majority(), strangers...)
	absence := "partitioned"
	if slices.ContainsFunc(p.nodes, p.isHalted) || len(strangers) > 0 {
		absence = "down, partitioned or removed"
	}
	test := liveness.Test{Scene: p.scene, Connected: connected, Grace: p.lastChange - p.firstChange,
		Situation: liveness.Situation(nemesis.Without(p.nodes, connected...), absence, connected)}
	if p.script.Has(script.Exits...) {
		test.Grace += cluster.TraitsOf(p.scene.Cluster).Restart(len(p.nodes)) + p.startTimeLeft(connected)
	}
	if p.script.Has(script.StartSpare, script.Expel) { // its node may begin without any data
		test.Grace += cluster.TraitsOf(p.scene.Cluster).Start
	}
	return test, nil
}

// startTimeLeft returns how much longer some restarted nodes may take until they serve.
func (p *player) startTimeLeft(nodes []string) (left time.Duration) {
	for _, node := range nodes {
		if resumed := time.Duration(p.processes[node].resumed.Load()); resumed > 0 {
			left = max(left, resumed+cluster.TraitsOf(p.scene.Cluster).Start-p.now())
		}
	}
	return left
}

// checkTestable returns why no nodes have to make progress now, or nil if some do.
func (p *player) checkTestable() error {
	_, judges := p.scene.View.(liveness.Referee)
	_, watched := p.scene.Service(time.Now())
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
	case p.majority() == nil:
		return errors.New("no majority was connected and cleanly apart from the other running nodes")
	}
	return p.checkRemainingVoters()
}

// majority returns the clean side that has a majority of every configuration so far, or nil. A node that has missed a
// change counts votes in the configuration before it.
func (p *player) majority() []string { return p.cleanSide(p.members.planned.Tolerates) }

// cleanSide returns the [cleanMajority] that the steps so far have left. serves reports whether the cluster has a
// majority without some nodes.
func (p *player) cleanSide(serves func(down ...string) bool) []string {
	running := slices.DeleteFunc(slices.Clone(p.nodes), p.isHalted)
	isMajority := func(side []string) bool { return serves(nemesis.Without(p.nodes, side...)...) }
	return cleanMajority(running, p.cutNow(), isMajority)
}

// cleanMajority returns the running nodes that are a majority, are connected to each other, and have no link with any
// other running node. It returns nil if there are none. A correct system may stop serving under a partial partition, in
// which a node can disrupt a leader that it cannot hear.
func cleanMajority(running []string, cut []cluster.Link, isMajority func(side []string) bool) []string {
	for _, node := range running {
		side := slices.DeleteFunc(slices.Clone(running), func(other string) bool {
			return slices.Contains(cut, cluster.Link{From: node, To: other})
		})
		inside := nemesis.AllLinks(side)
		across := nemesis.Between(side, nemesis.Without(running, side...))
		if isMajority(side) && len(nemesis.LinksWithout(inside, cut)) == len(inside) &&
			len(nemesis.LinksWithout(across, cut)) == 0 {
			return side
		}
	}
	return nil
}
