package player

import (
	"context"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/reconfig"
)

// This file sends the changes of members, and proves them by listings. Its functions run in the queue of requests, or
// while that is idle.

// A memberChange is a request that was sent.
type memberChange struct {
	roles.Step
	action *nemesis.ScriptAction
}

// changeNames holds the name of the action for each request.
var changeNames = map[membership.Op]string{
	membership.Remove: nemesis.RemoveMember, membership.Add: nemesis.AddVoter, membership.AddLearner: nemesis.AddLearner,
	membership.Promote: nemesis.PromoteMember, membership.Demote: nemesis.DemoteMember,
	roles.Replace: nemesis.ReplaceMember,
}

func evidenceOf(members membership.Config) *cluster.Members {
	return &cluster.Members{Voters: members.Voters, Learners: members.Learners}
}

// sender returns the driver that sends and records all requests of the script.
func (p *player) sender() *reconfig.Driver {
	if p.members.sender == nil {
		p.members.sender = reconfig.NewDriver(p.scene)
	}
	return p.members.sender
}

// openDriver precedes each change. It reports whether a leader has confirmed that all nodes were voters before the
// first.
func (p *player) openDriver(ctx context.Context, leader string) bool {
	if p.members.driver != nil {
		return true
	}
	driver := p.sender()
	if listed := driver.List(ctx, leader); listed == nil || !listed.Equal(driver.Original()) {
		return false
	}
	p.members.driver = driver
	return true
}

// beginChange records that a request is about to be sent. Its action lasts until the original members are listed.
func (p *player) beginChange(step roles.Step) *nemesis.ScriptAction {
	a := p.beginNamed(changeNames[step.Op], step.Nodes()...)
	a.Install.Members = evidenceOf(p.members.listed)
	p.members.changes = append(p.members.changes, memberChange{step, a})
	return a
}

// sendChange sends a request to the leader, waits for a listing that shows its effect, and updates the model.
func (p *player) sendChange(ctx context.Context, leader string, step roles.Step) membership.Result {
	m := &p.members
	before := m.listed
	certain := !m.driver.Undecided()
	m.silence = unansweredRequest{}
	a := p.beginChange(step)
	result := m.driver.Send(ctx, leader, step)
	if result == membership.Refused && step.Op != membership.Remove && !step.ShownBy(before) {
		result = p.sendAgain(ctx, step)
	}
	patience := reconfig.AdminTimeout + p.failover
	switch result {
	case membership.Refused:
		a.Install.Result = nemesis.ResultSkipped
		p.list(ctx, leader) // it must have had no effect
		return result
	case membership.Unknown: // the next steps have often made it fail
		patience = p.failover
	}
	known := membership.Unknown
	shown := p.awaitListing(ctx, patience, step)
	if !shown && result == membership.Unknown {
		m.silence = unansweredRequest{a.Install.Start, step.Nodes()}
	}
	if shown && certain {
		// Unless listings are linearizable, a majority confirms only the voters.
		confirmed := m.driver.ChecksListings() || !slices.Equal(before.Voters, m.listed.Voters)
		if confirmed && !step.ShownBy(before) {
			m.driver.Decide()
		}
		if result == membership.OK || m.driver.ChecksListings() && !m.driver.Undecided() {
			known = membership.OK
		}
		p.endChangesIfRestored()
	}
	m.model = m.model.After(step, known)
	return result
}

// sendAgain repeats a request for as long as leaders refuse it, as they may while its node is still catching up.
func (p *player) sendAgain(ctx context.Context, step roles.Step) membership.Result {
	result := membership.Refused
	p.await(2*p.failover, func(w nemesis.Watch) bool {
		if !nemesis.Pause(p.healing, nemesis.ProofPause) {
			return true
		}
		if leader := w.Leader(0, ""); leader != "" {
			result = p.members.driver.Send(ctx, leader, step)
		}
		return result != membership.Refused
	})
	return result
}

// awaitListing reports whether a leader lists the members as some steps leave them.
func (p *player) awaitListing(ctx context.Context, limit time.Duration, steps ...roles.Step) (shown bool) {
	missing := func(step roles.Step) bool { return !step.ShownBy(p.members.listed) }
	p.await(limit, func(w nemesis.Watch) bool {
		if leader := w.Leader(0, ""); leader != "" {
			shown = p.list(ctx, leader) && !slices.ContainsFunc(steps, missing)
		}
		return shown || !nemesis.Pause(p.healing, nemesis.ProofPause)
	})
	return shown
}

// list reports whether a node lists the members. It checks the listing if the system promises it to be current.
func (p *player) list(ctx context.Context, node string) bool {
	listed := p.members.driver.List(ctx, node)
	if listed != nil {
		p.noteListing(*listed)
	}
	return listed != nil
}

// noteListing proves the changes that a listing shows.
func (p *player) noteListing(listed membership.Config) {
	m := &p.members
	p.noteViolation(m.driver.Violation())
	m.listed = listed
	for _, c := range m.changes {
		if c.action.Install.Result == nemesis.ResultIndeterminate && c.ShownBy(listed) {
			c.action.Install.Members = evidenceOf(listed)
			p.prove(c.action, nemesis.Outcome{}, nil)
		}
	}
}

// endChangesIfRestored ends the actions of all changes if the latest listing has the original members for good.
func (p *player) endChangesIfRestored() {
	m := &p.members
	if m.driver.Undecided() || !m.listed.Equal(m.driver.Original()) {
		return
	}
	for _, c := range m.changes {
		p.undo(c.action, func() nemesis.Outcome {
			return nemesis.Outcome{Result: nemesis.ResultHealed, Members: evidenceOf(m.listed)}
		})
	}
	m.changes = nil
}

// checkListings asks the connected voters for the members, which they may have learned from a snapshot or from their
// disks.
func (p *player) checkListings(ctx context.Context) {
	m := &p.members
	if m.driver == nil || !m.driver.ChecksListings() {
		return
	}
	for _, node := range p.majority() {
		if slices.Contains(m.model.Voters(), node) {
			p.list(ctx, node)
		}
	}
}
