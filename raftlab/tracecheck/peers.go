package tracecheck

import (
	"cmp"
	"slices"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// hanging is what a read-only peer owes: to ask another upstream when its own is lost.
type hanging struct {
	upstream raft.NodeID // whom it asked last
	fed      uint64      // the tick of the latest good answer, or at which it turned to that upstream
	late     uint64      // the tick at which it asked there although it was over time; 0 for none
}

// fetches takes a question of a read-only peer. Ticks that a process missed pass at once, and what was said in them is
// told after the last: so one question that comes too late proves nothing, and another later one does.
func (c *Checker) fetches(n *node, m *actionlog.Message) {
	h := &n.hanging
	if m.To != h.upstream {
		*h = hanging{upstream: m.To, fed: n.tick}
		return
	}
	known := append(n.members.Replicated(), n.upstreams...)
	others := slices.ContainsFunc(known, func(id raft.NodeID) bool { return id != n.id && id != m.To })
	if n.electionTicks == 0 || !others || n.tick-h.fed <= 2*n.electionTicks {
		return
	}
	if h.late = cmp.Or(h.late, n.tick); n.tick > h.late {
		c.accuse(n, "L3", "still asked %s for entries, which had not fed it for %d ticks, and nobody else", m.To,
			n.tick-h.fed)
	}
}

// isFed takes an answer to a read-only peer.
func (n *node) isFed(m *actionlog.Message) {
	if m.From == n.hanging.upstream && !m.Reject {
		n.hanging.fed, n.hanging.late = n.tick, 0
	}
}

// beats judges to whom a leader sends heartbeats: to all that must have its log, in each round, so that nobody is left
// out while others hear it again and again.
func (c *Checker) beats(n *node, to raft.NodeID) {
	all := n.members.Replicated()
	for _, id := range all {
		if id == to || id == n.id {
			n.passedOver[id] = 0
			continue
		}
		if n.passedOver[id]++; n.passedOver[id] > 3*len(all) {
			c.accuse(n, "L3", "sent %s no heartbeat, while others got some again and again under %s", id, members(n.members))
		}
	}
}

// mostUnserved is how many election time-outs a leader may send nothing to a peer that lacks entries, and answers.
const mostUnserved = 5

// serves judges a leader that sends a heartbeat to a peer: while that lacks entries, and can be reached, it is to be
// sent something of them, again and again (Raft paper, 5.3). What is under way has long been answered or given up by
// then.
func (c *Checker) serves(n *node, to raft.NodeID) {
	if n.match[to] >= n.log.last || !slices.Contains(n.members.Replicated(), to) {
		delete(n.unserved, to)
		return
	}
	if since, answers := n.unserved[to]; answers && n.electionTicks > 0 && n.tick-since > mostUnserved*n.electionTicks {
		c.accuse(n, "L3",
			"has sent %s nothing of its log in the %d ticks since that has answered, with entry %d of %d acknowledged", to,
			n.tick-since, n.match[to], n.log.last)
	}
}

// promotes judges whom a leader makes a voter: a learner must hold the entry that made it a member, or it would have a
// vote without what was committed before (Raft thesis, 4.2.1). Who became one under an earlier leadership may have
// acknowledged that to another leader.
func (c *Checker) promotes(n *node, a actionlog.Action) {
	if n.role != leading || n.log.at(a.Index) != n.term {
		return
	}
	before := n.members.Members()
	for _, id := range a.Configuration.Members() {
		if !slices.Contains(before, id) {
			n.admitted[id] = a.Index
		}
	}
	for _, id := range a.Configuration.Voters {
		if at := n.admitted[id]; at > 0 && slices.Contains(n.members.Learners, id) && n.match[id] < at {
			c.accuse(n, "L2", "made %s a voter, which had acknowledged no more than entry %d, and became a member by entry %d",
				id, n.match[id], at)
		}
	}
}

// refusal is an append that a peer refused, as it was sent again and again.
type refusal struct {
	index  uint64 // of the entry before those that it brought
	number uint64 // of the action by which the leader learned of it last
	times  int
}

// mostRefusals is how often a leader may send what was refused. One suffices, were it not for messages that are lost.
const mostRefusals = 3

// refused takes an answer to an append that left at a moment. Who refuses is to be shown an earlier entry, or sent a
// snapshot (Raft paper, 5.3 and 7).
func (c *Checker) refused(n *node, m *actionlog.Message, left moment) {
	was := n.refusals[m.From]
	switch {
	case !m.Reject || m.Index <= n.match[m.From]:
		delete(n.refusals, m.From)
		return
	case m.Index != was.index || left.number < was.number:
		was = refusal{index: m.Index}
	}
	was.number, was.times = n.number, was.times+1
	if n.refusals[m.From] = was; was.times > mostRefusals {
		c.accuse(n, "L3", "sent %s entries after entry %d again and again, which that refuses", m.From, m.Index)
	}
}

// owes reports whether nothing that a node knows speaks against giving its vote, or the promise of one, to who asks for
// it now: it has heard no leader for an election time-out, has not voted in that term, and has no better log. Whom it
// takes for members does not matter (Raft thesis, 4.2.3).
func (n *node) owes(m *actionlog.Message) bool {
	quiet := n.electionTicks == 0 || n.role == leading || n.tick-max(n.listened.tick, n.ruled) <= n.electionTicks
	mindful := len(n.members.Voters) > 0 && n.log.last >= n.joined
	return !quiet && mindful && !n.members.IsReadOnly(n.id) && m.Term > n.term && !n.outdoes(m)
}

// outdoes reports whether a node's log is better than that of who asks for its vote, or may be (Raft paper, 5.4.1).
func (n *node) outdoes(m *actionlog.Message) bool {
	last := n.log.last
	term := n.log.at(last)
	return last > 0 && (term == 0 || term > m.LogTerm || term == m.LogTerm && last > m.Index)
}

// denied takes a vote, or the promise of one, that a node refuses. By now all is durable that was in its log when it
// was asked.
func (c *Checker) denied(n *node, m *actionlog.Message, kind string) {
	if asked := n.asked[question{m.To, kind, m.ID}]; asked != nil && asked.owed && !n.outdoes(asked.Message) {
		c.accuse(n, "L1",
			"refused %s a %s in term %d, though it had heard no leader for an election time-out, had given none to anybody else, and had no better log",
			m.To, kind, asked.Term)
	}
}
