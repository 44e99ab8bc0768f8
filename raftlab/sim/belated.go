package sim

import (
	"slices"

	"coup/raftnode/raft"
)

// belated holds back the votes and pre-votes granted to a candidate. They are delivered when the node sends the same
// kind of request in a later term, ahead of any response to that request. A node that counted a vote from another term
// would be elected without a quorum.
type belated struct {
	term   uint64 // term whose responses are held back; 0 for none
	drawn  uint64 // latest term for which it was decided whether to hold them
	grants []*packet
}

// belate inspects an outgoing message. A new campaign releases the responses held from earlier campaigns, and may be
// chosen to have its own responses held.
func (w *World) belate(n *node, m *raft.Message) {
	if m.Type != raft.MsgPreVote && m.Type != raft.MsgVote || m.Term <= n.belated.drawn {
		return
	}
	b, t := &n.belated, &w.ambientFault
	b.grants = slices.DeleteFunc(b.grants, func(p *packet) bool {
		due := p.m.Type == m.Type+1
		if due {
			w.queue.push(w.now, work{packet: p})
		}
		return due
	})
	if m.Type == raft.MsgVote {
		if b.term, b.drawn = 0, m.Term; t.campaigns.hit(t.belated) {
			b.term = m.Term
		}
	}
}

// comesLate reports whether an arriving packet is a granted vote or pre-vote that must be held back, and if so holds
// it.
func (w *World) comesLate(p *packet) bool {
	n, m := w.nodes[p.to], &p.m
	if m.Type != raft.MsgPreVoteReply && m.Type != raft.MsgVoteReply || m.Reject || m.Term != n.belated.term ||
		w.ambientFault.belated == 0 || n.replica.Core().Role() != raft.Candidate {
		return false
	}
	w.reached.Held++
	n.belated.grants = append(n.belated.grants, p)
	return true
}
