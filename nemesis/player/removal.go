package player

import (
	"context"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// A removal holds the membership requests of a script. At most one member is removed at a time.
type removal struct {
	*reconfig.Driver
	member string                // of the latest removal
	action *nemesis.ScriptAction // of the same
	voters []string              // as last listed
}

// beginRemoval prepares the removal of a member. It reports whether the leader has confirmed that all are present.
func (p *player) beginRemoval(ctx context.Context, leader, member string) bool {
	nodes := nemesis.IDs(p.scene.Cluster)
	if len(p.members.former()) > 0 {
		return false
	}
	m := p.members.removal
	if m == nil {
		m = &removal{Driver: reconfig.NewDriver(p.scene), voters: nodes}
	}
	if !reconfig.SameNodes(m.Voters(ctx, leader), nodes) {
		return false
	}
	p.members.removal = m
	m.member = member
	m.action = p.beginNamed(nemesis.RemoveMember, member)
	m.action.Install.Members = &cluster.Members{Voters: nodes}
	return true
}

// changeMember asks the leader once to remove the member of the current removal, or to add it again.
func (p *player) changeMember(ctx context.Context, op membership.Op, leader string) membership.Result {
	return p.members.removal.Send(ctx, leader, op, p.members.removal.member)
}

// addAgain asks leaders to add the removed member until one does not refuse, and reports whether there was one. It
// calls sending before each request.
func (p *player) addAgain(ctx context.Context, sending func()) (accepted bool) {
	p.await(reconfig.AdminTimeout+p.failover, func(w nemesis.Watch) bool {
		if leader := w.Leader(0, p.members.removal.member); leader != "" {
			sending()
			accepted = p.changeMember(ctx, membership.Add, leader) != membership.Refused
		}
		return accepted || !nemesis.Pause(p.healing, nemesis.ProofPause)
	})
	return accepted
}

// awaitMember reports whether a leader lists the removed member as wanted, which decides the latest request.
func (p *player) awaitMember(ctx context.Context, wanted bool, limit time.Duration) (listed bool) {
	p.await(limit, func(w nemesis.Watch) bool {
		if leader := w.Leader(0, ""); leader != "" {
			voters := p.list(ctx, leader)
			listed = voters != nil && slices.Contains(voters, p.members.removal.member) == wanted
		}
		return listed || !nemesis.Pause(p.healing, nemesis.ProofPause)
	})
	if listed {
		p.members.removal.Decide()
	}
	return listed
}

// confirmMember ends the current removal if a leader lists its member, and reports whether one does.
func (p *player) confirmMember(ctx context.Context) bool {
	if !p.awaitMember(ctx, true, reconfig.AdminTimeout+p.failover) {
		return false
	}
	m := p.members.removal
	p.undo(m.action, func() nemesis.Outcome {
		return nemesis.Outcome{Result: nemesis.ResultHealed, Members: &cluster.Members{Voters: m.voters}}
	})
	return true
}

// list returns the voters that a node lists, or nil. It checks the listing if the system promises it to be current.
func (p *player) list(ctx context.Context, node string) []string {
	m := p.members.removal
	voters := m.Voters(ctx, node)
	if voters == nil {
		return nil
	}
	if violation := m.Violation(); violation != nil {
		p.mu.Lock()
		p.violation = violation
		p.mu.Unlock()
	}
	m.voters = voters
	if a := m.action; a.Install.Result != nemesis.ResultInstalled && !slices.Contains(voters, m.member) {
		a.Install.Members.Voters = voters
		p.prove(a, nemesis.Outcome{}, nil)
	}
	return voters
}
