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

// Checker takes the actions of all nodes, those of each in their order. For use by one goroutine.
type Checker struct {
	nodes     map[raft.NodeID]*node
	leaders   map[uint64]raft.NodeID // by term
	elections []election
	committed map[uint64]commitment  // by index
	applied   map[uint64]application // by index
	inForce   map[uint64]committee   // as of committed entries, by index
	setBack   map[raft.NodeID]int    // how often a disk was set back that no start has shown yet
	broken    []breach
	told      map[string]bool // what was accused already, by law, node and kind
	actions   int
	unjudged  map[raft.NodeID]int // of these, after a hole in a log
	now       time.Duration       // of the action that was taken last
}

// breach is a law that a node broke, and when: by the time of its action.
type breach struct {
	at   time.Duration
	text string
}

// election is a node's coming to lead, with the log that it had.
type election struct {
	node raft.NodeID
	term uint64
	log  terms
	at   time.Duration
}

// commitment is the least term in which an entry is known to have been committed, and the entry's own. Zero: none is
// known.
type commitment struct{ in, of uint64 }

// application is the term of the entry that was applied at an index, and by whom first. Zero: by nobody yet.
type application struct {
	term uint64
	node raft.NodeID
}

// New makes a checker that has seen nothing.
func New() *Checker {
	return &Checker{
		nodes: map[raft.NodeID]*node{}, leaders: map[uint64]raft.NodeID{}, committed: map[uint64]commitment{},
		applied: map[uint64]application{},
		inForce: map[uint64]committee{}, setBack: map[raft.NodeID]int{}, told: map[string]bool{},
		unjudged: map[raft.NodeID]int{},
	}
}

// node is what the log of a node says of it.
type node struct {
	id      raft.NodeID
	judged  bool // nothing is missing since its start
	number  uint64
	term    uint64 // that it is in
	role    string
	leader  raft.NodeID
	leads   uint64                 // number of the action by which it came to lead
	votes   map[raft.NodeID]bool   // granted to it in its term
	saved   uint64                 // the term that is durable
	saves   bool                   // its log tells of that
	unsaved string                 // why something is not durable that was to be; empty for nothing
	joined  uint64                 // the entry by which it joined without memory; 0 for a member from the beginning
	ballot  ballot                 // durable
	log     terms                  // durable
	commit  uint64                 // known to it
	applied uint64                 // 0 when that is not known
	told    bool                   // commit is what it said in this life
	base    uint64                 // the entries up to it are in a snapshot
	based   bool                   // base is known
	spoken  uint64                 // the highest term of a message that left it, in all its lives
	asked   map[question]*request  // messages that it took up, to be answered
	sent    map[uint64]moment      // when a message left, by its ID
	match   map[raft.NodeID]uint64 // of a leader: what each peer has acknowledged
	acked   map[raft.NodeID]moment // of a leader: when the latest message left that the peer has answered
	// the highest number that a quorum has answered after, in any leadership of this life
	heard   uint64
	may     uint64                   // what it may know to be committed
	reads   map[string][]read        // that wait, by key, oldest first
	members confchange.Configuration // in force
	place   uint64                   // where that stands in the log
	// where the last configuration stands that came with the latest append; 0 where none did
	entered    uint64
	cut        uint64                 // the last entry before the truncation that the next append is about; 0 for none
	lost       terms                  // the log before that
	admitted   map[raft.NodeID]uint64 // of a leader: where the entry stands that made a node a member in its term
	passedOver map[raft.NodeID]int    // of a leader: heartbeats to others since a peer's latest
	// of a leader: the tick at which a peer first answered a heartbeat since it was sent something of the log
	unserved  map[raft.NodeID]uint64
	upstreams []raft.NodeID           // whom it was told to hang itself to, at its start
	receiving uint64                  // the latest snapshot of which it asked for a chunk, in this life
	pushed    uint64                  // the term of the latest append since it wrote to its log last
	pushes    int                     // of how many terms there were appends since then
	refusals  map[raft.NodeID]refusal // of a leader: the latest of each peer
	hanging
	timing
}

// ballot is a vote that is on the disk.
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
	last  uint64 // index of the node's last entry then
	known uint64 // up to where it may have known its log to be committed then
	owed  bool   // nothing spoke against the vote that is asked for
}

const leading = "leader"

// Take takes the next action.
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
	if a.Tick > n.tick+2*n.electionTicks { // it stood still, and its heartbeats leave before what it owes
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
		delete(n.unserved, a.Message.To) // it must answer again first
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
			c.accuse(n, "I13", "began a snapshot up to entry %d of a state that has applied %d", a.Index, n.applied)
		}
	case actionlog.Snapshot:
		n.base, n.based = max(n.base, a.Index), true
		c.goesBy(n, a)
	case actionlog.Install:
		c.install(n, a)
	case actionlog.Compact:
		if n.based && a.Index > n.base {
			c.accuse(n, "I13", "cut its log off up to entry %d, where its latest snapshot covers %d", a.Index, n.base)
		}
	case actionlog.Request:
		n.asks(a)
	case actionlog.Read:
		c.read(n, a)
	case actionlog.Answer:
		n.answer(a)
	}
}

// Missing says that actions of a node are missing here: it is not judged again before its next start.
func (c *Checker) Missing(id raft.NodeID) {
	if n := c.nodes[id]; n != nil {
		n.judged = false
	}
}

// SetBack says that a node, after it was removed, was given an older copy of its disk: with one of its starts it has
// forgotten what it had promised. It is told before the node's actions.
func (c *Checker) SetBack(id raft.NodeID) { c.setBack[id]++ }

// accuse notes what a node did against a law, the first time that it does that.
func (c *Checker) accuse(n *node, law, format string, args ...any) {
	key := fmt.Sprint(law, n.id, format)
	if c.told[key] {
		return
	}
	c.told[key] = true
	c.broken = append(c.broken, breach{c.now, fmt.Sprintf("%s: %s ", law, n.id) + fmt.Sprintf(format, args...) + "."})
}

// start begins a life. What the node remembers is held against what it had told before.
func (c *Checker) start(n *node, a actionlog.Action) {
	first := n.number == 0
	if !first {
		c.remembers(n, a)
	}
	known := min(n.commit, a.Index)
	n.log.truncate(min(known, n.log.last))
	n.log.last = a.Index // what comes after that is not known
	fresh := node{
		id: n.id, judged: true, number: n.number + 1, term: a.Term, role: "follower", ballot: ballot{a.Term, a.Vote},
		log:    n.log,
		commit: known, base: n.base, based: first, spoken: n.spoken, place: n.place, votes: map[raft.NodeID]bool{},
		saved: a.Term, saves: n.saves, joined: n.joined, upstreams: a.Upstreams,
		asked: map[question]*request{}, sent: map[uint64]moment{}, reads: map[string][]read{},
		timing: timing{electionTicks: uint64(a.ElectionTicks), drift: uint64(a.LeaseDrift), indexes: map[uint64]uint64{}},
	}
	if a.Configuration != nil {
		fresh.members = *a.Configuration
	}
	*n = fresh
}

// remembers checks that a restart took nothing back. A node that knows of no member begins anew, with a disk that was
// emptied, and so does one whose disk was set back.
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
		c.accuse(n, "I6", "had spoken of term %d and began again in term %d", n.spoken, a.Term)
	case n.ballot.vote != "" && a.Term == n.ballot.term && a.Vote != n.ballot.vote:
		c.accuse(n, "I7", "had voted for %s in term %d and began again with the vote %q", n.ballot.vote, n.ballot.term,
			a.Vote)
	}
	if a.Index < n.commit {
		c.accuse(n, "I11", "knew its log to be committed up to %d and began again with %d entries", n.commit, a.Index)
	}
	// Where nothing was appended or truncated since, the configuration in force is the one told last. An append that came
	// just before a crash may have been written without being told, and may have left the log as long as it was.
	if n.judged && n.pushes == 0 && a.Index == n.log.last && !alike(n.members, *a.Configuration) {
		c.accuse(n, "I14", "had %s in force and began again with %s", members(n.members), members(*a.Configuration))
	}
}

// role takes a change of role or leader.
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
		c.accuse(n, "I1", "came to lead term %d with the votes of %d nodes, which are no quorum of %s", n.term,
			len(votes), members(n.members))
	}
	if other, led := c.leaders[n.term]; led && other != n.id {
		c.accuse(n, "I1", "led term %d, which %s led, too", n.term, other)
	}
	c.leaders[n.term] = n.id
	c.elections = append(c.elections, election{n.id, n.term, n.log.clone(), c.now})
}

// vote takes a vote that is durable.
func (c *Checker) vote(n *node, a actionlog.Action) {
	if n.ballot.term == a.Term && n.ballot.vote != "" && n.ballot.vote != a.Vote {
		c.accuse(n, "I7", "voted for %s and for %s in term %d", n.ballot.vote, a.Vote, a.Term)
	}
	n.ballot = ballot{a.Term, a.Vote}
}

// append takes entries that are durable.
func (c *Checker) append(n *node, a actionlog.Action) {
	if len(a.Entries) == 0 {
		return
	}
	n.log.append(a.Entries)
	n.entered = a.Index
	// Where two leaders were heard since, the second may have brought back what the first had replaced.
	if first := a.Entries[0].First; n.cut >= first && n.pushes < 2 && n.lost.at(first) != 0 &&
		n.lost.at(first) == n.log.at(first) {
		c.accuse(n, "I9", "gave up the entries from %d to %d for an append that does not contradict them", first, n.cut)
	}
	n.pushed, n.pushes = 0, 0
	n.cut, n.lost = 0, terms{}
	n.mayCommit()
}

// agreed is up to where a leader may commit by what its peers acknowledged; 0 for nothing new.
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
	// What a leader has not made durable itself yet is of its own term.
	if term := n.log.at(index); index > n.log.last || term == 0 || term == n.term {
		return index
	}
	return 0
}

// mayCommit takes what a leader may do since a peer has answered.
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
		law, who := "I8", "was told"
		if n.role == leading {
			law, who = "I10", "had acknowledged by a quorum, in entries of its own term,"
		}
		c.accuse(n, law, "committed up to %d in term %d, where it "+who+" no more than %d", a.Index, a.Term, n.may)
	}
	for i := max(n.commit, n.log.before) + 1; i <= a.Index; i++ {
		if is := c.committed[i]; n.log.at(i) > 0 && (is.in == 0 || a.Term < is.in) {
			c.committed[i] = commitment{a.Term, n.log.at(i)}
		}
	}
	n.commit, n.told = max(n.commit, a.Index), true
	n.agrees = false // what a quorum has acknowledged since is another matter
}

func (c *Checker) apply(n *node, a actionlog.Action) {
	for _, run := range a.Entries {
		if n.applied > 0 && run.First != n.applied+1 {
			c.accuse(n, "I12", "applied entry %d after entry %d", run.First, n.applied)
		}
		if n.told && run.Last > n.commit {
			c.accuse(n, "I12", "applied entry %d, where its log is committed up to %d", run.Last, n.commit)
		}
		n.applied = run.Last
		for i := run.First; i <= run.Last; i++ {
			switch is := c.applied[i]; {
			case is.term == 0:
				c.applied[i] = application{run.Term, n.id}
			case is.term != run.Term:
				c.accuse(n, "I5", "applied an entry of term %d at %d, where %s applied one of term %d",
					run.Term, i, is.node, is.term)
			}
		}
	}
}

func (c *Checker) install(n *node, a actionlog.Action) {
	if a.Index <= n.commit {
		c.accuse(n, "I13", "installed a snapshot up to %d, where its log was committed up to %d", a.Index, n.commit)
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

// Judged reports whether anything that a node did was held against the laws.
func (c *Checker) Judged(id raft.NodeID) bool { return c.nodes[id] != nil && c.nodes[id].number > 0 }

// Unjudged is how many actions of a node were held against no law, because its log has a hole before them.
func (c *Checker) Unjudged(id raft.NodeID) int { return c.unjudged[id] }

// Finding is what the actions so far show: a sentence on what was looked at, one for each law that was broken, and the
// time of the action by which it was, as Take was told it. They are in the order of these times.
func (c *Checker) Finding() (summary string, broken []string, at []time.Duration) {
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
					breach{e.at,
						fmt.Sprintf("I4: %s came to lead term %d without entry %d of term %d, which was committed by term %d.",
							e.node, e.term, i, is.of, is.in)})
				break
			}
		}
	}
	slices.SortStableFunc(found, func(a, b breach) int { return cmp.Compare(a.at, b.at) })
	for _, b := range found {
		broken, at = append(broken, b.text), append(at, b.at)
	}
	summary = fmt.Sprintf("%d actions of %d nodes, %d elections; %d laws broken.", c.actions, len(c.nodes),
		len(c.elections), len(found))
	unjudged := 0
	for _, n := range c.unjudged {
		unjudged += n
	}
	if unjudged > 0 {
		summary += fmt.Sprintf(" %d actions were not judged: a log has a hole before them.", unjudged)
	}
	return summary, broken, at
}
