package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
)

// This file has the actions of a round on the membership. They destroy no state: a removed node keeps its data.

// minReconfiguredNodes leaves a quorum when one node is removed and another is cut off.
const minReconfiguredNodes = 4

// toRemoveMember requires that a member can be removed and added again while all processes keep running.
func toRemoveMember(c cluster.Cluster) error {
	a := membershipAPI(c)
	if _, grows := c.(cluster.Grower); a == nil || !grows || cluster.IsSequential(c) {
		return errNoMembershipAPI
	}
	if rejoinsEmpty(a) || a.AddedFirst() || membershipFeatures(a).JoinsOnStart {
		return errRejoinsEmpty
	}
	if len(c.Nodes()) < 3 {
		return errors.New("at least 3 nodes")
	}
	return toReportLeader(c)
}

// toRemoveBystander also requires that another node can be cut off meanwhile.
func toRemoveBystander(c cluster.Cluster) error {
	if len(c.Nodes()) < minReconfiguredNodes {
		return fmt.Errorf("at least %d nodes", minReconfiguredNodes)
	}
	return toRemoveMember(c)
}

func membershipFeatures(a cluster.Administered) cluster.MembershipFeatures {
	admin := a.Administer(nil)
	defer admin.Close()
	if r, ok := admin.(cluster.Reconfigurer); ok {
		return r.Features()
	}
	return cluster.MembershipFeatures{}
}

// A removal holds the membership requests of a round. At most one member is removed at a time.
type removal struct {
	*membershipFault
	action    *RoundAction        // of the latest removal
	leader    string              // which got the latest request
	undecided bool                // that request may still take effect
	voters    []string            // as last listed
	history   *membership.History // nil unless listings are linearizable
}

// beginRemoval prepares the removal of a member. It reports whether the leader has confirmed that all are present.
func (r *round) beginRemoval(ctx context.Context, actor, leader, member string) bool {
	s := r.scene
	by, nodes := membershipAPI(s.Cluster), IDs(s.Cluster)
	if leader == "" || r.removal != nil && r.removal.action.Heal.Result != ResultHealed {
		return false
	}
	admin := by.Administer(s.Cluster.Nodes())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	if voters, err := admin.Members(ctx, leader, true); err != nil || !sameNodes(voters, nodes) {
		return false
	}
	if r.removal == nil {
		r.removal = &removal{voters: nodes, membershipFault: &membershipFault{Executor: r.By, scene: s, by: by,
			nodes: s.Cluster.(cluster.Grower), before: nodes}}
		if membershipFeatures(by).LinearizableList {
			r.removal.history = &membership.History{Version: membership.Version, Initial: membership.Config{Voters: nodes}}
		}
	}
	r.removal.Remove, r.removal.action = []string{member}, r.begin(actor, CombinationFault, member)
	r.removal.action.Install.Members = &cluster.Members{Voters: nodes}
	return true
}

// changeMember asks the leader once to remove the member of the current removal, or to add it again.
func (r *round) changeMember(ctx context.Context, op membership.Op, leader string) membership.Result {
	m, nodes := r.removal, r.scene.Cluster.Nodes()
	admin := m.by.Administer(nodes)
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	request := membership.Request{Op: op, Member: m.Remove[0], Node: leader, Invoke: r.now(), Result: membership.OK}
	var err error
	if op == membership.Remove {
		err = admin.Remove(ctx, leader, request.Member)
	} else {
		request.Deferred = membershipFeatures(m.by).Defers
		err = admin.Add(ctx, leader, nodes[slices.Index(IDs(r.scene.Cluster), request.Member)])
	}
	if errors.As(err, new(*cluster.RefusedError)) { // the listings and the healing do not rely on that
		request.Result = membership.Refused
	} else if err != nil {
		request.Result = membership.Unknown
	}
	request.Return, request.Error = r.now(), cluster.SummarizeOutput(ErrorText(err))
	if m.leader, m.undecided = leader, request.Result == membership.Unknown; m.history != nil {
		m.history.Requests = append(m.history.Requests, request)
	}
	return request.Result
}

// remove removes the node of a step, and adds it again. If it cannot confirm a change, it leaves the rest to healing.
func (t *turn) remove(ctx context.Context) bool {
	if !t.beginRemoval(ctx, t.step.Actor, t.own.Leader, t.node) {
		return false
	}
	m := t.removal
	if t.recordStart(); slices.Contains(m.action.Install.Leaders, t.node) { // a replay may have elected another node
		t.step.Rank = RankLeader
	}
	if t.stream("event").IntN(2) == 0 {
		t.announce(t.node)
	}
	if t.changeMember(ctx, membership.Remove, t.own.Leader) != membership.Refused {
		if !t.awaitMember(ctx, false) {
			return true
		}
		if t.hold(); m.history != nil { // a victim may have learned the members from a snapshot or from its disk
			t.list(ctx, Without(t.nodes[1:], t.node)[0])
		}
		if !t.addAgain(ctx, func() { t.announce(t.node) }) {
			return true
		}
	}
	t.confirmMember(ctx)
	return true
}

// addAgain asks leaders to add the removed member until one does not refuse, and reports whether there was one. It
// calls sending before each request.
func (r *round) addAgain(ctx context.Context, sending func()) (accepted bool) {
	r.await(adminTimeout+r.failover(), func(w Watch) bool {
		if leader := w.leader(0, r.removal.Remove[0]); leader != "" && !r.over() {
			sending()
			accepted = r.changeMember(ctx, membership.Add, leader) != membership.Refused
		}
		return accepted || r.over() || !Pause(r.healing, ProofPause)
	})
	return accepted
}

// awaitMember reports whether a leader lists the removed member as wanted, which decides the latest request.
func (r *round) awaitMember(ctx context.Context, wanted bool) (listed bool) {
	r.await(adminTimeout+r.failover(), func(w Watch) bool {
		if leader := w.leader(0, ""); leader != "" {
			voters := r.list(ctx, leader)
			listed = voters != nil && slices.Contains(voters, r.removal.Remove[0]) == wanted
		}
		return listed || r.over() || !Pause(r.healing, ProofPause)
	})
	r.removal.undecided = r.removal.undecided && !listed
	return listed
}

// confirmMember ends the current removal if a leader lists its member, and reports whether one does.
func (r *round) confirmMember(ctx context.Context) bool {
	if !r.awaitMember(ctx, true) {
		return false
	}
	m := r.removal
	r.undo(m.action, func() Outcome { return Outcome{Result: ResultHealed, Members: &cluster.Members{Voters: m.voters}} })
	return true
}

// list returns the voters that a node lists, or nil. It checks the listing if the system promises it to be current.
func (r *round) list(ctx context.Context, node string) []string {
	m, nodes := r.removal, IDs(r.scene.Cluster)
	admin := m.by.Administer(r.scene.Cluster.Nodes())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, responseWait)
	defer cancel()
	request := membership.Request{Op: membership.List, Node: node, Invoke: r.now(), Result: membership.OK,
		Consistency: membership.Linearizable}
	var members cluster.Members
	var err error
	if m.history != nil {
		members, err = admin.(cluster.Reconfigurer).List(ctx, node)
	} else {
		members.Voters, err = admin.Members(ctx, node, true)
	}
	strangers := Without(slices.Concat(members.Voters, members.Learners), nodes...)
	if err != nil || len(members.Voters) == 0 || len(strangers) > 0 {
		return nil
	}
	request.Return, request.Listed = r.now(), &membership.Config{Voters: slices.Sorted(slices.Values(members.Voters)),
		Learners: slices.Sorted(slices.Values(members.Learners))}
	if m.history != nil {
		m.history.Requests = append(m.history.Requests, request)
		if violation, ok := errors.AsType[*membership.Violation](m.history.Check()); ok {
			r.mu.Lock()
			r.violation = violation
			r.mu.Unlock()
		}
	}
	m.voters = request.Listed.Voters
	if a := m.action; a.Install.Result != ResultInstalled && !slices.Contains(m.voters, m.Remove[0]) {
		a.Install.Members.Voters = m.voters
		r.prove(a, Outcome{}, nil)
	}
	return m.voters
}

// healMembers adds a removed member again, and verifies that all are present.
func (r *round) healMembers(ctx context.Context) Outcome {
	m := r.removal
	if m.undecided { // the request may have been held, or queued behind a partition
		m.undecided, m.pending = false, time.Now().Add(pendingTime)
	}
	o := m.Heal(ctx)
	o.Processes = nil // the round reports the processes that it has killed
	return o
}

// unrestored returns the history of a removal that could not be undone, which ends with the failed attempts.
func (r *removal) unrestored() *membership.History {
	h := membership.History{Version: membership.Version, Initial: membership.Config{Voters: r.before}}
	if r.history != nil {
		h = *r.history
	}
	h.Requests = slices.Concat(h.Requests, r.unfinished)
	return &h
}

// listings returns the history if a listing is in it, and else nil. r may be nil.
func (r *removal) listings() *membership.History {
	if r == nil || r.history == nil || r.history.Stats().Listings == 0 {
		return nil
	}
	return r.history
}
