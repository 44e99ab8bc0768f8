package tracecheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/quorum"
)

// A Checker checks the actions of all nodes. Each node's actions must be passed in order, but different nodes may be
// interleaved in any way. A Checker is not safe for concurrent use.
type Checker struct {
	nodes     map[raft.NodeID]*node
	leaders   map[uint64]raft.NodeID // by term
	elections []election
	committed map[uint64]commitment  // by index
	applied   map[uint64]application // by index
	inForce   map[uint64]committee   // configuration at each committed index
	setBack   map[raft.NodeID]int    // disk rollbacks not yet matched to a restart
	broken    []Breach
	told      map[string]bool // violations already reported, by rule, node and message
	actions   int
	unjudged  map[raft.NodeID]int // actions skipped because of a gap in the node's log
	now       time.Duration       // time of the latest action
}

// A Breach is a violation of a rule by a node.
type Breach struct {
	Rule string
	Node raft.NodeID
	At   time.Duration // the Time of the offending action, as passed to Take
	Text string
}

// An election records that a node became leader, and its log at that time.
type election struct {
	node raft.NodeID
	term uint64
	log  terms
	at   time.Duration
}

// A commitment holds the lowest term in which an entry is known to have been committed (in), and the entry's own term
// (of). The zero value means unknown.
type commitment struct{ in, of uint64 }

// An application holds the term of the entry applied at an index, and the first node seen to apply it. The zero value
// means that no node has applied it.
type application struct {
	term uint64
	node raft.NodeID
}

// New returns an empty Checker.
func New() *Checker {
	return &Checker{
		nodes: map[raft.NodeID]*node{}, leaders: map[uint64]raft.NodeID{}, committed: map[uint64]commitment{},
		applied: map[uint64]application{},
		inForce: map[uint64]committee{}, setBack: map[raft.NodeID]int{}, told: map[string]bool{},
		unjudged: map[raft.NodeID]int{},
	}
}

// node is a node's state as reconstructed from its action log.
type node struct {
	id      raft.NodeID
	judged  bool // its log has no gap since its last start
	number  uint64
	term    uint64 // current term
	role    string
	leader  raft.NodeID
	leads   uint64                 // number of the action in which it became leader
	votes   map[raft.NodeID]bool   // votes granted to it in the current term
	saved   uint64                 // durable term
	saves   bool                   // its log contains Save actions
	unsaved string                 // error of a failed write; empty if there was none
	joined  uint64                 // index at which it joined with an empty disk; 0 for an initial member
	ballot  ballot                 // durable vote
	log     terms                  // durable log
	commit  uint64                 // commit index
	applied uint64                 // last applied index; 0 if unknown
	told    bool                   // it has logged its commit index since it started
	base    uint64                 // last index covered by a snapshot
	based   bool                   // base is known
	spoken  uint64                 // highest term that it has sent, across restarts
	asked   map[question]*request  // requests received, for checking the responses
	sent    map[uint64]moment      // when each request was sent, by message ID
	match   map[raft.NodeID]uint64 // as leader: each peer's acknowledged index
	acked   map[raft.NodeID]moment // as leader: when each peer's latest answered request was sent
	// heard is the highest action number such that a quorum has answered requests sent at or after it, in any term that
	// the current process has led.
	heard   uint64
	may     uint64                   // highest index that it could know to be committed
	reads   map[string][]read        // pending reads by key, oldest first
	members confchange.Configuration // active configuration
	place   uint64                   // log index of that configuration
	// entered is the index of the last configuration entry in the latest append, or 0 if that append had none.
	entered    uint64
	cut        uint64                 // last index before a truncation that awaits its append; 0 for none
	lost       terms                  // the log before that truncation
	admitted   map[raft.NodeID]uint64 // as leader: index of the entry that added each node in this term
	passedOver map[raft.NodeID]int    // as leader: heartbeats sent to others since each peer's last one
	// unserved holds, on a leader, the tick of each peer's first heartbeat response since the peer was last sent
	// entries or a snapshot.
	unserved  map[raft.NodeID]uint64
	upstreams []raft.NodeID           // the upstreams that it was started with
	receiving uint64                  // latest snapshot that this process requested a chunk of
	pushed    uint64                  // term of the latest append received since its last log write
	pushes    int                     // number of terms with appends received since that write
	refusals  map[raft.NodeID]refusal // as leader: each peer's latest rejected append
	hanging
	timing
}

// A ballot is a durable vote.
type ballot struct {
	term uint64
	vote raft.NodeID
}

type question struct {
	from raft.NodeID
	kind string
	id   uint64
}

type request struct {
	*actionlog.Message
	quiet quiet
	last  uint64 // the node's last log index when the request arrived
	known uint64 // highest index that it could then know to be committed
	owed  bool   // the node had no reason to reject this vote request
}

const leading = "leader"

// Take checks the next action.
func (c *Checker) Take(a actionlog.Action) {
	c.actions++
	c.now = a.Time
	if a.Node == "" {
		return
	}
	n := c.nodes[a.Node]
	if n == nil {
		n = &node{id: a.Node}
		c.nodes[a.Node] = n
	}
	if a.Kind == actionlog.Start {
		c.start(n, a)
		return
	}
	if !n.judged {
		c.unjudged[n.id]++
		return
	}
	n.number++
	if a.Tick > n.tick+2*n.electionTicks { // after a pause, its heartbeats leave before its overdue appends
		clear(n.unserved)
	}
	n.tick = a.Tick
	switch a.Kind {
	case actionlog.Term:
		n.term, n.votes = a.Term, map[raft.NodeID]bool{}
	case actionlog.Role:
		c.role(n, a)
	case actionlog.Save:
		n.saved, n.joined, n.saves = a.Term, a.Index, true
	case actionlog.Unsaved:
		n.unsaved = a.Text
	case actionlog.Vote:
		c.vote(n, a)
	case actionlog.Receive:
		c.receive(n, a.Message)
	case actionlog.Send:
		c.send(n, a.Message)
	case actionlog.Unanswered:
		delete(n.sent, a.Message.ID)
		delete(n.unserved, a.Message.To) // the peer must respond again first
	case actionlog.Truncate:
		n.cut, n.lost = n.log.last, n.log.clone()
		n.log.truncate(a.Index)
	case actionlog.Append:
		c.append(n, a)
	case actionlog.Commit:
		c.commit(n, a)
	case actionlog.Configuration:
		c.configuration(n, a)
	case actionlog.Apply:
		c.apply(n, a)
	case actionlog.Transfer:
		n.successor, n.named = a.Peer, n.tick
	case actionlog.Capture:
		if n.applied > 0 && a.Index != n.applied {
			c.accuse(n, "I13", "began a snapshot up to entry %d, but had applied up to %d", a.Index, n.applied)
		}
	case actionlog.Snapshot:
		n.base, n.based = max(n.base, a.Index), true
		c.goesBy(n, a)
	case actionlog.Install:
		c.install(n, a)
	case actionlog.Compact:
		if n.based && a.Index > n.base {
			c.accuse(n, "I13", "compacted its log up to entry %d, but its latest snapshot covers only up to %d", a.Index, n.base)
		}
	case actionlog.Request:
		n.asks(a)
	case actionlog.Read:
		c.read(n, a)
	case actionlog.Answer:
		n.answer(a)
	}
}

// Missing reports a gap in a node's log at the current position. The node is not checked again until its next start.
func (c *Checker) Missing(id raft.NodeID) {
	if n := c.nodes[id]; n != nil {
		n.judged = false
	}
}

// SetBack declares that a node's disk was rolled back to an older copy after the node was removed, so that one of its
// restarts may lose durable state. Call it before passing that node's actions.
func (c *Checker) SetBack(id raft.NodeID) { c.setBack[id]++ }

// accuse records a violation. Each kind of violation is recorded only once per node.
func (c *Checker) accuse(n *node, law, format string, args ...any) {
	key := fmt.Sprint(law, n.id, format)
	if c.told[key] {
		return
	}
	c.told[key] = true
	c.broken = append(c.broken, Breach{law, n.id, c.now,
		fmt.Sprintf("%s: %s ", law, n.id) + fmt.Sprintf(format, args...) + "."})
}

// start handles a process start, and checks the recovered state against what the node logged earlier.
func (c *Checker) start(n *node, a actionlog.Action) {
	first := n.number == 0
	if !first {
		c.remembers(n, a)
	}
	known := min(n.commit, a.Index)
	n.log.truncate(min(known, n.log.last))
	n.log.last = a.Index // the terms after the commit index are unknown
	fresh := node{
		id: n.id, judged: true, number: n.number + 1, term: a.Term, role: "follower", ballot: ballot{a.Term, a.Vote},
		log:    n.log,
		commit: known, base: n.base, based: first, spoken: n.spoken, place: n.place, votes: map[raft.NodeID]bool{},
		saved: a.Term, saves: n.saves, joined: n.joined, upstreams: a.Upstreams,
		asked: map[question]*request{}, sent: map[uint64]moment{}, reads: map[string][]read{},
		electionTicks: uint64(a.ElectionTicks), drift: uint64(a.LeaseDrift), indexes: map[uint64]uint64{},
	}
	if a.Configuration != nil {
		fresh.members = *a.Configuration
	}
	*n = fresh
}

// remembers checks that a restart lost no durable state. A node that has no configuration is assumed to have been wiped
// and is treated as new, as is a node whose disk was rolled back.
func (c *Checker) remembers(n *node, a actionlog.Action) {
	emptied := a.Configuration == nil || len(a.Configuration.Voters) == 0
	older := !emptied && c.setBack[n.id] > 0 && (a.Term < n.spoken || a.Index < n.commit)
	if older {
		c.setBack[n.id]--
	}
	if older || emptied {
		*n = node{id: n.id, number: n.number, saves: n.saves}
		return
	}
	switch {
	case a.Term < n.spoken:
		c.accuse(n, "I6", "had sent messages in term %d, but restarted in term %d", n.spoken, a.Term)
	case n.ballot.vote != "" && a.Term == n.ballot.term && a.Vote != n.ballot.vote:
		c.accuse(n, "I7", "had voted for %s in term %d, but restarted with the vote %q", n.ballot.vote, n.ballot.term,
			a.Vote)
	}
	if a.Index < n.commit {
		c.accuse(n, "I11", "knew that its log was committed up to %d, but restarted with %d entries", n.commit, a.Index)
	}
	// If the log is unchanged, the configuration must be the one logged last. An append received just before a crash
	// may have been written without being logged, and may have left the log's length unchanged, so skip the check in
	// that case.
	if n.judged && n.pushes == 0 && a.Index == n.log.last && !alike(n.members, *a.Configuration) {
		c.accuse(n, "I14", "had the configuration %s, but restarted with %s", members(n.members), members(*a.Configuration))
	}
}

// role handles a change of role or leader.
func (c *Checker) role(n *node, a actionlog.Action) {
	was := n.role
	n.role, n.leader = a.Role, a.Leader
	if n.term = max(n.term, a.Term); n.role == leading && was != leading {
		c.elected(n)
	}
	if n.role != leading {
		n.match, n.acked = nil, nil
	}
	if was == leading {
		n.ruled = n.tick
	}
}

func (c *Checker) elected(n *node) {
	n.match, n.acked, n.admitted = map[raft.NodeID]uint64{}, map[raft.NodeID]moment{}, map[raft.NodeID]uint64{}
	n.passedOver, n.unserved = map[raft.NodeID]int{}, map[raft.NodeID]uint64{}
	n.leads, n.refusals = n.number, map[raft.NodeID]refusal{}
	n.spoke, n.crowned, n.forfeited, n.successor, n.promise = map[raft.NodeID]uint64{}, n.tick, false, "", 0
	votes := map[raft.NodeID]bool{n.id: true}
	for id := range n.votes {
		votes[id] = true
	}
	if len(n.members.Voters) > 0 && n.members.Quorum().Tally(votes) != quorum.Won {
		c.accuse(n, "I1", "became leader of term %d with the votes of %d nodes, which are not a quorum of %s", n.term,
			len(votes), members(n.members))
	}
	if other, led := c.leaders[n.term]; led && other != n.id {
		c.accuse(n, "I1", "led term %d, which %s also led", n.term, other)
	}
	c.leaders[n.term] = n.id
	c.elections = append(c.elections, election{n.id, n.term, n.log.clone(), c.now})
}

// vote handles a vote that has become durable.
func (c *Checker) vote(n *node, a actionlog.Action) {
	if n.ballot.term == a.Term && n.ballot.vote != "" && n.ballot.vote != a.Vote {
		c.accuse(n, "I7", "voted for %s and for %s in term %d", n.ballot.vote, a.Vote, a.Term)
	}
	n.ballot = ballot{a.Term, a.Vote}
}

// append handles entries that have become durable.
func (c *Checker) append(n *node, a actionlog.Action) {
	if len(a.Entries) == 0 {
		return
	}
	n.log.append(a.Entries)
	n.entered = a.Index
	// If two leaders have sent appends since the last write, the second may have restored entries that the first
	// replaced.
	if first := a.Entries[0].First; n.cut >= first && n.pushes < 2 && n.lost.at(first) != 0 &&
		n.lost.at(first) == n.log.at(first) {
		c.accuse(n, "I9", "discarded the entries from %d to %d for an append that does not conflict with them", first, n.cut)
	}
	n.pushed, n.pushes = 0, 0
	n.cut, n.lost = 0, terms{}
	n.mayCommit()
}

// agreed returns the highest index that a leader may commit given its peers' acknowledgments, or 0 if there is none.
func (n *node) agreed() uint64 {
	if n.role != leading || len(n.members.Voters) == 0 {
		return 0
	}
	index := n.members.Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return n.log.last
		}
		return n.match[id]
	})
	// Entries that the leader has not yet made durable belong to its own term.
	if term := n.log.at(index); index > n.log.last || term == 0 || term == n.term {
		return index
	}
	return 0
}

// mayCommit updates a leader's bounds for commits, reads and its lease, for example after a peer has responded.
func (n *node) mayCommit() {
	if n.role != leading || len(n.members.Voters) == 0 {
		return
	}
	n.may = max(n.may, n.agreed())
	n.heard = max(n.heard, n.members.Quorum().Committed(func(id raft.NodeID) uint64 {
		if id == n.id {
			return n.number
		}
		return n.acked[id].number
	}))
	n.promise = n.promised()
}

func (c *Checker) commit(n *node, a actionlog.Action) {
	if a.Index > n.may {
		law, who := "I8", "the leader had announced commits"
		if n.role == leading {
			law, who = "I10", "a quorum had acknowledged entries of that term"
		}
		c.accuse(n, law, "committed up to %d in term %d, but "+who+" only up to %d", a.Index, a.Term, n.may)
	}
	for i := max(n.commit, n.log.before) + 1; i <= a.Index; i++ {
		if is := c.committed[i]; n.log.at(i) > 0 && (is.in == 0 || a.Term < is.in) {
			c.committed[i] = commitment{a.Term, n.log.at(i)}
		}
	}
	n.commit, n.told = max(n.commit, a.Index), true
	n.agrees = false // restart the timer for entries acknowledged since
}

func (c *Checker) apply(n *node, a actionlog.Action) {
	for _, run := range a.Entries {
		if n.applied > 0 && run.First != n.applied+1 {
			c.accuse(n, "I12", "applied entry %d after entry %d", run.First, n.applied)
		}
		if n.told && run.Last > n.commit {
			c.accuse(n, "I12", "applied entry %d, but its log is committed only up to %d", run.Last, n.commit)
		}
		n.applied = run.Last
		for i := run.First; i <= run.Last; i++ {
			switch is := c.applied[i]; {
			case is.term == 0:
				c.applied[i] = application{run.Term, n.id}
			case is.term != run.Term:
				c.accuse(n, "I5", "applied an entry of term %d at %d, but %s applied one of term %d",
					run.Term, i, is.node, is.term)
			}
		}
	}
}

func (c *Checker) install(n *node, a actionlog.Action) {
	if a.Index <= n.commit {
		c.accuse(n, "I13", "installed a snapshot up to %d, but its log was already committed up to %d", a.Index, n.commit)
	}
	n.log = terms{}
	n.log.append([]actionlog.Run{{First: a.Index, Last: a.Index, Term: a.Term}})
	n.commit, n.applied, n.base, n.place = max(n.commit, a.Index), a.Index, a.Index, a.Index
	n.may, n.told, n.based = max(n.may, a.Index), true, true
	if a.Configuration != nil {
		n.members = *a.Configuration
		c.goesBy(n, a)
	}
}

// Judged reports whether any of a node's actions have been checked.
func (c *Checker) Judged(id raft.NodeID) bool { return c.nodes[id] != nil && c.nodes[id].number > 0 }

// Unjudged returns the number of a node's actions that were skipped because they follow a gap in its log.
func (c *Checker) Unjudged(id raft.NodeID) int { return c.unjudged[id] }

// Breaches returns the violations so far, sorted by time.
func (c *Checker) Breaches() []Breach {
	found := slices.Clone(c.broken)
	indexes := slices.Sorted(maps.Keys(c.committed))
	committed := make([]commitment, len(indexes))
	for at, i := range indexes {
		committed[at] = c.committed[i]
	}
	for _, e := range c.elections {
		for at, i := range indexes {
			is := committed[at]
			if is.in >= e.term {
				continue
			}
			if has := e.log.at(i); i > e.log.last || has != 0 && has != is.of {
				found = append(found,
					Breach{"I4", e.node, e.at,
						fmt.Sprintf("I4: %s became leader of term %d without entry %d of term %d, which was committed by term %d.",
							e.node, e.term, i, is.of, is.in)})
				break
			}
		}
	}
	slices.SortStableFunc(found, func(a, b Breach) int { return cmp.Compare(a.At, b.At) })
	return found
}

// Finding returns the result so far: a summary of what was checked, and one sentence per violation. For each violation,
// at holds the Time of the offending action as passed to Take. Violations are sorted by that time.
func (c *Checker) Finding() (summary string, broken []string, at []time.Duration) {
	found := c.Breaches()
	for _, b := range found {
		broken, at = append(broken, b.Text), append(at, b.At)
	}
	summary = fmt.Sprintf("%d actions of %d nodes, %d elections; %d invariants violated.", c.actions, len(c.nodes),
		len(c.elections), len(found))
	unjudged := 0
	for _, n := range c.unjudged {
		unjudged += n
	}
	if unjudged > 0 {
		summary += fmt.Sprintf(" %d actions were not checked, because a log has a gap before them.", unjudged)
	}
	return summary, broken, at
}
