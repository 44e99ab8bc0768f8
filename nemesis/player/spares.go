package player

import (
	"context"
	"errors"
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/liveness"
	"coup/nemesis/script"
)

// This file has the steps of script.Preparations. They come before all faults, so nothing runs beside them, and each
// waits until all members have caught up. If one fails, the script ends.

// prepare makes the driver at the first such step.
func (p *player) prepare(ctx context.Context) error {
	if p.members.driver != nil {
		return nil
	}
	if !liveness.CanTest(p.scene) {
		return errors.New("coup cannot watch the clients")
	}
	driver := p.sender()
	if err := driver.Control(ctx); err != nil {
		return err
	}
	p.members.driver = driver
	p.members.requested = true
	return nil
}

// addSpare makes a new node, and adds it to the members if the step says so.
func (p *player) addSpare(ctx context.Context, s selected) error {
	if err := nemesis.RoomForOne(p.scene.Cluster); err != nil {
		return err
	}
	if err := p.prepare(ctx); err != nil {
		return err
	}
	m := &p.members
	spare, err := m.driver.NewSpare(ctx)
	if err != nil {
		return err
	}
	p.resolver.Name(s.Name, []string{spare})
	if s.Form == script.StartSpare {
		return p.adoptSpare(ctx, spare)
	}
	step := roles.Step{Op: memberOps[s.Form], Node: spare}
	p.beginChange(step)
	if err := m.driver.Admit(ctx, step); err != nil {
		return err
	}
	if p.noteListing(m.driver.Members()); p.Violation() != nil {
		return p.Violation()
	}
	p.adoptNodes()
	return m.driver.RequireAllCatchUp(ctx, spare+" had just been added, and all nodes were connected")
}

// adoptSpare records the start of a node that is no member. Clients may be waiting for it from now on.
func (p *player) adoptSpare(ctx context.Context, spare string) error {
	a := p.beginNamed(nemesis.StartSpare, spare)
	a.Install.Members = evidenceOf(p.members.listed)
	p.adoptNodes()
	states, err := p.By.InState(ctx, []string{spare}, "running")
	p.prove(a, nemesis.Outcome{Processes: states}, err)
	return err
}

// adoptNodes makes the new nodes available to the steps.
func (p *player) adoptNodes() {
	p.findNodes()
	p.members.reset(p.nodes, p.members.listed)
	p.processes[p.nodes[len(p.nodes)-1]].resumed.Store(int64(p.now()))
}

// move makes a voter return at another address. No other node may fail meanwhile, because a majority that has not
// applied the new address cannot reach that voter.
func (p *player) move(ctx context.Context, s selected) error {
	member := s.nodes[0]
	if !slices.Contains(p.members.planned.Voters(), member) {
		return errors.New(member + " is not a voter")
	}
	if !canMove(p.scene.Cluster) {
		return errors.New("the environment cannot give a node another address")
	}
	if err := p.prepare(ctx); err != nil {
		return err
	}
	if err := p.crash(ctx, s); err != nil {
		return err
	}
	a := p.beginNamed(nemesis.MoveMember, member)
	err := p.members.driver.Move(ctx, member)
	p.prove(a, nemesis.Outcome{Members: evidenceOf(p.members.listed)}, err)
	if err := errors.Join(err, p.restart(ctx, s)); err != nil {
		return err
	}
	return p.members.driver.RequireAllCatchUp(ctx, member+" had returned at another address")
}

// canMove is no ability, because only a cluster whose nodes exist can tell.
func canMove(c cluster.Cluster) bool {
	mover, moves := c.(cluster.Mover)
	return moves && mover.CanMove()
}

// sparesFor returns how many spare nodes a random script may make. Two let three voters become five.
func sparesFor(c cluster.Cluster) int {
	if len(c.Nodes()) == 3 && nemesis.RoomFor(func(now int) int { return now + 2 })(c) == nil {
		return 2
	}
	return 1
}
