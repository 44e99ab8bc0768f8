package raft

import "coup/raftnode/raft/quorum"

// hearsLeader reports whether this node has recently heard from a leader, and must therefore reject vote requests
// (leader stickiness; thesis, 4.2.3). It is always true on a leader, which steps down by itself if it loses its quorum.
//
// With leases, a node rejects candidates for a full election timeout even after its term has advanced. Otherwise a
// candidate could win while the old leader still serves lease reads. A node that has just started rejects them too,
// because it may have heard from a leader just before it stopped.
func (r *Raft) hearsLeader() bool {
	defends := r.leader != "" || r.config.LeaseDrift > 0
	return r.role == Leader || defends && r.now-r.heardLeader < uint64(r.config.ElectionTicks)
}

func (r *Raft) becomeFollower(term uint64, leader NodeID) {
	if term > r.term {
		r.term, r.vote = term, ""
	}
	r.role, r.leader = Follower, leader
	r.votes, r.peers = nil, nil
	r.transfer, r.lease = transfer{}, lease{}
	r.restartTimer()
	r.refuseReads()
}

func (r *Raft) restartTimer() {
	r.electionElapsed = 0
	r.timeout = r.config.ElectionTicks + r.random.IntN(r.config.ElectionTicks)
}

// campaign requests votes. As a PreCandidate, the node only asks whether it would win in the next term (pre-vote;
// thesis, 9.6). transfer is true if the leader requested the campaign.
func (r *Raft) campaign(as Role, transfer bool) {
	r.becomeFollower(r.term, "")
	r.role = as
	request := Message{Type: MsgPreVote, Term: r.term + 1}
	if as == Candidate {
		r.term, r.vote = r.term+1, r.config.ID
		request = Message{Type: MsgVote, Term: r.term, Transfer: transfer}
	}
	end, err := r.log.end()
	r.fail(err)
	request.Index, request.LogTerm, request.From = end.index, end.term, r.config.ID

	r.votes = map[NodeID]bool{r.config.ID: true}
	for _, id := range r.quorum().Members() {
		if id != r.config.ID {
			request.To = id
			r.messages = append(room(r.messages), request)
		}
	}
	r.countVotes()
}

func (r *Raft) countVotes() {
	switch r.quorum().Tally(r.votes) {
	case quorum.Won:
		if r.role == PreCandidate {
			r.campaign(Candidate, false)
		} else {
			r.becomeLeader()
		}
	case quorum.Lost:
		r.becomeFollower(r.term, "")
	}
}

// stepVoteRequest handles a vote or pre-vote request. It responds even to candidates outside this node's configuration,
// because they may have a newer one (thesis, 4.2.3).
func (r *Raft) stepVoteRequest(m Message) {
	end, err := r.log.end()
	r.fail(err)
	current := m.LogTerm > end.term || m.LogTerm == end.term && m.Index >= end.index
	free := m.Term > r.term || r.vote == m.From || r.vote == "" && r.leader == ""
	// A node that lost its disk has forgotten its votes and acknowledgments, so it must not vote yet.
	blank := len(r.inForce().Voters) == 0 || end.index < r.joined
	if blank || r.hearsLeader() && !m.Transfer || !current || !free {
		r.reply(m, Message{Reject: true})
		return
	}
	if m.Type == MsgVote {
		r.vote = m.From
		r.restartTimer()
	}
	r.reply(m, Message{Term: m.Term})
}

func (r *Raft) stepVoteReply(m Message) {
	asking := r.role == PreCandidate && m.Type == MsgPreVoteReply && (m.Reject || m.Term == r.term+1) ||
		r.role == Candidate && m.Type == MsgVoteReply && m.Term == r.term
	if !asking {
		return
	}
	if _, voted := r.votes[m.From]; voted {
		return
	}
	r.votes[m.From] = !m.Reject
	r.countVotes()
}

func (r *Raft) becomeLeader() {
	r.role, r.leader = Leader, r.config.ID
	r.electionElapsed, r.heartbeatElapsed, r.ticksAsLeader = 0, 0, 0
	r.votes = nil
	r.readRound, r.termCommitted = 0, false
	r.uncommitted, r.trimmed = 0, 0
	r.peers = nil
	r.updatePeers(r.log.last() + 1)
	r.appendAsLeader(Entry{Type: EntryNoOp})
}

func (r *Raft) tickLeader() {
	if r.electionElapsed >= r.config.ElectionTicks {
		r.electionElapsed = 0
		if !r.hearsQuorum() {
			r.becomeFollower(r.term, "")
			return
		}
	}
	if r.tickTransfer(); r.role != Leader {
		return
	}
	if r.heartbeatElapsed >= r.heartbeatInterval() {
		r.broadcastHeartbeat()
	}
}

// hearsQuorum reports whether a quorum has responded within the last election timeout (check-quorum; thesis, 6.2).
func (r *Raft) hearsQuorum() bool { return r.hears(r.quorum()) }

func (r *Raft) hears(q quorum.Joint) bool {
	heard := map[NodeID]bool{r.config.ID: true}
	for _, p := range r.peers {
		heard[p.id] = r.recentlyActive(p)
	}
	return q.Tally(heard) == quorum.Won
}

// recentlyActive reports whether a peer has responded within the last election timeout.
func (r *Raft) recentlyActive(p *progress) bool {
	return r.now-p.heard <= uint64(r.config.ElectionTicks)
}
