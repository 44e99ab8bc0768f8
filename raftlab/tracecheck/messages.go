package tracecheck

import (
	"strings"

	"coup/raftnode/actionlog"
)

// The message types that are checked.
const (
	typeVote           = "vote"
	typeVoteReply      = "vote-reply"
	typePreVote        = "pre-vote"
	typePreVoteReply   = "pre-vote-reply"
	typeAppend         = "append"
	typeAppendReply    = "append-reply"
	typeHeartbeat      = "heartbeat"
	typeHeartbeatReply = "heartbeat-reply"
	typeSnapshot       = "snapshot"
	typeSnapshotReply  = "snapshot-reply"
	typeFetch          = "fetch"
	typeFetchReply     = "fetch-reply"
	typeReadIndex      = "read-index"
	typeReadIndexReply = "read-index-reply"
	typeTimeoutNow     = "timeout-now"
)

// mostRemembered limits the number of requests tracked per node, since some are never answered.
const mostRemembered = 1 << 14

// shown returns the index and term of an append's last entry or, if it has none, of the preceding entry.
func shown(m *actionlog.Message) (index, term uint64) {
	if n := len(m.Entries); n > 0 {
		return m.Entries[n-1].Last, m.Entries[n-1].Term
	}
	return m.Index, m.LogTerm
}

// receive handles an incoming message, before the node acts on it.
func (c *Checker) receive(n *node, m *actionlog.Message) {
	switch m.Type {
	case typeVote, typePreVote, typeAppend, typeFetch, typeSnapshot:
		if len(n.asked) >= mostRemembered {
			clear(n.asked)
		}
		asked := &request{Message: m, quiet: n.quiet(), last: n.log.last, known: max(n.may, n.commit)}
		key := question{m.From, m.Type, m.ID}
		if was := n.asked[key]; was != nil && was.quiet.allows(m.Type) {
			asked.quiet = was.quiet // this may be the response to the earlier copy
		}
		asked.owed = (m.Type == typeVote || m.Type == typePreVote) && n.owes(m)
		n.asked[key] = asked
	}
	if m.Type == typeAppend && m.Term != n.pushed {
		n.pushed, n.pushes = m.Term, n.pushes+1
	}
	switch m.Type {
	case typeAppend, typeHeartbeat, typeSnapshot:
		if m.Term < n.term {
			break
		}
		n.listened = moment{n.number, n.tick}
		committed := m.Commit
		if m.Type == typeAppend {
			index, _ := shown(m)
			committed = min(committed, index)
		} else if m.Type == typeSnapshot {
			committed = m.Snapshot
		}
		n.may = max(n.may, committed)
	case typeFetchReply:
		n.isFed(m)
		n.may = max(n.may, m.Commit, m.Snapshot)
	case typeVoteReply:
		if m.Term == n.term && !m.Reject {
			n.votes[m.From] = true
		}
	case typeReadIndexReply:
		if !m.Reject {
			n.shows(m)
		}
	case typeAppendReply, typeHeartbeatReply, typeSnapshotReply:
		c.answered(n, m)
	}
}

// answered handles a response received by a leader.
func (c *Checker) answered(n *node, m *actionlog.Message) {
	if n.role != leading || m.Term != n.term {
		return
	}
	n.spoke[m.From] = n.tick
	if left, known := n.sent[m.ID]; known {
		was := n.acked[m.From]
		n.acked[m.From] = moment{max(was.number, left.number), max(was.tick, left.tick)}
		delete(n.sent, m.ID)
		if m.Type == typeAppendReply {
			c.refused(n, m, left)
		}
	}
	if _, answers := n.unserved[m.From]; m.Type == typeHeartbeatReply && !answers {
		n.unserved[m.From] = n.tick
	}
	if !m.Reject && m.Type != typeHeartbeatReply {
		n.match[m.From] = max(n.match[m.From], m.Index)
	}
	n.mayCommit()
}

// send checks a message that a node has sent.
func (c *Checker) send(n *node, m *actionlog.Message) {
	if n.unsaved != "" {
		c.accuse(n, "I11", "sent %s a %s after it had failed to save its term, its vote or its log: %s",
			m.To, m.Type, n.unsaved)
	}
	if m.Type != typePreVote && m.Type != typePreVoteReply {
		n.spoken = max(n.spoken, m.Term)
		if n.saves && m.Term > n.saved {
			c.accuse(n, "I11", "sent %s a %s in term %d, but only term %d was durable", m.To, m.Type, m.Term, n.saved)
		}
	}
	switch m.Type {
	case typeVote:
		// If it has heard from a leader since it started to campaign, that leader may have truncated its log.
		if n.log.last > 0 && m.Index > n.log.last && m.Term >= n.term && n.leader == "" {
			c.accuse(n, "I11", "requested votes for a log that ends with entry %d, but has only %d on its disk", m.Index,
				n.log.last)
		}
		if m.Term >= n.term && n.ballot != (ballot{m.Term, n.id}) {
			c.accuse(n, "I11", "requested votes in term %d before its own vote was durable", m.Term)
		}
	case typeVoteReply, typePreVoteReply:
		kind := strings.TrimSuffix(m.Type, "-reply")
		if m.Reject {
			c.denied(n, m, kind)
			break
		}
		if kind == typeVote {
			c.granted(n, m)
		}
		c.mindful(n, m, kind)
		c.patient(n, m, kind)
	case typeFetchReply:
		c.feeds(n, m)
	case typeFetch:
		c.fetches(n, m)
	case typeTimeoutNow:
		// Once the transfer has timed out, or the leader is no longer a voter, it may choose another successor.
		if n.successor != "" && m.To != n.successor && n.tick-n.named < n.electionTicks && n.members.IsVoter(n.id) {
			c.accuse(n, "orders", "told %s to campaign, but was asked to transfer leadership to %s", m.To, n.successor)
		}
		n.forfeited = n.forfeited || m.Term == n.term
	case typeAppendReply:
		if !m.Reject {
			c.acknowledged(n, m)
		}
	case typeSnapshotReply:
		c.gathers(n, m)
	case typeReadIndex:
		n.awaits(m)
	case typeAppend, typeHeartbeat, typeSnapshot:
		n.awaits(m)
		if m.Type == typeSnapshot {
			delete(n.refusals, m.To)
		}
		c.leads(n)
		switch {
		case m.Term != n.term || n.role != leading:
		case m.Type == typeHeartbeat:
			c.beats(n, m.To)
			c.serves(n, m.To)
			if m.Commit > n.match[m.To] {
				c.accuse(n, "I8", "told %s that %d is committed, but that node had acknowledged only up to %d", m.To,
					m.Commit, n.match[m.To])
			}
		default:
			delete(n.unserved, m.To)
		}
	}
}

// awaits records when a request was sent.
func (n *node) awaits(m *actionlog.Message) {
	if len(n.sent) >= mostRemembered {
		clear(n.sent)
		n.forgot = n.number
	}
	n.sent[m.ID] = moment{n.number, n.tick}
}

// granted checks a granted vote. The node may have moved to a later term before the response was sent.
func (c *Checker) granted(n *node, m *actionlog.Message) {
	if n.term <= m.Term && n.ballot != (ballot{m.Term, m.To}) {
		c.accuse(n, "I7", "voted for %s in term %d before the vote was durable", m.To, m.Term)
	}
	asked := n.asked[question{m.To, typeVote, m.ID}]
	if asked == nil {
		return
	}
	// Ignore entries of the candidate's term or later: the node received them after it voted.
	index, term := n.log.end(m.Term)
	if term > asked.LogTerm || term == asked.LogTerm && index > asked.Index {
		c.accuse(n, "I4",
			"voted for %s in term %d, whose log ends with entry %d of term %d, although its own has entry %d of term %d",
			m.To, m.Term, asked.Index, asked.LogTerm, index, term)
	}
}

// mindful checks that a node that joined with an empty disk grants no vote or pre-vote until its log reaches the index
// at which it joined. It may have voted under the same ID before it lost its state.
func (c *Checker) mindful(n *node, m *actionlog.Message, kind string) {
	if len(n.members.Voters) == 0 {
		c.accuse(n, "I4", "granted %s a %s in term %d, although it knows no members", m.To, kind, m.Term)
	}
	// Use the longer of the log when the request arrived and the log now, since either may have been the basis of the
	// vote.
	if asked := n.asked[question{m.To, kind, m.ID}]; asked != nil && max(asked.last, n.log.last) < n.joined {
		c.accuse(n, "I4", "granted %s a %s in term %d with a log up to entry %d, although it had joined with an empty disk at entry %d",
			m.To, kind, m.Term,
			n.log.last, n.joined)
	}
}

// acknowledged checks a successful append response.
func (c *Checker) acknowledged(n *node, m *actionlog.Message) {
	if n.term > m.Term {
		return // it may have truncated those entries since
	}
	if m.Index > n.log.last {
		c.accuse(n, "I11", "acknowledged entry %d, but has only %d on its disk", m.Index, n.log.last)
	}
	asked := n.asked[question{m.To, typeAppend, m.ID}]
	if asked == nil || asked.Term != m.Term {
		return
	}
	last, term := shown(asked.Message)
	// After a restart, the applied state can imply a higher commit index than the node has logged.
	if m.Index > max(last, asked.known) && n.told {
		c.accuse(n, "I9", "acknowledged entry %d after an append that covers entries up to %d", m.Index, last)
	}
	if m.Index < last {
		c.accuse(n, "L3", "acknowledged only up to entry %d after an append that covers entries up to %d", m.Index, last)
	}
	if has := n.log.at(asked.Index); has != 0 && has != asked.LogTerm && asked.Index > n.commit {
		c.accuse(n, "I3", "accepted an append after entry %d of term %d, but its own entry has term %d",
			asked.Index, asked.LogTerm, has)
	}
	if has := n.log.at(last); has != 0 && has != term && last > n.commit {
		c.accuse(n, "I3", "acknowledged entry %d of term %d, but its own entry has term %d", last, term, has)
	}
}

// gathers checks the chunk number that a node requests next. If the snapshot is newer than the one that it was
// receiving, it can have at most the chunk just delivered. Requesting a later chunk would combine two snapshots (Raft
// paper, 7).
func (c *Checker) gathers(n *node, m *actionlog.Message) {
	asked := n.asked[question{m.To, typeSnapshot, m.ID}]
	if asked == nil || m.Reject || m.Index > 0 || asked.Snapshot <= n.receiving {
		return
	}
	if n.receiving > 0 && m.Chunk > 1 {
		c.accuse(n, "I13", "requested chunk %d of the snapshot up to %d, but its earlier chunks belong to the snapshot up to %d",
			m.Chunk, asked.Snapshot, n.receiving)
	}
	n.receiving = asked.Snapshot
}
