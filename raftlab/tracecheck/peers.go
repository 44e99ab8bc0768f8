package tracecheck

import (
	"cmp"
	"slices"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// hanging tracks a read-only peer's upstream, to check that the peer switches when the upstream stops serving it.
type hanging struct {
	upstream raft.NodeID // the node that it last fetched from
	fed      uint64      // tick of the latest successful response, or of the switch to upstream
	late     uint64      // tick of its first overdue fetch from upstream; 0 for none
}

// fetches checks a read-only peer's fetch request. A process handles missed ticks in one batch and logs the resulting
// messages after the last tick. One overdue request therefore proves nothing; a second one at a later tick does.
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
		c.accuse(n, "L3", "kept fetching only from %s, which had sent it no entries for %d ticks", m.To,
			n.tick-h.fed)
	}
}

// isFed handles a response to a read-only peer's fetch.
func (n *node) isFed(m *actionlog.Message) {
	if m.From == n.hanging.upstream && !m.Reject {
		n.hanging.fed, n.hanging.late = n.tick, 0
	}
}

// beats checks that a leader sends heartbeats to every voter and learner in each round, and does not repeatedly skip
// one of them.
func (c *Checker) beats(n *node, to raft.NodeID) {
	all := n.members.Replicated()
	for _, id := range all {
		if id == to || id == n.id {
			n.passedOver[id] = 0
			continue
		}
		if n.passedOver[id]++; n.passedOver[id] > 3*len(all) {
			c.accuse(n, "L3", "sent %s no heartbeat, while it repeatedly sent them to others under %s", id, members(n.members))
		}
	}
}

// mostUnserved is how long, in election timeouts, a leader may send nothing to a responsive peer that lacks entries.
const mostUnserved = 5

// serves checks, at each heartbeat, that a leader keeps sending entries to a reachable peer that lacks them (Raft
// paper, 5.3). After mostUnserved timeouts, any append in flight has long been answered or has timed out.
func (c *Checker) serves(n *node, to raft.NodeID) {
	if n.match[to] >= n.log.last || !slices.Contains(n.members.Replicated(), to) {
		delete(n.unserved, to)
		return
	}
	if since, answers := n.unserved[to]; answers && n.electionTicks > 0 && n.tick-since > mostUnserved*n.electionTicks {
		c.accuse(n, "L3",
			"has sent %s no log entries in the %d ticks since that node responded, with entry %d of %d acknowledged", to,
			n.tick-since, n.match[to], n.log.last)
	}
}

// promotes checks that a leader promotes a learner only when the learner has the entry that added it. Otherwise it
// could vote without having the entries committed earlier (Raft thesis, 4.2.1). Learners added in an earlier term are
// skipped, because they may have acknowledged that entry to another leader.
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
			c.accuse(n, "L2", "promoted %s to voter, although that node had acknowledged only up to entry %d and became a member at entry %d",
				id, n.match[id], at)
		}
	}
}

// A refusal counts a peer's repeated rejections of the same append.
type refusal struct {
	index  uint64 // index of the entry that precedes the append
	number uint64 // number of the action that received the latest rejection
	times  int
}

// mostRefusals is how many times a leader may send the same rejected append. Once would be enough if no messages were
// lost.
const mostRefusals = 3

// refused checks the response to an append that was sent at left. After a rejection, the leader must retry from an
// earlier entry or send a snapshot (Raft paper, 5.3 and 7).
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
		c.accuse(n, "L3", "repeatedly sent %s entries after entry %d, which that node rejects", m.From, m.Index)
	}
}

// owes reports whether a node must grant a vote or pre-vote request: it has not heard from a leader for an election
// timeout, has not voted in that term, and has no more up-to-date log. It does not matter whether the candidate is in
// the node's configuration (Raft thesis, 4.2.3).
func (n *node) owes(m *actionlog.Message) bool {
	quiet := n.electionTicks == 0 || n.role == leading || n.tick-max(n.listened.tick, n.ruled) <= n.electionTicks
	mindful := len(n.members.Voters) > 0 && n.log.last >= n.joined
	return !quiet && mindful && !n.members.IsReadOnly(n.id) && m.Term > n.term && !n.outdoes(m)
}

// outdoes reports whether a node's log is, or could be, more up to date than the candidate's (Raft paper, 5.4.1).
func (n *node) outdoes(m *actionlog.Message) bool {
	last := n.log.last
	term := n.log.at(last)
	return last > 0 && (term == 0 || term > m.LogTerm || term == m.LogTerm && last > m.Index)
}

// denied checks a rejected vote or pre-vote. It compares the logs again, because only now are all the entries durable
// that the node had when the request arrived.
func (c *Checker) denied(n *node, m *actionlog.Message, kind string) {
	if asked := n.asked[question{m.To, kind, m.ID}]; asked != nil && asked.owed && !n.outdoes(asked.Message) {
		c.accuse(n, "L1",
			"refused %s a %s in term %d, although it had not heard from a leader for an election timeout, had granted none to another node, and had no newer log",
			m.To, kind, asked.Term)
	}
}
