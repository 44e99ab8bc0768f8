package sim

import (
	"slices"

	"coup/raftnode/raft"
	"coup/raftnode/raft/quorum"
)

// A ballot records the required response to a vote, pre-vote or fetch request.
type ballot struct {
	id       uint64
	grant    bool   // whether the node must grant or reject the request
	law, why string // the rule that requires it, and the violation text; empty if either response is valid
}

// noteBallot records the required response to a vote or pre-vote request.
//
// A node must reject the request if it started on an empty disk and has not caught up, or if it has heard from its
// leader within an election timeout. With leases, that applies to any leader, including one that it may have heard from
// before it restarted (thesis, 6.4.1). If it has heard from no leader for that long, it must grant a pre-vote to any
// node whose log is at least as up to date as its own, whether or not that node is a member (thesis, 4.2.3).
func (w *World) noteBallot(n *node, m *raft.Message) {
	c, b, silence := n.replica.Core(), ballot{id: m.ID}, w.hearsNoLeader(n)
	last, _, _ := c.Entry(c.LastIndex())
	current := m.LogTerm > last || m.LogTerm == last && m.Index >= c.LastIndex()
	switch {
	case c.LastIndex() < n.disk.joined:
		b.law, b.why = "I4", "started on an empty disk and has not caught up, but votes"
	case !silence && !m.Transfer && c.Leader() == "" && w.ambientFault.drift > 0:
		b.law, b.why = "I16", "may have acknowledged a leader whose lease is still valid, but would vote"
	case m.Type == raft.MsgVote:
	case c.Leads() || c.Leader() != "" && !silence:
		b.law, b.why = "L4", "hears from its leader, which may still have a majority, but would vote"
	case silence && current && m.Term > c.Term() && len(c.Configuration().Voters) > 0:
		b.grant, b.law, b.why = true, "L1", "has no leader and no newer log, but would not vote"
	}
	n.ballots = append(n.ballots, b)
}

// judgeBallot checks a response against the recorded ballots. One turn may handle duplicates of a request both before
// and after a state change, so the response needs to satisfy only one of them.
func (w *World) judgeBallot(n *node, m *raft.Message) {
	allows := func(b ballot) bool { return b.id == m.ID && (b.law == "" || b.grant != m.Reject) }
	at := slices.IndexFunc(n.ballots, func(b ballot) bool { return b.id == m.ID })
	if at >= 0 && !slices.ContainsFunc(n.ballots, allows) {
		w.fail(n.ballots[at].law, "%s %s for %s", n.id, n.ballots[at].why, m.To)
	}
}

// judgeSilent checks a node that does not campaign although its election timeout has expired. A voter must campaign. So
// must a node that does not know its removal to be committed, because its log may be the only one that can win (thesis,
// 4.2.2).
func (w *World) judgeSilent(n *node) {
	c := n.replica.Core()
	if c.ElectionIn() > 0 || c.Leads() || c.LastIndex() < n.disk.joined {
		return
	}
	votes := c.Configuration().IsVoter(n.id)
	if at := c.ConfigurationIndex(); !votes && at > c.Commit() {
		before, err := c.BaseAt(at - 1)
		votes = err == nil && before.Configuration.IsVoter(n.id) && !c.Configuration().IsReadOnly(n.id)
	}
	if votes {
		w.fail("L1", "%s has no leader and may still be a voter, but does not campaign", n.id)
	}
}

// encouraged records a pre-vote granted to the node.
func (n *node) encouraged(m *raft.Message) {
	if m.Type != raft.MsgPreVoteReply || m.Reject || m.Term < n.forTerm {
		return
	}
	if m.Term > n.forTerm {
		n.wouldVote, n.forTerm = map[raft.NodeID]bool{n.id: true}, m.Term
	}
	n.wouldVote[m.From] = true
}

// judgeCampaign checks an outgoing vote or pre-vote request. A node must not campaign if it knows that it is no longer
// a voter (thesis, 4.2.2), or if it started on an empty disk and has not caught up. Except in a leadership transfer, a
// candidate needs a quorum of pre-votes for that exact term; otherwise it could depose a healthy leader (thesis, 9.6).
func (w *World) judgeCampaign(n *node, m *raft.Message) {
	c := n.replica.Core()
	if w.hand != nil || c.Role() != raft.Candidate && c.Role() != raft.PreCandidate {
		return
	}
	if c.LastIndex() < n.disk.joined {
		w.fail("I4", "%s started on an empty disk and campaigns at entry %d, although it joined at entry %d", n.id,
			c.LastIndex(), n.disk.joined)
	}
	if !c.Configuration().IsVoter(n.id) && c.ConfigurationIndex() <= c.Commit() {
		w.fail("L4", "%s campaigns, although it knows that it is no longer a voter", n.id)
	}
	if m.Transfer || c.Role() != raft.Candidate || c.Term() != m.Term {
		return
	}
	if n.forTerm != m.Term || c.Configuration().Quorum().Tally(n.wouldVote) != quorum.Won {
		w.fail("L4", "%s campaigns in term %d without a quorum of pre-votes for that term", n.id, m.Term)
	}
}
