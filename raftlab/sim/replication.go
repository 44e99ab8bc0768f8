package sim

import "coup/raftnode/raft"

// judgeAppended judges what a node has committed since it was sent a message: by an append no more than that has shown
// to agree with the leader's log (paper, figure 2).
func (w *World) judgeAppended(n *node, m *raft.Message, before uint64) {
	shown, now := endOf(m), n.replica.Core().Commit()
	if m.Type == raft.MsgAppend && now > max(before, shown) && !w.options.Unchecked {
		w.fail("I8", "%s commits entry %d by an append that ends at entry %d", n.id, now, shown)
	}
}

// endOf is the last entry that an append has, or follows.
func endOf(m *raft.Message) uint64 { return m.Index + uint64(len(m.Entries)) }

// judgeAccepted judges up to where a node accepts an append: to its end, since nobody sends the rest again, and beyond
// that only what is committed (paper, figure 2).
func (w *World) judgeAccepted(n *node, m *raft.Message) {
	switch r := w.network.requests.find(m.ID); {
	case r == nil || m.Reject:
	case m.Index < r.end:
		w.fail("L3", "%s accepts an append that ends at entry %d only up to entry %d", n.id, r.end, m.Index)
	case m.Index > max(r.end, n.replica.Core().Commit()):
		w.fail("I9", "%s accepts entry %d by an append that ends at entry %d", n.id, m.Index, r.end)
	}
}

// judgeCommit judges what a leader has committed when it has done all that it could: no less than what it knows a
// quorum to hold, if that is of its term (paper, 5.3).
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
		w.fail("L2", "%s knows that a quorum holds entry %d, and has committed only %d", n.id, held, c.Commit())
	}
}

// judgeWithheld judges what a leader has sent when it has done all that it could: a peer that keeps up, and has
// answered all, is owed the next entry.
func (w *World) judgeWithheld(n *node) {
	c := n.replica.Core()
	c.Peers(func(id raft.NodeID, match, next, _ uint64) {
		if next != match+1 || next > c.LastIndex() || c.Ticks()%uint64(w.options.ElectionTicks) != 0 {
			return
		}
		if p := c.Status().Progress[id]; p.State == "replicate" && p.InFlight == 0 {
			w.fail("L3", "%s does not send %s entry %d, and all before it was answered", n.id, id, next)
		}
	})
}
