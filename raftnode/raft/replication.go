package raft

import (
	"fmt"
)

// Propose appends a command to the leader's log. The command is applied if the entry that commits at the returned index
// has the returned term. The errors are *NotLeaderError, ErrOverloaded and ErrTransferring, after which the command had
// no effect. Proposals do not go through Step because the caller needs the result immediately.
func (r *Raft) Propose(data []byte) (index, term uint64, err error) {
	if r.role != Leader {
		return 0, 0, r.notLeader()
	}
	if r.transfer.to != "" {
		return 0, 0, ErrTransferring
	}
	if r.uncommitted > 0 && r.uncommitted+len(data) > r.config.MaxUncommittedBytes {
		return 0, 0, ErrOverloaded
	}
	return r.appendAsLeader(Entry{Type: EntryCommand, Data: data}), r.term, nil
}

func (r *Raft) notLeader() error { return &NotLeaderError{Leader: r.leader, Term: r.term} }

func (r *Raft) appendAsLeader(e Entry) uint64 {
	end, err := r.log.end()
	r.fail(err)
	e.Index, e.Term = end.index+1, r.term
	e.Checksum = NextChecksum(end.checksum, e)
	r.fail(r.append(e))
	r.uncommitted += len(e.Data)
	return e.Index
}

// replicate sends each peer the entries that it lacks, as far as its window allows.
func (r *Raft) replicate() {
	for _, p := range r.peers {
		for p.next <= r.log.last() && p.canSend(r.config.MaxInFlight, r.config.MaxInFlightBytes) {
			r.busy = r.now
			var err error
			if p.state == sending || p.next <= r.log.base.Index {
				err = r.sendChunk(p)
			} else {
				err = r.sendAppend(p)
			}
			if err != nil {
				r.fail(err)
				return
			}
		}
	}
}

func (r *Raft) sendAppend(p *progress) error {
	previous, err := r.log.at(p.next - 1)
	if err != nil {
		return err
	}
	entries, err := r.log.slice(p.next, r.log.last()+1, r.config.MaxMessageBytes)
	if err != nil {
		return err
	}
	p.sent(entries[len(entries)-1].Index, dataOf(entries))
	r.early = append(room(r.early), Message{
		Type: MsgAppend, From: r.config.ID, To: p.id, Term: r.term, Epoch: p.epoch,
		Index: previous.index, LogTerm: previous.term, Checksum: previous.checksum,
		Entries: entries, Commit: r.log.commit, ReadRound: r.readRound,
	})
	return nil
}

// restAfter is the number of election timeouts without other traffic after which a leader sends fewer heartbeats.
const restAfter = 4

// heartbeatInterval is the number of ticks between two heartbeats. An idle leader sends few, so that idle nodes
// rarely wake up. If a follower misses one and starts a pre-vote, the followers that received the next heartbeat
// reject it.
func (r *Raft) heartbeatInterval() int {
	if r.now-r.busy < uint64(restAfter*r.config.ElectionTicks) {
		return r.config.HeartbeatTicks
	}
	return max(r.config.HeartbeatTicks, r.config.ElectionTicks/2)
}

// broadcastHeartbeat sends a heartbeat to every peer, and starts a new read round.
func (r *Raft) broadcastHeartbeat() {
	r.heartbeatElapsed = 0
	r.readRound++
	r.beginLease()
	for _, p := range r.peers {
		r.early = append(room(r.early), Message{
			Type: MsgHeartbeat, From: r.config.ID, To: p.id, Term: r.term, Epoch: p.epoch,
			Commit: min(r.log.commit, p.match), ReadRound: r.readRound,
		})
	}
}

// Unreachable tells the core that the request m may have been lost, or got no reply.
func (r *Raft) Unreachable(m Message) {
	switch m.Type {
	case MsgReadIndex:
		r.refuseAsked(m.ReadRound)
	case MsgFetch:
		r.upstreamState.lost(m.To)
	default:
		p := r.peers.of(m.To)
		if p == nil || m.Term != r.term || m.Epoch != p.epoch {
			return
		}
		if p.state != sending {
			p.probe(p.match + 1)
		}
		p.waiting, r.busy = true, r.now // pause until the peer responds to a heartbeat
	}
}

// follow accepts m.From as the leader of the current term. A second leader in the same term violates election safety,
// and stops the core.
func (r *Raft) follow(m Message) error {
	if r.role == Leader || r.leader != "" && r.leader != m.From {
		err := &InvariantError{fmt.Sprintf("%s and %s both lead term %d", r.leader, m.From, m.Term)}
		r.fail(err)
		return err
	}
	if r.role != Follower {
		r.becomeFollower(m.Term, m.From)
	}
	r.leader, r.electionElapsed, r.heardLeader = m.From, 0, r.now
	if r.joined == 0 && len(r.inForce().Voters) == 0 {
		r.joined = m.Epoch
	}
	return nil
}

func (r *Raft) stepAppend(m Message) error {
	if err := checkEntries(m); err != nil {
		return err
	}
	if err := r.follow(m); err != nil {
		return err
	}
	if known := r.log.commit; m.Index < known {
		// Committed entries are identical on all nodes, so skip them.
		if m.Index+uint64(len(m.Entries)) <= known {
			r.reply(m, Message{Index: known})
			return nil
		}
		e := &m.Entries[known-m.Index-1]
		m.Index, m.LogTerm, m.Checksum, m.Entries = e.Index, e.Term, e.Checksum, m.Entries[known-m.Index:]
	}
	mine, err := r.agreement(m.Index, m.LogTerm)
	if err != nil {
		r.fail(err)
		return err
	}
	if mine.index != m.Index || mine.term != m.LogTerm {
		r.reply(m, Message{Reject: true, Index: m.Index, ConflictIndex: mine.index, ConflictTerm: mine.term})
		return nil
	}
	fresh, err := r.findConflict(mine, m)
	if err == nil && len(fresh) > 0 {
		err = r.append(fresh...)
	}
	if err != nil {
		r.fail(err)
		return err
	}
	last := m.Index + uint64(len(m.Entries))
	r.log.commit = max(r.log.commit, min(m.Commit, last))
	r.reply(m, Message{Index: last})
	return nil
}

// agreement returns the entry at index if it has the given term. Otherwise it returns the last entry before it at
// which the logs may still agree.
func (r *Raft) agreement(index, term uint64) (entryID, error) {
	if index <= r.log.last() {
		if mine, err := r.log.at(index); err != nil || mine.term == term {
			return mine, err
		}
	}
	return r.log.findConflictByTerm(index, term)
}

// checkEntries rejects a malformed append. The entries must have consecutive indexes and valid terms, and their
// checksums must chain from that of the preceding entry.
func checkEntries(m Message) error {
	previous := Entry{Index: m.Index, Term: m.LogTerm, Checksum: m.Checksum}
	for _, e := range m.Entries {
		switch {
		case e.Index != previous.Index+1, e.Term < previous.Term, e.Term > m.Term:
			return fmt.Errorf("raft: append from %s has entry (%d, term %d) after (%d, term %d)",
				m.From, e.Index, e.Term, previous.Index, previous.Term)
		case e.Checksum != NextChecksum(previous.Checksum, e):
			return fmt.Errorf("raft: append from %s: entry %d fails its checksum", m.From, e.Index)
		}
		previous = e
	}
	return nil
}

// findConflict returns the entries of m from the first one that is missing from the log or has a different term.
// Entries with the same index and term must have the same checksum.
func (r *Raft) findConflict(previous entryID, m Message) ([]Entry, error) {
	if previous.checksum != m.Checksum {
		return nil, r.diverged(previous, m.From, m.Checksum)
	}
	for i, e := range m.Entries {
		if e.Index > r.log.last() {
			return m.Entries[i:], nil
		}
		mine, err := r.log.at(e.Index)
		if err != nil {
			return nil, err
		}
		if mine.term != e.Term {
			return m.Entries[i:], nil
		}
		if mine.checksum != e.Checksum {
			return nil, r.diverged(mine, m.From, e.Checksum)
		}
	}
	return nil, nil
}

func (r *Raft) diverged(mine entryID, leader NodeID, checksum uint32) error {
	return &InvariantError{fmt.Sprintf(
		"the log up to entry %d (term %d) differs from leader %s's: checksum %08x here, %08x there",
		mine.index, mine.term, leader, mine.checksum, checksum)}
}

// progressFor returns the progress of a reply's sender, and marks the sender as active. It returns nil if the reply
// must be ignored: this node is not the leader, the sender is not a member, or the reply belongs to an earlier
// membership of the sender.
func (r *Raft) progressFor(m Message) *progress {
	p := r.peers.of(m.From)
	if r.role != Leader || p == nil || p.epoch != m.Epoch {
		return nil
	}
	p.heard = r.now
	return p
}

func (r *Raft) stepAppendReply(m Message) error {
	p := r.progressFor(m)
	if p == nil {
		return nil
	}
	r.confirmRound(p, m.ReadRound)
	if m.Reject {
		return r.stepRefusal(p, m)
	}
	if m.Index > r.log.last() {
		return fmt.Errorf("raft: %s claims entry %d, beyond the leader's last %d", m.From, m.Index, r.log.last())
	}
	if p.accepted(m.Index) {
		r.advanceCommit()
	}
	return nil
}

// stepRefusal handles a rejected append. It backtracks to where the peer's log may still match, skipping whole terms
// (paper, 5.3). If that point has been compacted, the peer needs a snapshot.
func (r *Raft) stepRefusal(p *progress, m Message) error {
	if p.state == sending || p.state == probing && m.Index != p.next-1 {
		return nil
	}
	if m.Index <= p.match {
		// This append was rejected because it overtook the previous one. Nothing else in flight carries its entries, so
		// resend them.
		p.probe(p.match + 1)
		return nil
	}
	if m.ConflictIndex < r.log.base.Index {
		p.probe(m.ConflictIndex + 1)
		return nil
	}
	agreed, err := r.log.findConflictByTerm(m.ConflictIndex, m.ConflictTerm)
	if err != nil {
		r.fail(err)
		return err
	}
	if agreed.term > m.ConflictTerm {
		// The logs differ even at the base.
		p.probe(agreed.index)
		return nil
	}
	p.probe(agreed.index + 1)
	return nil
}

// advanceCommit commits the highest entry that is durable on a quorum, provided that it is from the current term.
// Entries from earlier terms are committed only along with a later one (paper, 5.4.2, figure 8).
func (r *Raft) advanceCommit() {
	index := r.quorum().Committed(func(id NodeID) uint64 {
		if id == r.config.ID {
			return r.log.durable
		}
		if p := r.peers.of(id); p != nil {
			return p.match
		}
		return 0
	})
	if index <= r.log.commit {
		return
	}
	at, err := r.log.at(index)
	if err != nil {
		r.fail(err)
		return
	}
	if at.term != r.term {
		return
	}
	r.releaseUncommitted(index)
	r.log.commit = index
	if !r.termCommitted {
		r.termCommitted = true
		r.admitReads()
	}
}

// releaseUncommitted subtracts the entries up to commit from r.uncommitted. Call it before updating the commit index.
// Entries that were evicted from memory stay counted until all of them are committed.
func (r *Raft) releaseUncommitted(commit uint64) {
	if commit+1 >= r.log.offset {
		r.uncommitted -= r.trimmed
		r.trimmed = 0
	}
	if lo := max(r.log.commit+1, r.log.offset); lo <= commit {
		r.uncommitted -= r.beyondCommit(r.log.tail[lo-r.log.offset : commit+1-r.log.offset])
	}
}

// beyondCommit returns the total data size of the given entries that are from the current term and not yet committed.
func (r *Raft) beyondCommit(entries []Entry) (bytes int) {
	for i := range entries {
		if e := &entries[i]; e.Index > r.log.commit && e.Term == r.term {
			bytes += len(e.Data)
		}
	}
	return bytes
}

func (r *Raft) stepHeartbeat(m Message) error {
	if err := r.follow(m); err != nil {
		return err
	}
	r.log.commit = max(r.log.commit, min(m.Commit, r.log.last()))
	r.reply(m, Message{})
	return nil
}

func (r *Raft) stepHeartbeatReply(m Message) {
	p := r.progressFor(m)
	if p == nil || m.Reject {
		return
	}
	p.waiting = false
	r.confirmRound(p, m.ReadRound)
}
