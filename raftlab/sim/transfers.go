package sim

import "coup/raftnode/raft"

// sentChunk is the snapshot chunk that a leader last sent to a peer.
type sentChunk struct {
	snapshot, number uint64
	life             uint32 // incarnation of the peer's process
	answered         bool
	again            int // number of times it was resent after being answered
}

// mostRefused is how many times in a row a leader may resend a chunk that the peer has answered. Some resends are
// legitimate: a late response to an earlier chunk also causes one.
const mostRefused = 16

// judgeChunk checks an outgoing snapshot chunk. A transfer must start with the first chunk, and must make progress
// while the peer responds.
func (w *World) judgeChunk(n *node, m *raft.Message) {
	to := w.find(m.To)
	if to < 0 || m.Snapshot == nil {
		return
	}
	now := sentChunk{snapshot: m.Snapshot.Index, number: m.Chunk.Number, life: w.nodes[to].life}
	before := n.sending[m.To]
	if before.snapshot != now.snapshot && now.number > 0 {
		w.fail("L3", "%s starts sending %s the snapshot at %d with chunk %d", n.id, m.To, now.snapshot, now.number)
	}
	if before.snapshot == now.snapshot && before.number == now.number && before.life == now.life {
		now.again = before.again
		if before.answered {
			now.again++
		}
	}
	if now.again > mostRefused {
		w.fail("L3", "%s has sent %s chunk %d of the snapshot at %d %d times in a row, although each got a response", n.id, m.To,
			now.number, now.snapshot, now.again)
	}
	if n.sending == nil {
		n.sending = make(map[raft.NodeID]sentChunk)
	}
	n.sending[m.To] = now
}

// chunkAnswered records a peer's response to a chunk.
func (n *node) chunkAnswered(m *raft.Message) {
	if sent, sends := n.sending[m.From]; sends && m.Type == raft.MsgSnapshotReply {
		sent.answered = true
		n.sending[m.From] = sent
	}
}
