package tracecheck

import (
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// A moment is a point in a node's log: an action number and the node's tick count.
type moment struct{ number, tick uint64 }

// timing holds the state for the checks that depend on a node's own ticks. These checks are skipped if the node's Start
// action has no timing settings.
type timing struct {
	tick          uint64 // tick of the latest action, counted from the start
	electionTicks uint64
	drift         uint64 // in percent; 0 without leases

	listened moment                 // when it last heard from a leader of its term or later; zero for never
	spoke    map[raft.NodeID]uint64 // as leader: tick of each peer's latest response
	crowned  uint64                 // tick at which it became leader
	ruled    uint64                 // latest tick at which it is known to have been leader
	reformed uint64                 // tick at which its configuration became active

	forgot    uint64      // number of the latest action at which records were evicted
	forfeited bool        // as leader: it has told another node to campaign
	successor raft.NodeID // as leader: the requested transfer target, or empty
	named     uint64      // tick of that transfer request
	// promise is, on a leader, the latest tick at which it sent requests that a quorum of the then-active configuration
	// answered.
	promise uint64
	owing   bool   // as leader: its committed configuration is joint or excludes it
	owed    uint64 // tick at which owing became true
	agrees  bool   // as leader: a quorum has acknowledged more than it has committed
	since   uint64 // tick at which agrees became true
	// indexes maps each read index received from a leader to the number of the action that sent the request.
	indexes map[uint64]uint64
}

// quiet records whether a node had recently heard from a leader when a request arrived. If must is true, it must not
// grant a vote.
type quiet struct {
	must   bool
	since  uint64 // ticks since it heard from a leader, or started
	adrift bool   // it is not the leader and has not heard from one for a long time
}

// allows reports whether the node may grant a request of the given type.
func (q quiet) allows(request string) bool {
	if request == typeFetch {
		return !q.adrift
	}
	return !q.must
}

// quiet determines whether a node must reject a vote request now, other than for a leadership transfer (Raft thesis,
// 4.2.3). With leases, it must do so even if its term has advanced since it heard from the leader, and also after a
// start, before which it may have heard from one (6.4.1).
func (n *node) quiet() quiet {
	since := n.tick - n.listened.tick
	defends := n.drift > 0 || n.leader != "" && n.listened.number > 0
	return quiet{since: since, must: since < n.electionTicks && defends,
		adrift: n.role != leading && n.electionTicks > 0 && since > 2*n.electionTicks}
}

// patient checks that a node did not grant a vote or pre-vote too soon after hearing from a leader.
func (c *Checker) patient(n *node, m *actionlog.Message, kind string) {
	if asked := n.asked[question{m.To, kind, m.ID}]; asked != nil && asked.quiet.must && !asked.Transfer {
		c.accuse(n, "I16",
			"granted %s a %s in term %d, %d ticks after it had heard from a leader or started, although it must not vote for %d", m.To,
			kind, m.Term,
			asked.quiet.since, n.electionTicks)
	}
}

// heardAt returns the latest tick at which a leader can be considered to have heard from a quorum. An election or a
// configuration change counts as contact.
func (n *node) heardAt() uint64 {
	return max(n.crowned, n.reformed, n.members.Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return n.tick
		}
		return n.spoke[id]
	}))
}

// leads checks a leader whenever it sends an append, a heartbeat or a snapshot.
func (c *Checker) leads(n *node) {
	if n.role != leading || n.electionTicks == 0 || len(n.members.Voters) == 0 {
		return
	}
	bound := 2*n.electionTicks + 1
	if silence := n.tick - n.heardAt(); silence > bound {
		c.accuse(n, "I16", "still led term %d after %d ticks without hearing from a quorum; two election timeouts are %d",
			n.term, silence, 2*n.electionTicks)
	}
	index := n.agreed()
	switch agrees := index > n.commit && n.log.at(index) == n.term; {
	case !agrees || !n.agrees:
		n.agrees, n.since = agrees, n.tick
	case n.tick-n.since > n.electionTicks/2: // committing needs no further messages
		c.accuse(n, "L2", "has had entry %d acknowledged by a quorum for %d ticks, but committed only up to %d", index,
			n.tick-n.since, n.commit)
	}
	ready := n.place > 0 && n.place <= n.commit && n.log.at(n.commit) == n.term
	switch owing := ready && (n.members.Joint() || !n.members.IsVoter(n.id)); {
	case !owing || !n.owing:
		n.owing, n.owed = owing, n.tick
	case n.tick-n.owed > bound:
		c.accuse(n, "L2", "has led for %d ticks without leaving the committed configuration %s, which is joint or excludes it",
			n.tick-n.owed, members(n.members))
	}
}

// feeds checks a node's response to a read-only peer.
func (c *Checker) feeds(n *node, m *actionlog.Message) {
	if m.Reject {
		return
	}
	if last, _ := shown(m); len(m.Entries) > 0 && last > m.Commit {
		c.accuse(n, "I8", "sent %s entries up to %d, of which only those up to %d are committed", m.To, last, m.Commit)
	}
	asked := n.asked[question{m.To, typeFetch, m.ID}]
	if asked != nil && asked.quiet.adrift {
		c.accuse(n, "L3", "sent entries to %s, %d ticks after it had last heard from a leader", m.To, asked.quiet.since)
	}
}

// shows handles a read index received from the leader. However late it arrives, it is only as fresh as the request.
func (n *node) shows(m *actionlog.Message) {
	if len(n.indexes) >= mostRemembered {
		clear(n.indexes)
		n.forgot = n.number
	}
	number := n.number
	if left, known := n.sent[m.ID]; known {
		number = left.number
		delete(n.sent, m.ID)
	}
	n.indexes[m.Index] = max(n.indexes[m.Index], number)
}

// promised returns the latest tick at which a leader sent requests that a quorum has answered. A node that has answered
// withholds its vote for a while. This holds across membership changes, because a quorum of the old configuration
// intersects every quorum of the new one.
func (n *node) promised() uint64 {
	return max(n.promise, n.members.Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return n.tick
		}
		return n.acked[id].tick
	}))
}

// leased reports whether a leader holds a lease by its own ticks: a quorum has answered requests sent within the lease
// duration (Raft thesis, 6.4.1), and it has not told another node to campaign.
func (n *node) leased() bool {
	if n.role != leading || n.drift == 0 || n.forfeited || len(n.members.Voters) == 0 {
		return false
	}
	sent := n.promised()
	return sent > 0 && n.tick-sent < (n.electionTicks-1)*(100-n.drift)/100
}
