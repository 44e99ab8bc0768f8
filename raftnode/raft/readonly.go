package raft

import (
	"fmt"
	"slices"
)

// A read-only peer replicates from a follower, called its upstream. It polls for the entries committed after its own
// last entry. The upstream replies with entries or, if it has already compacted them, with snapshot chunks. Read-only
// peers do not count toward any quorum and no node tracks their progress, so they add no load to the leader. If its
// upstream stops responding, a peer switches to another.

// upstreamState is a read-only peer's view of its upstream.
type upstreamState struct {
	upstream NodeID // empty for none
	asking   bool   // a request is in flight
	idle     int    // ticks since the last request
	silence  int    // ticks since the last successful reply
}

// lost records that a request to upstream got no reply.
func (f *upstreamState) lost(upstream NodeID) {
	if upstream == f.upstream {
		f.asking = false
	}
}

// isReadOnly reports whether this node is a read-only peer. Normally the active configuration decides. Config.Upstreams
// decides if the configuration does not include this node, or describes its membership from before its disk was wiped.
func (r *Raft) isReadOnly() bool {
	c := r.inForce()
	return c.IsReadOnly(r.config.ID) || len(r.config.Upstreams) > 0 &&
		(!c.Contains(r.config.ID) || r.log.last() < r.joined)
}

func (r *Raft) tickReadOnly() {
	f := &r.upstreamState
	if f.upstream == "" || f.silence >= r.config.ElectionTicks {
		r.pickUpstream()
	}
	if f.upstream != "" && (!f.asking && f.idle >= r.config.HeartbeatTicks || f.idle >= r.config.ElectionTicks) {
		r.fetch()
	}
}

// pickUpstream chooses an upstream at random, avoiding the current one if possible.
func (r *Raft) pickUpstream() {
	// Config.Upstreams may name members that are not in this node's log yet.
	candidates := slices.Concat(r.inForce().replicated, r.config.Upstreams)
	slices.Sort(candidates)
	candidates = slices.Compact(candidates)
	var others []NodeID
	for _, id := range candidates {
		if id != r.config.ID && id != r.upstreamState.upstream {
			others = append(others, id)
		}
	}
	upstream := r.upstreamState.upstream
	if len(others) > 0 {
		upstream = others[r.random.IntN(len(others))]
	}
	r.upstreamState = upstreamState{upstream: upstream, idle: r.config.HeartbeatTicks}
}

// fetch requests the entries after this node's commit index.
func (r *Raft) fetch() {
	mine, err := r.log.at(r.log.commit)
	if err != nil {
		r.fail(err)
		return
	}
	r.upstreamState.asking, r.upstreamState.idle = true, 0
	m := Message{
		Type: MsgFetch, From: r.config.ID, To: r.upstreamState.upstream, Term: r.term,
		Index: mine.index, LogTerm: mine.term, Checksum: mine.checksum,
	}
	if r.received.Snapshot.Index > 0 {
		s := r.received.Snapshot
		m.Snapshot, m.Chunk.Number = &s, r.received.Next
	}
	r.early = append(room(r.early), m)
}

// stepFetch serves a read-only peer that is in the active configuration. A leader rejects the request while other
// members can serve it, unless the peer lacks the current configuration and so may know no other node. A node that has
// not heard from a leader also rejects it, because that node may have been removed and would never receive more
// entries.
func (r *Raft) stepFetch(m Message) error {
	now := r.inForce()
	others := slices.ContainsFunc(r.peers, r.recentlyActive)
	busy := r.role == Leader && others && m.Index >= now.index
	if busy || !now.IsReadOnly(m.From) || r.isReadOnly() || !r.hearsLeader() {
		r.reply(m, Message{Reject: true})
		return nil
	}
	if m.Index < r.log.base.Index {
		return r.replyChunk(m)
	}
	if m.Index > r.log.commit {
		r.reply(m, Message{Index: m.Index, LogTerm: m.LogTerm, Checksum: m.Checksum, Commit: r.log.commit})
		return nil
	}
	previous, err := r.log.at(m.Index)
	if err != nil {
		r.fail(err)
		return err
	}
	entries, err := r.log.slice(m.Index+1, r.log.commit+1, r.config.MaxMessageBytes)
	if err != nil {
		r.fail(err)
		return err
	}
	r.reply(m, Message{
		Index: previous.index, LogTerm: previous.term, Checksum: previous.checksum, Entries: entries, Commit: r.log.commit,
	})
	return nil
}

func (r *Raft) replyChunk(m Message) error {
	if r.install != nil {
		r.reply(m, Message{Reject: true}) // the snapshot cannot be read until it is installed
		return nil
	}
	s := r.snapshot
	number := uint64(0)
	if m.Snapshot != nil && m.Snapshot.Same(s) {
		number = m.Chunk.Number
	}
	c, err := r.log.storage.Chunk(s.Index, number)
	if err != nil {
		err = fmt.Errorf("raft: reading chunk %d of the snapshot at %d: %w", number, s.Index, err)
		r.fail(err)
		return err
	}
	r.reply(m, Message{Snapshot: &s, Chunk: c})
	return nil
}

func (r *Raft) stepFetchReply(m Message) error {
	f := &r.upstreamState
	if !r.isReadOnly() || m.From != f.upstream {
		return nil
	}
	f.asking = false
	if m.Reject {
		f.silence = r.config.ElectionTicks // switch upstreams on the next tick
		return nil
	}
	if err := checkEntries(m); err != nil {
		return err
	}
	f.silence = 0
	if m.Snapshot != nil {
		held, err := r.holds(m.From, m.Snapshot.Base)
		if err != nil {
			r.fail(err)
			return err
		}
		if !held {
			if _, err := r.receiveChunk(*m.Snapshot, m.Chunk); err != nil {
				return fmt.Errorf("raft: snapshot from %s: %w", m.From, err)
			}
		}
		r.fetch()
		return nil
	}
	if m.Index > r.log.commit || len(m.Entries) == 0 {
		return nil
	}
	if m.Index < r.log.base.Index {
		return nil // stale reply
	}
	mine, err := r.log.at(m.Index)
	if err != nil {
		r.fail(err)
		return err
	}
	fresh, err := r.findConflict(mine, m)
	if err == nil && len(fresh) > 0 {
		err = r.append(fresh...)
	}
	if err != nil {
		r.fail(err)
		return err
	}
	r.log.commit = max(r.log.commit, m.Index+uint64(len(m.Entries)))
	r.received = Received{}
	r.fetch()
	return nil
}
