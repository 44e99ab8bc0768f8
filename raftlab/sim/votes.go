package sim

import (
	"slices"

	"coup/raftnode/raft"
	"coup/raftnode/raft/quorum"
)

// ballot is a request that a node grants or refuses, mostly one for a vote, and what it may answer.
type ballot struct {
	id       uint64
	grant    bool   // what it must do
	law, why string // that says so, and what the node did otherwise; empty where it may do either
}

// noteBallot notes a request for a vote. A node must refuse if it has lost its disk and not caught up, or if it has
// heard its leader within an election timeout. Where leaders hold leases, that is so for any leader, and for one that
// it may have heard before it started (thesis, 6.4.1). If it has heard no leader for that long, it must promise its
// vote to any node whose log is no older than its own, member or not (thesis, 4.2.3).
func (w *World) noteBallot(n *node, m *raft.Message) {
	c, b, silence := n.replica.Core(), ballot{id: m.ID}, w.hearsNoLeader(n)
	last, _, _ := c.Entry(c.LastIndex())
	current := m.LogTerm > last || m.LogTerm == last && m.Index >= c.LastIndex()
	switch {
	case c.LastIndex() < n.disk.joined:
		b.law, b.why = "I4", "began on an empty disk and has not caught up, and votes"
	case !silence && !m.Transfer && c.Leader() == "" && w.ambientFault.drift > 0:
		b.law, b.why = "I16", "may have answered a leader whose lease lasts, and would vote"
	case m.Type == raft.MsgVote:
	case c.Leads() || c.Leader() != "" && !silence:
		b.law, b.why = "L4", "hears its leader, which a majority may hear, and would vote"
	case silence && current && m.Term > c.Term() && len(c.Configuration().Voters) > 0:
		b.grant, b.law, b.why = true, "L1", "hears no leader and has no newer log, and would not vote"
	}
	n.ballots = append(n.ballots, b)
}

// judgeBallot judges the answer to a ballot. Copies of the request may have come before and after what decides it, in
// one turn.
func (w *World) judgeBallot(n *node, m *raft.Message) {
	allows := func(b ballot) bool { return b.id == m.ID && (b.law == "" || b.grant != m.Reject) }
	at := slices.IndexFunc(n.ballots, func(b ballot) bool { return b.id == m.ID })
	if at >= 0 && !slices.ContainsFunc(n.ballots, allows) {
		w.fail(n.ballots[at].law, "%s %s for %s", n.id, n.ballots[at].why, m.To)
	}
}

// judgeSilent judges a node whose election timeout is over, and that does not campaign. A voter must, and so must one
// that does not know its removal to be committed: its log may be the only one that can win (thesis, 4.2.2).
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
		w.fail("L1", "%s hears of no leader and may still be a voter, and does not campaign", n.id)
	}
}

// encouraged notes who would vote for a node.
func (n *node) encouraged(m *raft.Message) {
	if m.Type != raft.MsgPreVoteReply || m.Reject || m.Term < n.forTerm {
		return
	}
	if m.Term > n.forTerm {
		n.wouldVote, n.forTerm = map[raft.NodeID]bool{n.id: true}, m.Term
	}
	n.wouldVote[m.From] = true
}

// judgeCampaign judges a request for a vote. Whoever knows that it is no voter any more asks for none (thesis, 4.2.2),
// and whoever has lost its disk asks for none before it has caught up. Unless the leader has asked for the campaign, a
// quorum must have said that it would vote so in that very term, or a leader that others hear is deposed (thesis, 9.6).
func (w *World) judgeCampaign(n *node, m *raft.Message) {
	c := n.replica.Core()
	if w.hand != nil || c.Role() != raft.Candidate && c.Role() != raft.PreCandidate {
		return
	}
	if c.LastIndex() < n.disk.joined {
		w.fail("I4", "%s began on an empty disk and campaigns at entry %d, and it joined at entry %d", n.id,
			c.LastIndex(), n.disk.joined)
	}
	if !c.Configuration().IsVoter(n.id) && c.ConfigurationIndex() <= c.Commit() {
		w.fail("L4", "%s campaigns, and knows that it is no voter any more", n.id)
	}
	if m.Transfer || c.Role() != raft.Candidate || c.Term() != m.Term {
		return
	}
	if n.forTerm != m.Term || c.Configuration().Quorum().Tally(n.wouldVote) != quorum.Won {
		w.fail("L4", "%s campaigns in term %d, and no quorum has said that it would vote for it then", n.id, m.Term)
	}
}
