package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// This file has the steps that send membership requests. They destroy no state: a removed node keeps its data.

// sendTime is how long a step waits until its request is sent. The next step then races with that request.
const sendTime = 300 * time.Millisecond

// playerMembers holds the membership requests of a script. They are made one after another in the background, because
// the next steps may be there to keep them from committing.
type playerMembers struct {
	planned    roles.Model       // assumes that the requests that have not ended will have unknown outcomes
	requested  bool              // a step has changed the members, or has tried to
	leaving    []string          // the nodes that may exit at any moment, because they were removed
	idle       chan struct{}     // closed once the latest request has ended; nil before the first
	unanswered unansweredRequest // silence, when the requests were last idle
	race       reconfig.Race     // zero unless the script is one of concurrent-reconfig, whose driver has the requests

	// These belong to the requests until they are idle.
	sender  *reconfig.Driver // nil before the first
	driver  *reconfig.Driver // the same, once the members may change and so must be restored; nil until then
	model   roles.Model
	listed  membership.Config // by a majority, most recently
	changes []memberChange    // since the members were last seen to be the original ones
	refused string            // a clause on the first request that was refused
	silence unansweredRequest // the latest request, if neither a response nor a listing has shown its outcome
}

// An unansweredRequest is the zero value if there is none.
type unansweredRequest struct {
	at    time.Duration
	nodes []string
}

// reset sets the members, which all nodes know.
func (m *playerMembers) reset(nodes []string, members membership.Config) {
	m.model = roles.New(nodes, members)
	m.planned = m.model
	m.listed = members
}

// memberOps holds the request of each step that changes a member.
var memberOps = map[script.Form]membership.Op{
	script.Remove: membership.Remove, script.Add: membership.Add, script.AddLearner: membership.AddLearner,
	script.Promote: membership.Promote, script.Demote: membership.Demote, script.Replace: roles.Replace,
	script.AddSpareVoter: membership.Add, script.AddSpareLearner: membership.AddLearner,
}

// toChangeMembers requires a system whose members change only on request.
func toChangeMembers(c cluster.Cluster) error {
	if _, grows := c.(cluster.Grower); reconfig.API(c) == nil || !grows || cluster.IsSequential(c) {
		return reconfig.ErrNoMembershipAPI
	}
	if reconfig.Features(c).JoinsOnStart { // a majority of its members may lack the data
		return errors.New("a system with a request to add a member")
	}
	if len(c.Nodes()) < 3 {
		return errors.New("at least 3 nodes")
	}
	return nemesis.ToReportLeader(c)
}

// toRejoin requires that a member can be removed and added again while all processes keep running.
func toRejoin(c cluster.Cluster) error {
	if a := reconfig.API(c); a != nil && (reconfig.RejoinsEmpty(a) || a.AddedFirst()) {
		return reconfig.ErrRejoinsEmpty
	}
	return toChangeMembers(c)
}

// having requires a feature of the membership API. system describes one that has it.
func having(system string, has func(cluster.MembershipFeatures) bool) nemesis.Ability {
	return func(c cluster.Cluster) error {
		if reconfig.API(c) == nil || cluster.IsSequential(c) || !has(reconfig.Features(c)) {
			return errors.New(system)
		}
		return nemesis.ToReportLeader(c)
	}
}

var (
	toHaveLearners = having("a system with learners", func(f cluster.MembershipFeatures) bool { return f.Learners })
	toDemote       = having("a system that can demote a voter", func(f cluster.MembershipFeatures) bool { return f.Demotes })
	toReplace      = having("a system that can replace a voter in one request",
		func(f cluster.MembershipFeatures) bool { return f.Replaces })
	toMove = having("a system whose members can change their address",
		func(f cluster.MembershipFeatures) bool { return f.Moves })
	toTransferLeadership = having("a system that can transfer its leadership",
		func(f cluster.MembershipFeatures) bool { return f.Transfers })
)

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
		p.members.planned = p.members.model
		p.members.unanswered = p.members.silence
	}
}

// connectedLeader returns a leader that can commit a request.
func (p *player) connectedLeader() (string, error) {
	if !p.mayHaveQuorum() {
		return "", errNoQuorum
	}
	return p.awaitLeaderAmong(slices.DeleteFunc(slices.Clone(p.nodes), p.isAbsent), electionFailovers*p.failover)
}

// changeMember queues the request of a step, unless the cluster might not survive it.
func (p *player) changeMember(ctx context.Context, s selected) error {
	step := roles.Step{Op: memberOps[s.Form], Node: s.nodes[0]}
	if s.Form == script.Replace {
		step.Node, step.Old = s.others[0], s.nodes[0]
	}
	after := p.members.planned.After(step, membership.Unknown)
	if !after.Tolerates() {
		return errors.New("too few voters would be left for a majority of every configuration so far")
	}
	leader, err := p.connectedLeader()
	if err != nil {
		return err
	}
	p.members.planned = after
	p.members.requested = true
	queued := p.now()
	p.request(ctx, func(ctx context.Context, sending func()) {
		leader := cmp.Or(p.watch().Leader(queued, ""), leader)
		if !p.openDriver(ctx, leader) {
			p.members.refused = cmp.Or(p.members.refused, "could not confirm that all nodes were voters")
			return
		}
		sending()
		if p.sendChange(ctx, leader, step) == membership.Refused {
			p.members.refused = cmp.Or(p.members.refused, fmt.Sprintf("asked to %s %s, which the leader refused",
				s.Form.Verb(), s.nodes[0]))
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
	queued := p.now()
	p.request(ctx, func(ctx context.Context, sending func()) {
		leader := cmp.Or(p.watch().Leader(queued, ""), leader)
		if leader == successor {
			return
		}
		if !slices.Contains(p.members.model.Voters(), successor) {
			p.members.refused = cmp.Or(p.members.refused, "could not transfer to "+successor+", which may have no vote")
			return
		}
		ctx, cancel := context.WithTimeout(ctx, 2*p.failover)
		defer cancel()
		a := p.beginNamed(nemesis.TransferLeadership, successor)
		sending()
		if p.sender().Transfer(ctx, leader, successor) == membership.Refused {
			a.Install.Result = nemesis.ResultSkipped
			p.members.refused = cmp.Or(p.members.refused, "asked to transfer to "+successor+", which the leader refused")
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

// healMembers restores the original members if all else is healed, and adds the requests to the outcome.
func (p *player) healMembers(ctx context.Context, o nemesis.Outcome) nemesis.Outcome {
	m := &p.members
	if m.driver == nil {
		return o
	}
	record := o.Combination
	if o.Result == nemesis.ResultHealed {
		o = o.Merge(m.driver.Heal(ctx))
		record.Unrestored = o.Result != nemesis.ResultHealed
		record.Voters = m.listed.Voters
	}
	o.Combination = record
	if h := m.driver.History(); h.Stats().Listings > 0 || record.Unrestored { // otherwise nothing could be checked
		o.Membership = h
	}
	return o
}
