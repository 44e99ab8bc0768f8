package raft

// A read is a pending ReadIndex request on the leader (thesis, 6.4).
type read struct {
	id    uint64
	asker Message // the request from a follower; zero for a local read
	index uint64  // the commit index when it was admitted
	round uint64  // the heartbeat round that must be confirmed; 0 until that round starts
	ready bool    // admitted: index was taken after the leader had committed an entry in its term
}

// ReadIndex requests the index that the node must have applied before it serves a linearizable read. A later Ready
// returns the index under the same id, or an error if the node loses leadership first. ReadIndex returns a
// *NotLeaderError if the node is not the leader.
func (r *Raft) ReadIndex(id uint64) error {
	if r.role != Leader {
		return r.notLeader()
	}
	r.admit(read{id: id})
	return nil
}

func (r *Raft) admit(read read) {
	read.index, read.ready = r.log.commit, r.termCommitted
	r.reads = append(r.reads, read)
}

// admitReads assigns a read index to the reads that arrived before the leader had committed an entry in its own term.
// Until then, its commit index may be out of date.
func (r *Raft) admitReads() {
	for i := range r.reads {
		r.reads[i].ready, r.reads[i].index = true, r.log.commit
	}
}

// beginReadRound starts a heartbeat round to confirm leadership for the reads that arrived since the last round. Only a
// round that started after a read arrived can confirm that read.
func (r *Raft) beginReadRound() {
	begun := false
	for i := range r.reads {
		if read := &r.reads[i]; read.ready && read.round == 0 {
			begun = true
			read.round = r.readRound + 1
		}
	}
	if begun {
		r.busy = r.now
		r.broadcastHeartbeat()
		r.answerReads()
	}
}

// answer delivers the result of a read to the local driver or to the follower that requested it.
func (r *Raft) answer(read read, err error) {
	switch {
	case read.asker.Type == 0:
		r.answers = append(r.answers, ReadState{ID: read.id, Index: read.index, Err: err})
	case err != nil:
		r.reply(read.asker, Message{Reject: true})
	default:
		r.reply(read.asker, Message{Index: read.index})
	}
}

func (r *Raft) confirmRound(p *progress, round uint64) {
	if round > p.readRound {
		p.readRound = round
		r.answerReads()
	}
}

// answerReads releases the reads whose round a quorum has confirmed.
func (r *Raft) answerReads() {
	confirmed := r.quorum().Committed(func(id NodeID) uint64 {
		if id == r.config.ID {
			return r.readRound
		}
		if p := r.peers.of(id); p != nil {
			return p.readRound
		}
		return 0
	})
	r.extendLease(confirmed)
	done := 0
	for done < len(r.reads) && r.reads[done].round != 0 && r.reads[done].round <= confirmed {
		r.answer(r.reads[done], nil)
		done++
	}
	r.reads = r.reads[done:]
}

// refuseReads fails all pending reads, because the node has lost leadership or its leader has changed.
func (r *Raft) refuseReads() {
	for _, read := range r.reads {
		r.answer(read, r.notLeader())
	}
	r.reads = nil
	for _, a := range r.asked {
		r.answers = append(r.answers, ReadState{ID: a.id, Err: r.notLeader()})
	}
	r.asked = nil
}

// followerRead is a local read on a follower that is waiting for a read index from the leader (thesis, 6.4).
type followerRead struct {
	id     uint64 // the ID passed to FollowerReadIndex
	number uint64 // the ReadRound of the request to the leader
}

// FollowerReadIndex is like ReadIndex, but also works on a follower, which forwards the request to the leader. It
// returns a *NotLeaderError if no leader is known.
func (r *Raft) FollowerReadIndex(id uint64) error {
	if r.role == Leader {
		return r.ReadIndex(id)
	}
	if r.leader == "" {
		return r.notLeader()
	}
	r.readRound++
	r.asked = append(r.asked, followerRead{id, r.readRound})
	r.early = append(room(r.early), Message{
		Type: MsgReadIndex, From: r.config.ID, To: r.leader, Term: r.term, ReadRound: r.readRound,
	})
	return nil
}

func (r *Raft) stepReadIndex(m Message) {
	if r.role != Leader {
		r.reply(m, Message{Reject: true})
		return
	}
	r.admit(read{asker: m})
}

func (r *Raft) stepReadIndexReply(m Message) {
	for i, a := range r.asked {
		if a.number != m.ReadRound {
			continue
		}
		state := ReadState{ID: a.id, Index: m.Index}
		if m.Reject {
			state = ReadState{ID: a.id, Err: r.notLeader()}
		}
		r.answers = append(r.answers, state)
		r.asked = append(r.asked[:i:i], r.asked[i+1:]...)
		return
	}
}

// refuseAsked fails the read whose request to the leader was lost.
func (r *Raft) refuseAsked(number uint64) {
	r.stepReadIndexReply(Message{ReadRound: number, Reject: true})
}

// A lease lets a leader serve reads without contacting its peers. While the lease lasts, the quorum that acknowledged a
// heartbeat round will not elect another leader (thesis, 6.4.1). The lease starts when that round was sent.
type lease struct {
	rounds []leaseRound // sent and not confirmed yet, oldest first
	since  uint64       // tick at which the latest confirmed round was sent
	held   bool         // since is valid
	// forfeited is set once this leader has sent MsgTimeoutNow. It stays set for the rest of the term.
	forfeited bool
}

type leaseRound struct{ round, sent uint64 }

// mostLeaseRounds limits the unconfirmed rounds that a leader without a quorum keeps.
const mostLeaseRounds = 64

// beginLease notes when the heartbeats of a round were sent.
func (r *Raft) beginLease() {
	if r.config.LeaseDrift == 0 {
		return
	}
	r.lease.rounds = append(r.lease.rounds, leaseRound{r.readRound, r.now})
	if len(r.lease.rounds) > mostLeaseRounds {
		r.lease.rounds = r.lease.rounds[1:]
	}
}

// extendLease extends the lease after a quorum has confirmed a round.
func (r *Raft) extendLease(confirmed uint64) {
	done := 0
	for done < len(r.lease.rounds) && r.lease.rounds[done].round <= confirmed {
		r.lease.since, r.lease.held = r.lease.rounds[done].sent, true
		done++
	}
	r.lease.rounds = r.lease.rounds[done:]
}

// leaseTicks returns the duration of a lease on this node's clock. The lease expires before the election timeout can
// elapse on any voter's clock, even one that runs LeaseDrift percent faster. One tick is subtracted because a voter's
// first tick may come immediately.
func (r *Raft) leaseTicks() uint64 {
	return uint64((r.config.ElectionTicks - 1) * (100 - r.config.LeaseDrift) / 100)
}

// LeaseRead is like ReadIndex, but needs no heartbeat round while the leader holds a lease. It returns a
// *NotLeaderError if the node is not the leader.
func (r *Raft) LeaseRead(id uint64) error {
	l := &r.lease
	if r.role != Leader || !r.termCommitted || !l.held || l.forfeited || r.now-l.since >= r.leaseTicks() {
		return r.ReadIndex(id)
	}
	r.answers = append(r.answers, ReadState{ID: id, Index: r.log.commit, Lease: true})
	return nil
}
