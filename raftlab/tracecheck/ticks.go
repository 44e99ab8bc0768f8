package tracecheck

import (
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// moment is when a node did something: the number of its action, and its tick.
type moment struct{ number, tick uint64 }

// timing is what a node owes by its own ticks. Where its start told no settings, nothing.
type timing struct {
	tick          uint64 // of the latest action, since the start
	electionTicks uint64
	drift         uint64 // in percent; 0 where there are no leases

	listened moment                 // when it last took up what a leader sent in its term or a later one; zero for never
	spoke    map[raft.NodeID]uint64 // of a leader: the tick at which it last took up an answer of a peer
	crowned  uint64                 // the tick at which it came to lead
	ruled    uint64                 // the latest tick at which it is known to have led
	reformed uint64                 // the tick at which the configuration in force came to be

	forgot    uint64      // the number of the latest action by which something was forgotten for want of room
	forfeited bool        // of a leader: it told somebody to campaign
	successor raft.NodeID // of a leader: to whom it was ordered to hand leadership; empty for nobody
	named     uint64      // the tick of that order
	// of a leader: the latest tick at which it sent what a quorum of the members then in force has answered
	promise uint64
	owing   bool   // of a leader: the configuration in force is committed, and asks something of it
	owed    uint64 // the tick since which it does
	agrees  bool   // of a leader: a quorum has acknowledged more than it has committed
	since   uint64 // the tick since which it has
	// up to where a leader told that reads must have applied: the number of the action by which the question left, by
	// index
	indexes map[uint64]uint64
}

// quiet is how long a node must elect nobody when it is asked for its vote.
type quiet struct {
	must   bool
	since  uint64 // ticks that have passed since it heard a leader, or started
	adrift bool   // it does not lead, and has long heard nobody who does
}

// allows reports whether a node may grant a request of that type.
func (q quiet) allows(request string) bool {
	if request == typeFetch {
		return !q.adrift
	}
	return !q.must
}

// quiet reports whether a node that is asked for its vote now must refuse it, unless the leader itself wants that (Raft
// thesis, 4.2.3). Where there are leases, it must also in a later term than it heard the leader in, and after a start,
// before which it may have heard one (6.4.1).
func (n *node) quiet() quiet {
	since := n.tick - n.listened.tick
	defends := n.drift > 0 || n.leader != "" && n.listened.number > 0
	return quiet{since: since, must: since < n.electionTicks && defends,
		adrift: n.role != leading && n.electionTicks > 0 && since > 2*n.electionTicks}
}

// patient judges a vote, or the promise of one.
func (c *Checker) patient(n *node, m *actionlog.Message, kind string) {
	if asked := n.asked[question{m.To, kind, m.ID}]; asked != nil && asked.quiet.must && !asked.Transfer {
		c.accuse(n, "I16",
			"gave %s a %s in term %d, %d ticks after it had heard a leader or started, where it elects nobody for %d", m.To,
			kind, m.Term,
			asked.quiet.since, n.electionTicks)
	}
}

// heardAt is the latest tick at which a leader may be said to have heard a quorum: who is new counts as heard.
func (n *node) heardAt() uint64 {
	return max(n.crowned, n.reformed, n.members.Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return n.tick
		}
		return n.spoke[id]
	}))
}

// leads judges a leader that speaks as one.
func (c *Checker) leads(n *node) {
	if n.role != leading || n.electionTicks == 0 || len(n.members.Voters) == 0 {
		return
	}
	bound := 2*n.electionTicks + 1
	if silence := n.tick - n.heardAt(); silence > bound {
		c.accuse(n, "I16", "still led term %d when it had heard no quorum for %d ticks, where two election time-outs are %d",
			n.term, silence, 2*n.electionTicks)
	}
	index := n.agreed()
	switch agrees := index > n.commit && n.log.at(index) == n.term; {
	case !agrees || !n.agrees:
		n.agrees, n.since = agrees, n.tick
	case n.tick-n.since > n.electionTicks/2: // it needs nobody's word for it
		c.accuse(n, "L2", "has had entry %d acknowledged by a quorum for %d ticks, and committed up to %d", index,
			n.tick-n.since, n.commit)
	}
	ready := n.place > 0 && n.place <= n.commit && n.log.at(n.commit) == n.term
	switch owing := ready && (n.members.Joint() || !n.members.IsVoter(n.id)); {
	case !owing || !n.owing:
		n.owing, n.owed = owing, n.tick
	case n.tick-n.owed > bound:
		c.accuse(n, "L2", "has led for %d ticks with %s in force, which is committed and which it must leave",
			n.tick-n.owed, members(n.members))
	}
}

// feeds judges what a node tells a read-only peer.
func (c *Checker) feeds(n *node, m *actionlog.Message) {
	if m.Reject {
		return
	}
	if last, _ := shown(m); len(m.Entries) > 0 && last > m.Commit {
		c.accuse(n, "I8", "fed %s entries up to %d, of which those up to %d are committed", m.To, last, m.Commit)
	}
	asked := n.asked[question{m.To, typeFetch, m.ID}]
	if asked != nil && asked.quiet.adrift {
		c.accuse(n, "L3", "fed %s, %d ticks after it had heard a leader", m.To, asked.quiet.since)
	}
}

// shows takes a leader's word up to where a read must have applied. It is as old as the question, however late it
// comes.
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

// promised is the latest tick at which a leader sent what a quorum has answered. Who has answered elects nobody else
// for a while, also after members have changed: a quorum of those before has a part in each of those after.
func (n *node) promised() uint64 {
	return max(n.promise, n.members.Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return n.tick
		}
		return n.acked[id].tick
	}))
}

// leased reports whether a leader holds a lease, by its own ticks: a quorum answered what it sent no longer ago than
// leases last (Raft thesis, 6.4.1), and it has told nobody to campaign.
func (n *node) leased() bool {
	if n.role != leading || n.drift == 0 || n.forfeited || len(n.members.Voters) == 0 {
		return false
	}
	sent := n.promised()
	return sent > 0 && n.tick-sent < (n.electionTicks-1)*(100-n.drift)/100
}
