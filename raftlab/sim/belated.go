package sim

import (
	"slices"

	"coup/raftnode/raft"
)

// belated is what a candidate was granted and has not heard. It arrives when the node asks for the same in a later
// term, before any answer to that can: a promise that is counted for another term elects a node without a quorum.
type belated struct {
	term   uint64 // of the campaign whose answers are held; 0 for none
	drawn  uint64 // the latest one for which that was drawn
	grants []*packet
}

// belate looks at what a node sends: a campaign may be one whose answers come late, and ends the wait for earlier ones.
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

// comesLate holds a packet that is about to arrive, if it is to come late.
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
