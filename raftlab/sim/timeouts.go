package sim

import "coup/raftnode/raft"

// mostElectionTicks is how many of the shortest election timeouts a node waits for at most before it campaigns: two,
// and one more after it has stepped down.
const mostElectionTicks = 3

// judgeTimeout judges how long a node is about to wait for a leader: that bounds how long a fail-over takes.
func (w *World) judgeTimeout(n *node) {
	c := n.replica.Core()
	if in := c.ElectionIn(); !c.Leads() && w.hand == nil && in > mostElectionTicks*w.options.ElectionTicks {
		w.fail("L1", "%s hears of no leader and campaigns only in %d ticks, with election timeouts of %d", n.id, in,
			w.options.ElectionTicks)
	}
}

// hears notes when a node hears its leader.
func (n *node) hears(m *raft.Message) {
	c := n.replica.Core()
	switch m.Type {
	case raft.MsgAppend, raft.MsgHeartbeat, raft.MsgSnapshot:
		if c.Leader() == m.From && c.Term() == m.Term {
			n.heard = c.Ticks()
		}
	}
}

// hearsNoLeader reports whether an election timeout has passed since a node heard a leader, and since it started.
func (w *World) hearsNoLeader(n *node) bool {
	return n.replica.Core().Ticks()-n.heard >= uint64(w.options.ElectionTicks)
}

// contact is the tick at which a peer has answered its leader last, and that of the latest request that it answered.
type contact struct{ answered, asked uint64 }

// byQuorum is the latest tick that a leader's contacts with a quorum reach. With itself it has one now.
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

// answered notes when a peer has answered its leader. What it said as an earlier member does not count, nor does a late
// answer to the candidate that the leader was.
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

// judgeStepDown judges a node that led a term until time passed. It may give up only when no quorum has answered it
// within an election timeout, itself included (thesis, 6.2), or when it has led for as long as it may.
func (w *World) judgeStepDown(n *node, term uint64) {
	c := n.replica.Core()
	if c.Leads() || c.Term() != term || w.operators.raft.MaxLeaderTicks > 0 {
		return
	}
	if heard := w.byQuorum(n, answeredAt); heard > 0 && c.Ticks()-heard < uint64(w.options.ElectionTicks) {
		w.fail("L4", "%s steps down in term %d although a quorum has just answered it", n.id, term)
	}
}

// judgeTransferred judges what came of a message in the term before it: a word to campaign counts in its own term
// alone, for a later leader may hold a lease (thesis, 3.10).
func (w *World) judgeTransferred(n *node, m *raft.Message, before uint64) {
	if m.Type == raft.MsgTimeoutNow && m.Term < before && n.replica.Core().Term() > before {
		w.fail("I16", "%s campaigns in term %d because the leader of term %d told it to, and term %d had begun", n.id,
			n.replica.Core().Term(), m.Term, before)
	}
}

// mostHandOver is how many election timeouts a transfer may take, or the end of a leadership: a leader gives up a
// transfer after one.
const mostHandOver = 2

// handsOver notes that a leader has begun a transfer.
func (n *node) handsOver() {
	n.handing, n.handingIn = max(1, n.replica.Core().Ticks()), n.replica.Core().Term()
}

// judgeHandOver judges how long a transfer lasts, for meanwhile a leader takes no commands (thesis, 3.10): one that it
// was told to begin or, where leaderships have an end, the one that it then begins by itself. before is the term in
// which it led before time passed.
func (w *World) judgeHandOver(n *node, before uint64) {
	if w.hand != nil {
		return
	}
	c, most := n.replica.Core(), mostHandOver*w.options.ElectionTicks
	if lasts := c.Ticks() - n.handing; n.handing != 0 && c.Leads() && c.Term() == n.handingIn &&
		lasts < uint64(w.options.ElectionTicks) && c.Status().Transferee == "" {
		w.fail("orders", "%s has given up a transfer of leadership after %d ticks, before an election timeout was over", n.id,
			lasts)
	}
	if longest := w.operators.raft.MaxLeaderTicks; longest > 0 {
		if n.ledIn != before {
			n.ledIn, n.ledFor = before, 0
		}
		if n.ledFor++; c.Leads() && c.Term() == before && n.ledFor > longest+most {
			w.fail("L2", "%s leads for %d ticks, and was to hand leadership over after %d", n.id, n.ledFor, longest)
		}
		return
	}
	if n.handing == 0 || c.Ticks()-n.handing <= uint64(most) {
		return
	}
	n.handing = 0
	if to := c.Status().Transferee; to != "" {
		w.fail("L2", "%s still waits for %s to take over after %d election timeouts, and takes no commands",
			n.id, to, mostHandOver)
	}
}

// noteLeadership notes since when a node leads.
func (n *node) noteLeadership() {
	if c := n.replica.Core(); c.Leads() && c.Term() != n.leads {
		n.leads, n.leadsSince = c.Term(), c.Ticks()
	}
}

// mayEndItself reports whether a leader was told to end itself after some time, and has led for as long. One that is
// cut off before steps down.
func (w *World) mayEndItself(n *node) bool {
	c, told := n.replica.Core(), w.operators.raft
	return told.MaxLeaderTicks > 0 && told.AtMaxLeaderTicks == raft.Exit && n.leads == c.Term() &&
		c.Ticks()-n.leadsSince >= uint64(told.MaxLeaderTicks)
}

// judgeRemoved judges a leader that is no voter any more: it steps down as soon as that is committed (thesis, 4.2.2).
func (w *World) judgeRemoved(n *node) {
	c := n.replica.Core()
	if !c.Leads() || w.hand != nil || c.ConfigurationIndex() > c.Commit() {
		return
	}
	if now := c.Configuration(); !now.Joint() && !now.IsVoter(n.id) {
		w.fail("L2", "%s leads term %d on, and knows that it is no voter any more", n.id, c.Term())
	}
}
