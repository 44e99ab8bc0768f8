package raft

// transfer is the state of a leadership transfer (thesis, 3.10). The leader rejects proposals while one is in progress.
type transfer struct {
	to    NodeID // the target; empty if no transfer is in progress
	ticks int    // ticks since the transfer started
	told  bool   // MsgTimeoutNow has been sent to the target
	final bool   // step down if the transfer fails
}

// Transfer starts transferring leadership to a voter, which is told to campaign once it has the whole log. The transfer
// is aborted after an election timeout. The errors are *NotLeaderError, *TransferRefusedError, and ErrTransferring if a
// transfer is already in progress.
func (r *Raft) Transfer(to NodeID) error {
	switch {
	case r.role != Leader:
		return r.notLeader()
	case r.transfer.to != "":
		return ErrTransferring
	case to == r.config.ID:
		return &TransferRefusedError{to, "it is already the leader"}
	case !r.inForce().IsVoter(to):
		return &TransferRefusedError{to, "it is not a voter"}
	case !r.recentlyActive(r.peers.of(to)):
		return &TransferRefusedError{to, "it has not responded recently"}
	}
	r.transfer = transfer{to: to}
	return nil
}

// HandOver calls Transfer with the most up-to-date of the recently active voters.
func (r *Raft) HandOver() error { return r.Transfer(r.transferTarget()) }

// StepDown makes a leader a follower, with an extended election timeout so that another node can win the next election.
// It returns a *NotLeaderError if the node is not the leader.
func (r *Raft) StepDown() error {
	if r.role != Leader {
		return r.notLeader()
	}
	r.becomeFollower(r.term, "")
	r.timeout += r.config.ElectionTicks
	return nil
}

// tickTransfer aborts a transfer that has timed out, and ends a leadership that has reached MaxLeaderTicks.
func (r *Raft) tickTransfer() {
	if r.transfer.to != "" {
		if r.transfer.ticks >= r.config.ElectionTicks {
			final := r.transfer.final
			r.transfer = transfer{}
			if final {
				r.fail(r.StepDown())
			}
			return
		}
	}
	if r.config.MaxLeaderTicks == 0 || r.ticksAsLeader < r.config.MaxLeaderTicks {
		return
	}
	if r.Sending() && r.ticksAsLeader < r.config.MaxLeaderTicks+r.config.SnapshotGraceTicks {
		return
	}
	if r.config.AtMaxLeaderTicks == Exit {
		r.fail(ErrLeadershipOver)
		return
	}
	if r.transfer.to == "" {
		if r.Transfer(r.transferTarget()) != nil {
			r.fail(r.StepDown())
			return
		}
	}
	r.transfer.final = true
}

// transferTarget returns the recently active voter with the highest match index, or "" if there is none.
func (r *Raft) transferTarget() (best NodeID) {
	var match uint64
	for _, p := range r.peers {
		if r.inForce().IsVoter(p.id) && r.recentlyActive(p) && (best == "" || p.match > match) {
			best, match = p.id, p.match
		}
	}
	return best
}

// finishTransfer tells the target to campaign once it has the whole log.
func (r *Raft) finishTransfer() {
	t := &r.transfer
	if p := r.peers.of(t.to); t.to != "" && !t.told && p != nil && p.match == r.log.last() {
		t.told = true
		r.sendTimeoutNow(t.to)
	}
}

// sendTimeoutNow tells a voter to campaign immediately. It forfeits the lease, because another leader can now be
// elected at any time.
func (r *Raft) sendTimeoutNow(to NodeID) {
	if to == "" {
		return
	}
	r.lease.forfeited = true
	r.early = append(room(r.early), Message{Type: MsgTimeoutNow, From: r.config.ID, To: to, Term: r.term})
}

func (r *Raft) stepTimeoutNow(m Message) {
	r.reply(m, Message{})
	if r.role == Follower && r.mayCampaign() {
		r.campaign(Candidate, true)
	}
}
