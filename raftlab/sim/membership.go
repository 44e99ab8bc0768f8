package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// membership simulates one or two administrators who repeatedly change the membership, sending each request to the
// presumed leader or to a random node. They track their requests: a node is stopped or wiped only when it is proven not
// to be a member and no pending request can add it again.
type membership struct {
	dice  dice
	every time.Duration // mean interval between an administrator's requests; 0 disables them
	asks  []*pendingChange
	extra int // number of nodes created after the initial ones
	// again is a node that is being removed in order to be added back immediately, or nil. The attempt is abandoned at
	// until.
	again *node
	until time.Duration
	// latest is the configuration of the node that had the highest commit index, latestCommit, when it settled requests.
	// It reflects every resolved request that took effect.
	latest       raft.Configuration
	latestCommit uint64

	addressed bool // added nodes have addresses, and members change address
	addresses int  // number of addresses assigned; none is reused
	moves     dice
}

// An pendingChange is a membership request whose outcome is not yet known.
type pendingChange struct {
	changes []confchange.Change
	node    int
	life    uint32 // incarnation of the process that it was sent to
	// until is the first term whose leader, once it has committed an entry, settles the outcome. It is 0 while the
	// process may still handle the request.
	until uint64
}

// standing is a node's membership status as known to the administrators.
type standing uint8

const (
	standingMember  standing = iota // a member, or requested to become one
	standingRemoved                 // proven to be removed, but still running
	standingStopped                 // removed and permanently stopped
)

const (
	mostExtra    = 6
	mostVoters   = 7
	maxAdmins    = 2
	removedAfter = 10 * time.Second // maximum time that a removed node keeps running
)

// beginMembership schedules the administrators' first requests.
func (w *World) beginMembership() {
	if m := &w.members; m.every > 0 {
		for range 1 + m.dice.below(maxAdmins) {
			w.after(m.dice.between(0, 2*m.every), w.administrate)
		}
	}
}

// configured returns the configuration of the informant. It also reports whether that node is a leader that has
// committed both the configuration and an entry of its own term.
func (w *World) configured() (c raft.Configuration, committed bool) {
	best := w.informant()
	if best == nil {
		return raft.Configuration{Voters: w.voters}, false
	}
	return best.Configuration(), best.Leads() && best.ConfigurationIndex() <= best.Commit() && settled(best)
}

// informant returns a live node with a configuration in the highest term, preferring the leader, or nil.
func (w *World) informant() (best *raft.Raft) {
	for _, n := range w.nodes {
		if !n.alive() {
			continue
		}
		k := n.replica.Core()
		if len(k.Configuration().Voters) == 0 {
			continue // it has no configuration yet
		}
		if best == nil || k.Term() > best.Term() || k.Term() == best.Term() && k.Leads() {
			best = k
		}
	}
	return best
}

// outdated reports whether the informant may have missed the changes of resolved requests.
func (w *World) outdated() bool {
	var commit uint64
	if informant := w.informant(); informant != nil {
		commit = informant.Commit()
	}
	return commit < w.members.latestCommit
}

// settled reports whether a leader has committed an entry of its own term. From then on, no log with an earlier entry
// that the leader lacks can win an election.
func settled(leader *raft.Raft) bool {
	term, _, found := leader.Entry(leader.Commit())
	return found && term == leader.Term()
}

// administrate sends an administrator's next request and schedules the one after it.
func (w *World) administrate() {
	m := &w.members
	if m.every == 0 {
		return
	}
	w.after(m.dice.between(0, 2*m.every), w.administrate)
	w.noteOutcomes()
	now, committed := w.configured()
	if len(now.Voters) == 0 {
		return
	}
	w.noteRemoved(now, committed)
	if m.addressed && m.moves.below(4) == 0 {
		moves := cmp.Or(pickNode(&m.moves, now.Promote), pickNode(&m.moves, now.Members())) // prefer rare pending promotions
		w.requestChanges(w.mostlyLeader(&m.moves).index, []confchange.Change{{Op: confchange.Move, Node: moves}})
		return
	}
	switch m.dice.below(12) {
	case 0:
		w.island(now)
		return
	case 1, 2:
		w.replace(now)
		return
	}
	changes := w.drawChanges(now)
	if len(changes) == 0 {
		return
	}
	w.requestChanges(w.mostlyLeader(&m.dice).index, changes)
}

// requestChanges sends a membership request to the node with index at.
func (w *World) requestChanges(at int, changes []confchange.Change) {
	m := &w.members
	for i := range changes {
		if c := &changes[i]; m.addressed && (adds(c.Op) || c.Op == confchange.Move) {
			m.addresses++
			c.Address = fmt.Sprintf("%s:%d", c.Node, m.addresses)
		}
	}
	a := &pendingChange{changes: changes, node: at, life: w.nodes[at].life}
	m.asks = append(m.asks, a)
	for _, c := range changes {
		if adds(c.Op) {
			n := w.nodes[w.find(c.Node)]
			n.asked++
			n.standing = standingMember
		}
	}
	w.remark(w.nodes[at], "will get a request for %v", changes)
	w.after(w.clients.latency(w), func() { w.arriveAsk(w.nodes[at], a) })
}

// maroon takes down all links of a node until the given time.
func (w *World) maroon(n *node, until time.Duration) {
	w.remark(n, "is partitioned for %v", (until - w.now).Round(time.Millisecond))
	for to := range w.nodes {
		w.network.link(n.index, to).shut, w.network.link(to, n.index).shut = until, until
	}
}

// strand may isolate a node that has just installed a snapshot. The snapshot can be far out of date, and its
// configuration can list the node as the member that it was before it was wiped.
func (w *World) strand(n *node) {
	if w.members.every == 0 || w.members.dice.below(strandOneIn) > 0 {
		return
	}
	election := 2 * w.election()
	w.reached.Stranded++
	w.maroon(n, w.now+w.members.dice.between(election, 3*election))
	w.ambientFault.interrupt(w, n) // after a restart it must still know that it has not caught up
}

// One snapshot installation in strandOneIn isolates its receiver.
const strandOneIn = 4

// island isolates a leader for long enough that it must notice, and meanwhile asks it to remove all other members.
func (w *World) island(now raft.Configuration) {
	for _, n := range w.nodes[:w.options.Nodes] {
		if !n.alive() || n.frozen || n.stalled || !n.replica.Core().Leads() || len(now.Voters) < 3 {
			continue
		}
		election := 2 * w.election()
		until := w.now + w.members.dice.between(2*election, 4*election)
		var changes []confchange.Change
		for _, id := range now.Members() {
			if id != n.id {
				changes = append(changes, confchange.Change{Op: confchange.Remove, Node: id})
			}
		}
		if !w.bears(now, "", changes) {
			return
		}
		w.maroon(n, until)
		w.reached.Islands++
		w.requestChanges(n.index, changes)
		return
	}
}

// drawChanges chooses at random the changes for one request.
func (w *World) drawChanges(now raft.Configuration) []confchange.Change {
	m := &w.members
	if m.dice.below(4) == 0 {
		if half := w.half(now); len(half) > 0 {
			return half
		}
	}
	count := 1
	if m.dice.below(3) == 0 {
		count += 1 + m.dice.below(2)
	}
	voters := len(now.Voters)
	var changes []confchange.Change
	for range count {
		var c confchange.Change
		switch m.dice.below(8) {
		case 0, 1, 2:
			c.Op = pick(&m.dice, confchange.Add, confchange.Add, confchange.AddLearner, confchange.AddReadOnly)
			if voters >= mostVoters {
				continue
			}
			c.Node = w.newcomer(now, c.Op == confchange.AddReadOnly)
		case 3:
			c.Op, c.Node = confchange.Promote, pickNode(&m.dice, w.present(now.Learners))
		case 4:
			c.Op, c.Node = confchange.Demote, pickNode(&m.dice, now.Voters)
		default:
			c.Op, c.Node = confchange.Remove, pickNode(&m.dice, now.Members())
			if lost := w.absent(now.Members()); len(lost) > 0 && m.dice.below(2) == 0 {
				c.Node = pickNode(&m.dice, lost)
			}
		}
		if c.Node == "" || slices.ContainsFunc(changes, func(d confchange.Change) bool { return d.Node == c.Node }) {
			continue
		}
		if c.Op == confchange.Demote || c.Op == confchange.Remove && slices.Contains(now.Voters, c.Node) {
			// Keep at least two voters.
			if voters <= 2 {
				continue
			}
			voters--
		}
		changes = append(changes, c)
	}
	if !w.bears(now, "", changes) {
		return nil
	}
	return changes
}

// half returns changes that remove exactly half of the voters, so that the departing voters can block the remaining
// ones. It returns nil if its random choice is not exactly half or is unsafe.
func (w *World) half(now raft.Configuration) (changes []confchange.Change) {
	for _, id := range now.Voters {
		if len(changes) < len(now.Voters)/2 && w.members.dice.below(2) == 0 {
			changes = append(changes, confchange.Change{Op: confchange.Remove, Node: id})
		}
	}
	if 2*len(changes) != len(now.Voters) || !w.bears(now, "", changes) {
		return nil
	}
	return changes
}

// replace delays a node's responses, removes the node, and adds it back with an empty disk before those responses
// arrive. If possible, all this happens within one leader's term.
func (w *World) replace(now raft.Configuration) {
	m := &w.members
	leader := w.foremost()
	if leader == nil || m.again != nil || len(now.Voters) < 3 {
		return
	}
	others := w.others(now.Replicated(), leader)
	n := w.nodes[max(0, w.find(pickNode(&m.dice, others)))]
	changes := []confchange.Change{{Op: confchange.Remove, Node: n.id}}
	if len(others) == 0 || n.killed || n.gone() || !w.bears(now, "", changes) {
		return
	}
	m.again, m.until = n, w.now+time.Second
	w.slow(n.index, leader.index, m.until)
	w.requestChanges(leader.index, changes)
	w.after(replacePoll, w.rejoin)
}

const replacePoll = 5 * time.Millisecond

// rejoin waits until the node being replaced is proven to be removed, then wipes it and requests that it be added
// again.
func (w *World) rejoin() {
	m := &w.members
	n := m.again
	if n == nil || m.every == 0 || w.now >= m.until || n.standing == standingStopped {
		m.again = nil
		return
	}
	now, committed := w.configured()
	if !committed || now.Joint() || now.Contains(n.id) || n.asked > 0 || n.killed || n.gone() {
		w.after(replacePoll, w.rejoin)
		return
	}
	m.again = nil
	leader := w.foremost()
	if leader == nil || leader == n {
		return
	}
	w.reached.Removed++
	w.reached.Rejoins++
	w.network.link(n.index, leader.index).slow = 0
	n.killed = true
	w.crash(n)
	w.wipe(n)
	// restart records any failure itself.
	_ = w.restart(n)
	w.requestChanges(leader.index,
		[]confchange.Change{{Op: pick(&m.dice, confchange.Add, confchange.AddLearner), Node: n.id}})
}

// present returns the nodes in of that are not lost; absent returns the others.
func (w *World) present(of []raft.NodeID) []raft.NodeID { return w.thatAre(false, of) }
func (w *World) absent(of []raft.NodeID) []raft.NodeID  { return w.thatAre(true, of) }

func (w *World) thatAre(gone bool, of []raft.NodeID) (found []raft.NodeID) {
	for _, id := range of {
		if w.nodes[w.find(id)].gone() == gone {
			found = append(found, id)
		}
	}
	return found
}

// adds reports whether op adds a new member.
func adds(op confchange.Op) bool {
	return op == confchange.Add || op == confchange.AddLearner || op == confchange.AddReadOnly
}

func pickNode(d *dice, from []raft.NodeID) raft.NodeID {
	if len(from) == 0 {
		return ""
	}
	return from[d.below(len(from))]
}

// newcomer returns a running node that is not a member: either a removed node or a new one with an empty disk. It
// returns "" if no more nodes may be created.
func (w *World) newcomer(now raft.Configuration, readOnly bool) raft.NodeID {
	m := &w.members
	if m.dice.below(2) == 0 {
		for _, n := range w.nodes {
			if n.standing != standingStopped && n.alive() && !now.Contains(n.id) && n.readOnly == readOnly {
				return n.id
			}
		}
	}
	if m.extra >= mostExtra {
		return ""
	}
	m.extra++
	n := w.addNode(raft.NodeID(fmt.Sprintf("n%d", len(w.nodes)+1)))
	n.joins, n.readOnly = true, readOnly
	if readOnly {
		n.upstreams = now.Replicated()
	}
	// restart records any failure itself.
	_ = w.restart(n)
	return n.id
}

// arriveAsk delivers a membership request to a node.
func (w *World) arriveAsk(n *node, a *pendingChange) {
	if n.alive() {
		w.options.Script.asks(n, a.changes)
		w.has(n, func() { w.change(n, a) })
	} else {
		w.resolve(a)
	}
}

// change passes a membership request to the replica. A success or a rejection resolves the request; otherwise it may
// still take effect.
func (w *World) change(n *node, a *pendingChange) {
	if !slices.Contains(w.members.asks, a) {
		return
	}
	w.reached.Changes++
	n.replica.Change(a.changes, func(r replica.Result, err error) {
		if err == nil {
			w.judgeChange(n, a.changes, r.Index)
			w.members.learnFrom(n.replica.Core())
			w.reached.Changed++
		}
		if errors.Is(err, replica.ErrFateUnknown) {
			a.until = n.replica.Core().Term() + 1
		} else {
			w.resolve(a)
		}
	})
}

// noteOutcomes resolves the requests that a later leader has settled: either its configuration reflects them, or they
// will never take effect.
func (w *World) noteOutcomes() {
	var highest, decided uint64
	for _, n := range w.nodes {
		highest = max(highest, n.term, n.disk.show().state.Term)
		if !n.alive() {
			continue
		}
		c := n.replica.Core()
		highest = max(highest, c.Term())
		if c.Leads() && settled(c) {
			decided = max(decided, c.Term())
			w.members.learnFrom(c)
		}
	}
	for _, a := range slices.Clone(w.members.asks) {
		if a.until == 0 && w.nodes[a.node].life != a.life {
			a.until = highest + 1 // the process has exited, and cannot have led a later term
		}
		if a.until > 0 && decided >= a.until {
			w.resolve(a)
		}
	}
}

// learnFrom records the configuration of a node that settles requests, unless a later one is known.
func (m *membership) learnFrom(node *raft.Raft) {
	if node.Commit() >= m.latestCommit {
		m.latest = node.Configuration()
		m.latestCommit = node.Commit()
	}
}

// resolve removes a request whose outcome is known.
func (w *World) resolve(a *pendingChange) {
	m := &w.members
	at := slices.Index(m.asks, a)
	if at < 0 {
		return
	}
	for _, c := range a.changes {
		if adds(c.Op) {
			w.nodes[w.find(c.Node)].asked--
		}
	}
	m.asks = slices.Delete(m.asks, at, at+1)
}

// noteRemoved finds the nodes that are proven to be removed: the leader has committed a configuration without them, and
// no pending request can add them. Such a node keeps running for a while. It is then either stopped permanently, or
// wiped so that it can join again.
func (w *World) noteRemoved(now raft.Configuration, committed bool) {
	m := &w.members
	for _, n := range w.nodes {
		switch {
		case n.standing == standingStopped:
		case !committed || now.Joint() || now.Contains(n.id) || n.asked > 0:
			n.removedAt = never
		case n.removedAt == never:
			n.removedAt, n.standing = w.now, standingRemoved
			w.reached.Removed++
		case w.now-n.removedAt > m.dice.between(0, removedAfter):
			n.removedAt = never
			w.retire(n)
		}
	}
}

// retire kills a removed node, and either leaves it stopped or restarts it with an empty disk.
func (w *World) retire(n *node) {
	n.killed = true
	w.crash(n)
	if w.members.dice.below(2) == 0 {
		n.standing = standingStopped
		w.trace.note(w.now, "stopped for good", n, 0)
		w.remark(n, "is stopped permanently")
		return
	}
	w.wipe(n)
	w.ambientFault.revive(w, n)
}

// wipe replaces the disk of a dead, removed node with an empty one.
func (w *World) wipe(n *node) {
	w.reached.Wiped++
	n.wiped++
	n.removedAt = never
	n.disk.close()
	n.disk, n.joins, n.killed = newDisk(w, n), true, false
	n.lost, n.damaged = false, ""
	w.check.Wipe(n.id)
	w.options.Script.happens(n, "wipe")
	w.trace.note(w.now, "wiped", n, 0)
	w.logAction(n, actionlog.Action{Kind: actionlog.Disk, Text: "wiped"})
}

func newMembership(o Options) membership {
	m := membership{dice: newDice(o.Seed, "membership")}
	every := time.Millisecond * pick[time.Duration](&m.dice, 200, 300, 600, 2000)
	if slices.Contains(o.Trouble, "membership") {
		m.every = every
	}
	m.moves = newDice(o.Seed, "moves")
	m.addressed = m.every > 0 && m.moves.below(2) == 0
	return m
}
