package sim

import "coup/raftnode/raft"

// mostElectionTicks is the longest that a node may wait before it campaigns, in minimum election timeouts: two, plus
// one after it has stepped down.
const mostElectionTicks = 3

// judgeTimeout checks a node's remaining election timeout, which bounds the failover time.
func (w *World) judgeTimeout(n *node) {
	c := n.replica.Core()
	if in := c.ElectionIn(); !c.Leads() && w.hand == nil && in > mostElectionTicks*w.options.ElectionTicks {
		w.fail("L1", "%s has no leader, but waits %d ticks before it campaigns, with an election timeout of %d", n.id, in,
			w.options.ElectionTicks)
	}
}

// hears records the tick at which a node hears from its leader.
func (n *node) hears(m *raft.Message) {
	c := n.replica.Core()
	switch m.Type {
	case raft.MsgAppend, raft.MsgHeartbeat, raft.MsgSnapshot:
		if c.Leader() == m.From && c.Term() == m.Term {
			n.heard = c.Ticks()
		}
	}
}

// hearsNoLeader reports whether an election timeout has passed since the node started or last heard from a leader.
func (w *World) hearsNoLeader(n *node) bool {
	return n.replica.Core().Ticks()-n.heard >= uint64(w.options.ElectionTicks)
}

// A contact holds two ticks of the leader: when a peer last responded, and when the latest request that the peer
// answered was sent.
type contact struct{ answered, asked uint64 }

// byQuorum returns the latest tick that a leader's contacts with a quorum have all reached. The leader is always in
// contact with itself.
func (w *World) byQuorum(n *node, tick func(contact) uint64) uint64 {
	c := n.replica.Core()
	return c.Configuration().Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return c.Ticks()
		}
		if at := w.find(id); at >= 0 {
			return tick(n.contacts[at])
		}
		return 0
	})
}

func answeredAt(c contact) uint64 { return c.answered }
func askedAt(c contact) uint64    { return c.asked }

// answered records a peer's response to its leader. It ignores responses from an earlier membership of the peer, and
// late responses to the leader's campaign.
func (n *node) answered(m *raft.Message, r *request) {
	c := n.replica.Core()
	if r == nil || !c.Leads() || m.Term != c.Term() || m.Type == raft.MsgPreVoteReply || m.Type == raft.MsgVoteReply {
		return
	}
	c.Peers(func(id raft.NodeID, _, _, epoch uint64) {
		if id == m.From && epoch == m.Epoch {
			n.contacts[r.to] = contact{c.Ticks(), max(r.tick, n.contacts[r.to].asked)}
		}
	})
}

// judgeStepDown checks a node that was the leader of term before the latest tick. It may step down only if no quorum,
// counting itself, has responded within an election timeout (thesis, 6.2), or if leadership has a time limit.
func (w *World) judgeStepDown(n *node, term uint64) {
	c := n.replica.Core()
	if c.Leads() || c.Term() != term || w.operators.raft.MaxLeaderTicks > 0 {
		return
	}
	if heard := w.byQuorum(n, answeredAt); heard > 0 && c.Ticks()-heard < uint64(w.options.ElectionTicks) {
		w.fail("L4", "%s steps down in term %d, although a quorum has just responded to it", n.id, term)
	}
}

// judgeTransferred checks that a node, whose term was before, ignored a MsgTimeoutNow from an earlier term. A later
// leader may hold a lease (thesis, 3.10).
func (w *World) judgeTransferred(n *node, m *raft.Message, before uint64) {
	if m.Type == raft.MsgTimeoutNow && m.Term < before && n.replica.Core().Term() > before {
		w.fail("I16", "%s campaigns in term %d at the request of the leader of term %d, although term %d had begun", n.id,
			n.replica.Core().Term(), m.Term, before)
	}
}

// mostHandOver is the maximum duration, in election timeouts, of a leadership transfer or of the handover at the
// leadership time limit. A leader aborts a transfer after one timeout.
const mostHandOver = 2

// handsOver records that a leader has started a leadership transfer.
func (n *node) handsOver() {
	n.handing, n.handingIn = max(1, n.replica.Core().Ticks()), n.replica.Core().Term()
}

// judgeHandOver checks the duration of a leadership transfer, during which the leader accepts no commands (thesis,
// 3.10). It covers both requested transfers and those that a leader starts at its time limit. The argument before is
// the term that the node led before the latest tick.
func (w *World) judgeHandOver(n *node, before uint64) {
	if w.hand != nil {
		return
	}
	c, most := n.replica.Core(), mostHandOver*w.options.ElectionTicks
	if lasts := c.Ticks() - n.handing; n.handing != 0 && c.Leads() && c.Term() == n.handingIn &&
		lasts < uint64(w.options.ElectionTicks) && c.Status().Transferee == "" {
		w.fail("orders", "%s abandoned a leadership transfer after %d ticks, before an election timeout had passed", n.id,
			lasts)
	}
	if longest := w.operators.raft.MaxLeaderTicks; longest > 0 {
		if n.ledIn != before {
			n.ledIn, n.ledFor = before, 0
		}
		if n.ledFor++; c.Leads() && c.Term() == before && n.ledFor > longest+most {
			w.fail("L2", "%s has led for %d ticks, but should have transferred leadership after %d", n.id, n.ledFor, longest)
		}
		return
	}
	if n.handing == 0 || c.Ticks()-n.handing <= uint64(most) {
		return
	}
	n.handing = 0
	if to := c.Status().Transferee; to != "" {
		w.fail("L2", "%s is still waiting for %s to take over after %d election timeouts, and accepts no commands",
			n.id, to, mostHandOver)
	}
}

// noteLeadership records the tick at which a node became leader.
func (n *node) noteLeadership() {
	if c := n.replica.Core(); c.Leads() && c.Term() != n.leads {
		n.leads, n.leadsSince = c.Term(), c.Ticks()
	}
}

// mayEndItself reports whether a leader is configured to exit at its time limit and has reached that limit. A leader
// that is isolated earlier steps down instead.
func (w *World) mayEndItself(n *node) bool {
	c, told := n.replica.Core(), w.operators.raft
	return told.MaxLeaderTicks > 0 && told.AtMaxLeaderTicks == raft.Exit && n.leads == c.Term() &&
		c.Ticks()-n.leadsSince >= uint64(told.MaxLeaderTicks)
}

// judgeRemoved checks that a leader steps down as soon as a configuration in which it is not a voter is committed
// (thesis, 4.2.2).
func (w *World) judgeRemoved(n *node) {
	c := n.replica.Core()
	if !c.Leads() || w.hand != nil || c.ConfigurationIndex() > c.Commit() {
		return
	}
	if now := c.Configuration(); !now.Joint() && !now.IsVoter(n.id) {
		w.fail("L2", "%s keeps leading term %d, although it knows that it is no longer a voter", n.id, c.Term())
	}
}
