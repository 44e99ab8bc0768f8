package sim

import "coup/raftnode/raft"

// judgeAppended checks a node's commit index after it received a message. An append may advance the commit index only
// through the entries that it proved to match the leader's log (paper, figure 2).
func (w *World) judgeAppended(n *node, m *raft.Message, before uint64) {
	shown, now := endOf(m), n.replica.Core().Commit()
	if m.Type == raft.MsgAppend && now > max(before, shown) && !w.options.Unchecked {
		w.fail("I8", "%s commits entry %d after an append that ends at entry %d", n.id, now, shown)
	}
}

// endOf returns the index of an append's last entry or, if it has none, of the preceding entry.
func endOf(m *raft.Message) uint64 { return m.Index + uint64(len(m.Entries)) }

// judgeAccepted checks the index in a successful append response. It must cover the whole append, since the leader does
// not resend the rest, and may exceed it only up to the commit index (paper, figure 2).
func (w *World) judgeAccepted(n *node, m *raft.Message) {
	switch r := w.network.requests.find(m.ID); {
	case r == nil || m.Reject:
	case m.Index < r.end:
		w.fail("L3", "%s accepts an append that ends at entry %d, but acknowledges only up to entry %d", n.id, r.end, m.Index)
	case m.Index > max(r.end, n.replica.Core().Commit()):
		w.fail("I9", "%s acknowledges entry %d after an append that ends at entry %d", n.id, m.Index, r.end)
	}
}

// judgeCommit checks, at the end of a turn, that a leader has committed every entry of its term that it knows a quorum
// to hold (paper, 5.3).
func (w *World) judgeCommit(n *node) {
	c := n.replica.Core()
	if !c.Leads() || c.Commit() == c.LastIndex() || w.hand != nil {
		return
	}
	held := c.Configuration().Quorum().Committed(func(id raft.NodeID) (holds uint64) {
		if id == n.id {
			return c.LastIndex()
		}
		c.Peers(func(peer raft.NodeID, match, _, _ uint64) {
			if peer == id {
				holds = match
			}
		})
		return holds
	})
	if term, _, found := c.Entry(held); held > c.Commit() && found && term == c.Term() {
		w.fail("L2", "%s knows that a quorum has entry %d, but has committed only up to %d", n.id, held, c.Commit())
	}
}

// judgeWithheld checks that an idle leader has sent the next entry to each peer that is replicating normally and has no
// appends in flight.
func (w *World) judgeWithheld(n *node) {
	c := n.replica.Core()
	c.Peers(func(id raft.NodeID, match, next, _ uint64) {
		if next != match+1 || next > c.LastIndex() || c.Ticks()%uint64(w.options.ElectionTicks) != 0 {
			return
		}
		if p := c.Status().Progress[id]; p.State == "replicate" && p.InFlight == 0 {
			w.fail("L3", "%s does not send %s entry %d, although all earlier entries were acknowledged", n.id, id, next)
		}
	})
}
