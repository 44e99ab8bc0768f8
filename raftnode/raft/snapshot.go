package raft

import (
	"errors"
	"fmt"
)

// sendChunk sends the next snapshot chunk to a peer. It starts over with the latest snapshot if no transfer is in
// progress, or if the snapshot being sent has been replaced.
func (r *Raft) sendChunk(p *progress) error {
	// A reply to a heartbeat that was sent before the chunk does not show that the chunk was lost.
	if r.install != nil || p.state == sending && p.readRound < p.after {
		p.waiting = true // until the snapshot is on disk and the peer has responded to a heartbeat
		return nil
	}
	if p.state != sending {
		p.send(r.snapshot)
	}
	c, err := r.log.storage.Chunk(p.snapshot.Index, p.chunk)
	if errors.Is(err, ErrSnapshotGone) {
		p.send(r.snapshot)
		c, err = r.log.storage.Chunk(p.snapshot.Index, p.chunk)
	}
	if err != nil {
		return fmt.Errorf("raft: reading chunk %d of the snapshot at %d: %w", p.chunk, p.snapshot.Index, err)
	}
	s := p.snapshot
	p.waiting, p.after = true, r.readRound+1
	r.early = append(room(r.early), Message{
		Type: MsgSnapshot, From: r.config.ID, To: p.id, Term: r.term, Epoch: p.epoch,
		ReadRound: r.readRound, Snapshot: &s, Chunk: c,
	})
	return nil
}

func (r *Raft) stepSnapshotReply(m Message) {
	p := r.progressFor(m)
	if p == nil {
		return
	}
	r.confirmRound(p, m.ReadRound)
	if p.state != sending {
		return
	}
	if m.Index > 0 {
		if m.Index <= r.log.last() && p.accepted(m.Index) {
			r.advanceCommit()
		}
		return
	}
	if m.Chunk.Number < p.snapshot.Chunks {
		p.chunk, p.waiting, p.after = m.Chunk.Number, false, 0
	}
}

func (r *Raft) stepSnapshot(m Message) error {
	if m.Snapshot == nil {
		return fmt.Errorf("raft: a snapshot from %s is missing", m.From)
	}
	if err := r.follow(m); err != nil {
		return err
	}
	held, err := r.holds(m.From, m.Snapshot.Base)
	if err != nil {
		r.fail(err)
		return err
	}
	if held {
		r.reply(m, Message{Index: r.log.commit})
		return nil
	}
	// Ignore a late chunk from a transfer that a newer one has superseded.
	if r.receivedFrom == m.From && m.Snapshot.Index < r.received.Snapshot.Index {
		return nil
	}
	r.receivedFrom = m.From
	installed, err := r.receiveChunk(*m.Snapshot, m.Chunk)
	switch {
	case err != nil:
		r.reply(m, Message{Chunk: Chunk{Number: r.received.Next}})
		return fmt.Errorf("raft: snapshot from %s: %w", m.From, err)
	case installed:
		r.reply(m, Message{Index: m.Snapshot.Index})
	default:
		r.reply(m, Message{Chunk: Chunk{Number: r.received.Next}})
	}
	return nil
}

// holds reports whether the log already has every entry that a snapshot with base b covers. If so, it marks those
// entries as committed.
func (r *Raft) holds(from NodeID, b Base) (bool, error) {
	if b.Index <= r.log.commit {
		return true, nil
	}
	if b.Index > r.log.last() {
		return false, nil
	}
	mine, err := r.log.at(b.Index)
	if err != nil || mine.term != b.Term {
		return false, err
	}
	if mine.checksum != b.Checksum {
		return false, r.diverged(mine, from, b.Checksum)
	}
	r.log.commit = b.Index
	r.received = Received{}
	return true, nil
}

// receiveChunk accepts the next chunk, and installs the snapshot after the last one. A chunk of a different snapshot
// restarts the transfer. Corrupt and out-of-order chunks are discarded.
func (r *Raft) receiveChunk(s Snapshot, c Chunk) (installed bool, err error) {
	if r.install != nil {
		return false, nil // do not overwrite the chunks of a snapshot that is about to be installed
	}
	if r.received.Snapshot.Index == 0 || !r.received.Snapshot.Same(s) {
		r.received = Received{Snapshot: s}
	}
	have := &r.received
	if c.Number != have.Next {
		return false, nil
	}
	if sum := NextContentChecksum(have.Checksum, c.Data); sum != c.Checksum {
		return false, fmt.Errorf("chunk %d fails its checksum: %08x, not %08x", c.Number, sum, c.Checksum)
	}
	if have.Next+1 == s.Chunks && c.Checksum != s.ContentChecksum {
		*have = Received{}
		return false, fmt.Errorf("the whole fails its checksum: %08x, not %08x", c.Checksum, s.ContentChecksum)
	}
	r.receivedChunks = append(r.receivedChunks, ReceivedChunk{s, c})
	have.Next, have.Checksum = have.Next+1, c.Checksum
	if have.Next < s.Chunks {
		return false, nil
	}
	r.install, r.snapshot, r.received = &s, s, Received{}
	r.log.restore(s.Base)
	r.configurations = append(r.configurations[:0:0], at(s.Index, s.Configuration))
	return true, nil
}

// Snapshotted tells the core that the driver has published a snapshot of its own state.
func (r *Raft) Snapshotted(s Snapshot) {
	if s.Index > r.snapshot.Index {
		r.snapshot = s
	}
}

// BaseAt returns the base of a log that begins after index, which must be an applied entry. A snapshot of the state
// at index has the same base.
func (r *Raft) BaseAt(index uint64) (Base, error) {
	m, err := r.log.at(index)
	if err != nil {
		return Base{}, err
	}
	b := Base{Index: m.index, Term: m.term, Checksum: m.checksum}
	for _, c := range r.configurations {
		if c.index <= index {
			b.Configuration = c.Configuration
		}
	}
	return b, nil
}

// Truncatable returns the index up to which the log may be compacted. The latest snapshot covers that index, and the
// last keep applied entries are retained. A leader also retains the entries that active peers still need, up to the
// last spare entries. The result is never below the base index.
func (r *Raft) Truncatable(keep, spare uint64) uint64 {
	to := min(r.snapshot.Index, r.log.applied-min(keep, r.log.applied))
	needed := to
	for _, p := range r.peers {
		if r.recentlyActive(p) {
			needed = min(needed, max(p.match, p.snapshot.Index))
		}
	}
	if last := r.log.last(); last > spare {
		needed = max(needed, last-spare)
	}
	return max(r.log.base.Index, min(to, needed))
}

// Truncated tells the core that the driver has compacted the log up to b, which must come from BaseAt.
func (r *Raft) Truncated(b Base) {
	r.log.truncated(b)
	kept := r.configurations[:0:0]
	for i, c := range r.configurations {
		if c.index > b.Index {
			kept = append(kept, c)
		} else if i+1 == len(r.configurations) || r.configurations[i+1].index > b.Index {
			c.index = b.Index
			kept = append(kept, c)
		}
	}
	r.configurations = kept
}

// Sending reports whether this leader is sending a snapshot to an active peer. Taking a newer snapshot would force that
// peer to start over.
func (r *Raft) Sending() bool {
	for _, p := range r.peers {
		if p.state == sending && r.recentlyActive(p) {
			return true
		}
	}
	return false
}
