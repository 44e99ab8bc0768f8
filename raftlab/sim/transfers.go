package sim

import "coup/raftnode/raft"

// sentChunk is the chunk of a snapshot that a leader has sent a peer last.
type sentChunk struct {
	snapshot, number uint64
	life             uint32 // of the peer's process
	answered         bool
	again            int // how often it was sent once more although it had been answered
}

// mostRefused is how often in a row a peer may answer a chunk and be sent it once more. A late answer to an earlier
// chunk leads to that, too.
const mostRefused = 16

// judgeChunk judges a chunk that a leader sends: a transfer begins with the first one, and gets on while both nodes
// answer.
func (w *World) judgeChunk(n *node, m *raft.Message) {
	to := w.find(m.To)
	if to < 0 || m.Snapshot == nil {
		return
	}
	now := sentChunk{snapshot: m.Snapshot.Index, number: m.Chunk.Number, life: w.nodes[to].life}
	before := n.sending[m.To]
	if before.snapshot != now.snapshot && now.number > 0 {
		w.fail("L3", "%s begins to send %s the snapshot at %d with chunk %d", n.id, m.To, now.snapshot, now.number)
	}
	if before.snapshot == now.snapshot && before.number == now.number && before.life == now.life {
		now.again = before.again
		if before.answered {
			now.again++
		}
	}
	if now.again > mostRefused {
		w.fail("L3", "%s has sent %s chunk %d of the snapshot at %d %d times in a row, and each was answered", n.id, m.To,
			now.number, now.snapshot, now.again)
	}
	if n.sending == nil {
		n.sending = make(map[raft.NodeID]sentChunk)
	}
	n.sending[m.To] = now
}

// chunkAnswered notes that a peer has answered a chunk.
func (n *node) chunkAnswered(m *raft.Message) {
	if sent, sends := n.sending[m.From]; sends && m.Type == raft.MsgSnapshotReply {
		sent.answered = true
		n.sending[m.From] = sent
	}
}
