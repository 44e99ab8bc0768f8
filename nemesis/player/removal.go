package player

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// listWait bounds the wait for one listing of the members.
const listWait = 1500 * time.Millisecond

// A removal holds the membership requests of a script. At most one member is removed at a time.
type removal struct {
	*reconfig.ActiveChange
	action    *nemesis.ScriptAction // of the latest removal
	undecided bool                  // the latest request may still take effect
	voters    []string              // as last listed
	history   *membership.History   // nil unless listings are linearizable
}

// beginRemoval prepares the removal of a member. It reports whether the leader has confirmed that all are present.
func (p *player) beginRemoval(ctx context.Context, leader, member string) bool {
	s := p.scene
	by, nodes := reconfig.API(s.Cluster), nemesis.IDs(s.Cluster)
	if len(p.members.former()) > 0 {
		return false
	}
	admin := by.Administer(s.Cluster.Nodes())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, reconfig.AdminTimeout)
	defer cancel()
	if voters, err := admin.Members(ctx, leader, true); err != nil || !reconfig.SameNodes(voters, nodes) {
		return false
	}
	if p.members.removal == nil {
		restorer := reconfig.NewActiveChange(s, by, nodes)
		p.members.removal = &removal{voters: nodes, ActiveChange: restorer}
		if reconfig.Features(by).LinearizableList {
			p.members.removal.history = &membership.History{Version: membership.Version,
				Initial: membership.Config{Voters: nodes}}
		}
	}
	m := p.members.removal
	m.Remove = []string{member}
	m.action = p.beginNamed(nemesis.RemoveMember, member)
	m.action.Install.Members = &cluster.Members{Voters: nodes}
	return true
}

// changeMember asks the leader once to remove the member of the current removal, or to add it again.
func (p *player) changeMember(ctx context.Context, op membership.Op, leader string) membership.Result {
	m, nodes := p.members.removal, p.scene.Cluster.Nodes()
	admin := m.API.Administer(nodes)
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, reconfig.AdminTimeout)
	defer cancel()
	request := membership.Request{Op: op, Member: m.Remove[0], Node: leader, Invoke: p.now(), Result: membership.OK}
	var err error
	if op == membership.Remove {
		err = admin.Remove(ctx, leader, request.Member)
	} else {
		request.Deferred = reconfig.Features(m.API).Defers
		err = admin.Add(ctx, leader, nodes[slices.Index(nemesis.IDs(p.scene.Cluster), request.Member)])
	}
	if errors.As(err, new(*cluster.RefusedError)) { // the listings and the healing do not rely on that
		request.Result = membership.Refused
	} else if err != nil {
		request.Result = membership.Unknown
	}
	request.Return, request.Error = p.now(), cluster.SummarizeOutput(nemesis.ErrorText(err))
	if m.undecided = request.Result == membership.Unknown; m.history != nil {
		m.history.Requests = append(m.history.Requests, request)
	}
	return request.Result
}

// addAgain asks leaders to add the removed member until one does not refuse, and reports whether there was one. It
// calls sending before each request.
func (p *player) addAgain(ctx context.Context, sending func()) (accepted bool) {
	p.await(reconfig.AdminTimeout+p.failover, func(w nemesis.Watch) bool {
		if leader := w.Leader(0, p.members.removal.Remove[0]); leader != "" {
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
			listed = voters != nil && slices.Contains(voters, p.members.removal.Remove[0]) == wanted
		}
		return listed || !nemesis.Pause(p.healing, nemesis.ProofPause)
	})
	p.members.removal.undecided = p.members.removal.undecided && !listed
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
	m, nodes := p.members.removal, nemesis.IDs(p.scene.Cluster)
	admin := m.API.Administer(p.scene.Cluster.Nodes())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, listWait)
	defer cancel()
	request := membership.Request{Op: membership.List, Node: node, Invoke: p.now(), Result: membership.OK,
		Consistency: membership.Linearizable}
	var members cluster.Members
	var err error
	if m.history != nil {
		members, err = admin.(cluster.Reconfigurer).List(ctx, node)
	} else {
		members.Voters, err = admin.Members(ctx, node, true)
	}
	strangers := nemesis.Without(slices.Concat(members.Voters, members.Learners), nodes...)
	if err != nil || len(members.Voters) == 0 || len(strangers) > 0 {
		return nil
	}
	request.Return, request.Listed = p.now(), &membership.Config{Voters: slices.Sorted(slices.Values(members.Voters)),
		Learners: slices.Sorted(slices.Values(members.Learners))}
	if m.history != nil {
		m.history.Requests = append(m.history.Requests, request)
		if violation, ok := errors.AsType[*membership.Violation](m.history.Check()); ok {
			p.mu.Lock()
			p.violation = violation
			p.mu.Unlock()
		}
	}
	m.voters = request.Listed.Voters
	if a := m.action; a.Install.Result != nemesis.ResultInstalled && !slices.Contains(m.voters, m.Remove[0]) {
		a.Install.Members.Voters = m.voters
		p.prove(a, nemesis.Outcome{}, nil)
	}
	return m.voters
}

// unrestored returns the history of a removal that could not be undone, which ends with the failed attempts.
func (r *removal) unrestored() *membership.History {
	h := membership.History{Version: membership.Version, Initial: membership.Config{Voters: r.Before}}
	if r.history != nil {
		h = *r.history
	}
	h.Requests = slices.Concat(h.Requests, r.Unfinished)
	return &h
}

// listings returns the history if a listing is in it, and else nil.
func (r *removal) listings() *membership.History {
	if r.history == nil || r.history.Stats().Listings == 0 {
		return nil
	}
	return r.history
}
