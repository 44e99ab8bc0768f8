package player

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/reconfig"
)

// keptVoters is how many voters a race must leave alone, so that a correct cluster survives any outcome of it.
const keptVoters = 2

// race asks the latest leader to remove the selected members and to add the other nodes, all at once. That leader need
// not be able to commit. Unlike single requests, these may leave no majority of which progress could be required.
func (p *player) race(ctx context.Context, s selected) error {
	m := &p.members
	if m.race.Send != nil {
		m.race.Send(p.leader)
		return nil
	}
	p.awaitMembers()
	leader := playerCluster{p, ctx}.LatestLeader()
	if p.isHalted(leader) {
		return errors.New("the latest leader, " + leader + ", is not running")
	}
	if !p.openDriver(ctx, leader) {
		return errors.New("it could not confirm that all nodes were voters")
	}
	var steps []roles.Step
	after := m.planned
	for _, node := range s.nodes {
		step := roles.Step{Op: membership.Add, Node: node}
		if m.listed.Contains(node) {
			step.Op = membership.Remove
		}
		steps = append(steps, step)
		after = after.After(step, membership.Unknown)
	}
	if len(after.Steady()) < keptVoters {
		return errors.New("it would leave fewer than two of the original voters alone")
	}
	m.planned = after
	m.requested = true
	p.request(ctx, func(ctx context.Context, sending func()) { p.sendRace(ctx, leader, steps, sending) })
	return nil
}

// sendRace sends the requests of a race, and proves them by the listings of whichever node leads afterward.
func (p *player) sendRace(ctx context.Context, leader string, steps []roles.Step, sending func()) {
	m := &p.members
	var actions []*nemesis.ScriptAction
	for _, step := range steps {
		actions = append(actions, p.beginChange(step))
	}
	sending()
	results := m.driver.Race(ctx, leader, steps)
	var acknowledged []roles.Step
	for i, result := range results {
		if result == membership.OK {
			acknowledged = append(acknowledged, steps[i])
		}
		if result == membership.Refused {
			actions[i].Install.Result = nemesis.ResultSkipped
		} else {
			m.model = m.model.After(steps[i], membership.Unknown)
		}
	}
	if !slices.ContainsFunc(results, func(r membership.Result) bool { return r != membership.Refused }) {
		m.refused = cmp.Or(m.refused, "raced changes, all of which the leader refused")
	}
	p.awaitListing(ctx, reconfig.AdminTimeout+p.failover, acknowledged...)
}
