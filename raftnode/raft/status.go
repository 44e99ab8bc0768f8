package raft

// Status describes the node.
func (r *Raft) Status() Status {
	s := Status{
		ID: r.config.ID, Role: r.role, Term: r.term, Vote: r.vote, Leader: r.leader,
		Commit: r.log.commit, Applied: r.log.applied, Configuration: r.Configuration(),
		Snapshot: r.snapshot.Index, First: r.log.base.Index + 1, Ticks: r.now, ElectionTicks: r.config.ElectionTicks,
	}
	if r.role != Leader && r.isReadOnly() {
		s.Upstream = r.upstreamState.upstream
	}
	end, err := r.log.end()
	r.fail(err)
	s.LastIndex, s.LastTerm, s.LastChecksum = end.index, end.term, end.checksum
	if r.role == Leader {
		s.Transferee = r.transfer.to
		s.Progress = make(map[NodeID]PeerProgress, len(r.peers))
		for _, p := range r.peers {
			s.Progress[p.id] = p.status(r.now, r.config.ElectionTicks)
		}
	}
	return s
}

// Term returns the node's current term.
func (r *Raft) Term() uint64 { return r.term }

// Ticks returns the number of ticks since the core started.
func (r *Raft) Ticks() uint64 { return r.now }

// Vote returns the node that this node voted for in the current term, or "" if it has not voted.
func (r *Raft) Vote() NodeID { return r.vote }

// Role returns the node's current role.
func (r *Raft) Role() Role { return r.role }

// Leads reports whether the node considers itself the leader.
func (r *Raft) Leads() bool { return r.role == Leader }

// Leader returns the leader of the current term, or "" if it is unknown.
func (r *Raft) Leader() NodeID { return r.leader }

// Commit returns the commit index.
func (r *Raft) Commit() uint64 { return r.log.commit }

// Applied returns the index up to which the driver has applied the log.
func (r *Raft) Applied() uint64 { return r.log.applied }

// LastIndex returns the index of the last entry, whether or not it is durable.
func (r *Raft) LastIndex() uint64 { return r.log.last() }

// BaseIndex returns the index of the last entry that was compacted from the log.
func (r *Raft) BaseIndex() uint64 { return r.log.base.Index }

// Entry returns the term and the cumulative checksum at an index of the log, or of its base.
func (r *Raft) Entry(index uint64) (term uint64, checksum uint32, found bool) {
	if index < r.log.base.Index || index > r.log.last() {
		return 0, 0, false
	}
	m, err := r.log.at(index)
	return m.term, m.checksum, err == nil
}

// ConfigurationIndex returns the index of the active configuration's entry, or the base index if that entry is not in
// the log.
func (r *Raft) ConfigurationIndex() uint64 { return r.inForce().index }

// Configurations yields the configurations in the log above after, oldest first, each with the index of its entry.
func (r *Raft) Configurations(after uint64, yield func(index uint64, c Configuration)) {
	for i := range r.configurations {
		if c := &r.configurations[i]; c.index > max(after, r.log.base.Index) {
			yield(c.index, c.Configuration)
		}
	}
}

// Peers yields a leader's replication progress for each peer, sorted by node ID.
func (r *Raft) Peers(yield func(id NodeID, match, next, epoch uint64)) {
	for _, p := range r.peers {
		yield(p.id, p.match, p.next, p.epoch)
	}
}

// LatestSnapshot returns the most recent snapshot that the driver published or that was installed.
func (r *Raft) LatestSnapshot() Snapshot { return r.snapshot }

// ReceivedSnapshot returns the progress of the snapshot that this node is receiving.
func (r *Raft) ReceivedSnapshot() Received { return r.received }
