package player

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// This file has the steps that send membership requests. They destroy no state: a removed node keeps its data.

// sendTime is how long a step waits until its request is sent. The next step then races with that request.
const sendTime = 300 * time.Millisecond

// playerMembers holds the membership requests of a script. They are made one after another in the background, because
// the next steps may be there to keep them from committing.
type playerMembers struct {
	changed []string      // the members that a step has tried to remove
	idle    chan struct{} // closed once the latest request has ended; nil before the first

	// These belong to the requests until they are idle.
	removal *removal // nil before the first
	refused string   // a member whose removal was refused
}

// former returns the node that may not be a member now, if there is one. The requests must be idle.
func (m *playerMembers) former() []string {
	if m.removal == nil || m.removal.action.Heal.Result == nemesis.ResultHealed {
		return nil
	}
	return []string{m.removal.member}
}

// toRemoveMember requires that a member can be removed and added again while all processes keep running.
func toRemoveMember(c cluster.Cluster) error {
	a := reconfig.API(c)
	if _, grows := c.(cluster.Grower); a == nil || !grows || cluster.IsSequential(c) {
		return reconfig.ErrNoMembershipAPI
	}
	if reconfig.RejoinsEmpty(a) || a.AddedFirst() || reconfig.Features(a).JoinsOnStart {
		return reconfig.ErrRejoinsEmpty
	}
	if len(c.Nodes()) < 3 {
		return errors.New("at least 3 nodes")
	}
	return nemesis.ToReportLeader(c)
}

func toTransferLeadership(c cluster.Cluster) error {
	if a := reconfig.API(c); a == nil || cluster.IsSequential(c) || !reconfig.Features(a).Transfers {
		return errors.New("a system that can transfer its leadership")
	}
	return nemesis.ToReportLeader(c)
}

// request queues a request, and waits briefly until that calls sending or ends.
func (p *player) request(ctx context.Context, send func(ctx context.Context, sending func())) {
	p.disturb()
	previous, done := p.members.idle, make(chan struct{})
	p.members.idle = done
	sent, sending := context.WithCancel(p.healing)
	p.work.Go(func() {
		defer close(done)
		defer sending()
		if previous != nil {
			<-previous
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), StepTimeout)
		defer cancel()
		if p.healing.Err() == nil {
			send(ctx, sending)
		}
	})
	nemesis.Pause(sent, sendTime)
}

// awaitMembers waits until all requests have ended.
func (p *player) awaitMembers() {
	if p.members.idle != nil {
		<-p.members.idle
	}
}

// connectedLeader returns a leader that can commit a request.
func (p *player) connectedLeader() (string, error) {
	if !p.mayHaveQuorum() {
		return "", errNoQuorum
	}
	return p.awaitLeaderAmong(slices.DeleteFunc(slices.Clone(p.nodes), p.isAbsent), electionFailovers*p.failover)
}

func (p *player) remove(ctx context.Context, s selected) error {
	member := s.nodes[0]
	leader, err := p.connectedLeader()
	if err != nil {
		return err
	}
	p.members.changed = append(p.members.changed, member)
	p.request(ctx, func(ctx context.Context, sending func()) {
		if slices.Contains(p.members.former(), member) {
			return
		}
		if !p.beginRemoval(ctx, leader, member) {
			p.members.refused = member
			return
		}
		sending()
		switch p.changeMember(ctx, membership.Remove, leader) {
		case membership.Refused:
			p.members.refused = member
			p.confirmMember(ctx)
		case membership.Unknown: // the next steps have often made it fail
			p.awaitMember(ctx, false, p.failover)
		default:
			p.awaitMember(ctx, false, reconfig.AdminTimeout+p.failover)
		}
	})
	return nil
}

func (p *player) add(ctx context.Context, s selected) error {
	member := s.nodes[0]
	if !slices.Contains(p.members.changed, member) {
		return nil
	}
	p.request(ctx, func(ctx context.Context, sending func()) {
		if !slices.Contains(p.members.former(), member) {
			return
		}
		// A removal that is still undecided is left to the healing.
		if p.members.removal.action.Install.Result != nemesis.ResultInstalled && !p.awaitMember(ctx, false, p.failover) {
			return
		}
		if !p.members.removal.Undecided() && p.addAgain(ctx, sending) {
			p.confirmMember(ctx)
		}
	})
	return nil
}

func (p *player) transfer(ctx context.Context, s selected) error {
	successor := s.nodes[0]
	leader, err := p.connectedLeader()
	if err != nil || leader == successor {
		return err
	}
	p.request(ctx, func(ctx context.Context, sending func()) {
		if slices.Contains(p.members.former(), successor) {
			return
		}
		admin := reconfig.API(p.scene.Cluster).Administer(p.scene.Cluster.Nodes())
		defer admin.Close()
		ctx, cancel := context.WithTimeout(ctx, 2*p.failover)
		defer cancel()
		a := p.beginNamed(nemesis.TransferLeadership, successor)
		sending()
		err := admin.(cluster.Transferrer).Transfer(ctx, leader, successor)
		if reconfig.ResultOf(err) == membership.Refused {
			a.Install.Result = nemesis.ResultSkipped
			return
		}
		leads := func(w nemesis.Watch) bool { return w.Leader(a.Install.Start, "") == successor }
		if p.await(p.failover, leads) {
			p.prove(a, nemesis.Outcome{}, nil)
			a.Heal.Leaders = []string{successor}
		} else {
			p.prove(a, nemesis.Outcome{}, fmt.Errorf("%s did not become the leader", successor))
		}
		p.undo(a, func() nemesis.Outcome { return nemesis.Outcome{Result: nemesis.ResultHealed} })
	})
	return nil
}

// checkListings asks the connected members for the members, which they may have learned from a snapshot or from their
// disks. The requests must be idle.
func (p *player) checkListings(ctx context.Context) {
	if m := p.members.removal; m != nil && m.ChecksListings() {
		for _, node := range nemesis.Without(p.majority(), p.members.former()...) {
			p.list(ctx, node)
		}
	}
}

// healMembers adds a removed member again if all else is healed, and adds the listings to the outcome.
func (p *player) healMembers(ctx context.Context, o nemesis.Outcome) nemesis.Outcome {
	m := p.members.removal
	if m == nil {
		return o
	}
	record := o.Combination
	if o.Result == nemesis.ResultHealed {
		restored := m.Heal(ctx)
		o = o.Merge(restored)
		record.Unrestored = o.Result != nemesis.ResultHealed
		record.Voters = m.voters
	}
	o.Combination = record
	if h := m.History(); h.Stats().Listings > 0 || record.Unrestored { // otherwise nothing could be checked
		o.Membership = h
	}
	return o
}
