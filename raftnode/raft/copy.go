package raft

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
)

// Copy returns a core in the same state that reads its log from storage, which must have the same content as the
// original's. The two cores share no mutable state. Copy panics if it is called between Ready and Advance.
func (r *Raft) Copy(storage Storage) *Raft {
	if r.lastReady.out {
		panic("raft: Copy between Ready and Advance")
	}
	c := *r
	c.config.Storage, c.log.storage = storage, storage
	c.random = rand.New(rand.NewPCG(c.config.Seed, r.now))
	c.log.tail, c.early, c.messages = slices.Clip(r.log.tail), slices.Clip(r.early), slices.Clip(r.messages)
	c.configurations = slices.Clone(r.configurations)
	c.votes = maps.Clone(r.votes)
	c.peers = make(peers, len(r.peers))
	for i, p := range r.peers {
		q := *p
		q.flights = slices.Clip(p.flights)
		c.peers[i] = &q
	}
	c.reads, c.asked = slices.Clone(r.reads), slices.Clone(r.asked)
	c.lease.rounds = slices.Clone(r.lease.rounds)
	return &c
}

// longAgo is a number of ticks that exceeds every timeout in the core.
const longAgo = 1 << 20

// Still normalizes the core's time-dependent state, so that two cores that differ only in timing become equal.
// Afterwards no timeout is about to fire, a follower last heard from its leader long ago, and a leader has just heard
// from every peer. Still also loads the whole log into memory, so that the batching of appends does not depend on when
// the node last restarted. All appended entries must be durable.
func (r *Raft) Still() {
	if l := &r.log; l.last() > l.base.Index {
		entries, err := l.storage.Entries(l.base.Index+1, l.last()+1, math.MaxInt)
		r.fail(err)
		l.tail, l.offset, l.bytes = slices.Clip(entries), l.base.Index+1, dataOf(entries)
	}
	r.now, r.heardLeader = longAgo, 0
	r.electionElapsed, r.timeout, r.heartbeatElapsed, r.ticksAsLeader, r.transfer.ticks = 0, longAgo, 0, 0, 0
	r.busy, r.lease = r.now, lease{}
	for _, p := range r.peers {
		p.heard = r.now
	}
}

// AppendState appends to b an encoding of the state that determines the core's behavior, excluding time, settings and
// the content of its storage. names lists all nodes. Nodes are encoded by their position in names, so two cores that
// differ only in node names can have the same encoding.
func (r *Raft) AppendState(b []byte, names []NodeID) []byte {
	number := func(values ...uint64) {
		for _, v := range values {
			b = binary.AppendUvarint(b, v)
		}
	}
	name := func(id NodeID) uint64 { return uint64(slices.Index(names, id) + 1) }
	yes := func(v bool) uint64 {
		if v {
			return 1
		}
		return 0
	}
	number(uint64(r.role), name(r.leader), r.log.commit, r.log.applied, name(r.receivedFrom),
		name(r.upstreamState.upstream), yes(r.upstreamState.asking))
	if r.role == PreCandidate || r.role == Candidate {
		for _, id := range names {
			vote, voted := r.votes[id]
			number(yes(voted) + yes(vote))
		}
	}
	if r.role == Leader || len(r.asked) > 0 {
		number(r.readRound)
	}
	for _, a := range r.asked {
		number(a.id, a.number)
	}
	// Only a leader should have reads and peers, but a bug could keep them beyond its term.
	number(uint64(len(r.reads)), uint64(len(r.peers)))
	for _, a := range r.reads {
		number(a.id, name(a.asker.From), a.asker.ReadRound, a.index, a.round, yes(a.ready))
	}
	if r.role != Leader {
		return b
	}
	number(yes(r.termCommitted), name(r.transfer.to), yes(r.transfer.told), yes(r.transfer.final))
	for _, id := range names {
		p := r.peers.of(id)
		if p == nil {
			number(0)
			continue
		}
		number(1, p.epoch, p.match, p.next, uint64(p.state), yes(p.waiting), p.snapshot.Index, p.chunk, p.after, p.readRound,
			uint64(len(p.flights)))
		for _, f := range p.flights {
			number(f.last)
		}
	}
	return b
}
