package sim

import (
	"slices"
	"time"

	"coup/history"
	"coup/internal/runner"
	"coup/raftnode/raft"
	"coup/raftnode/raft/quorum"
	"coup/raftnode/replica"
	"coup/workload"
)

// eclipses cut a leader off from the other nodes, though not from clients, at the moments that leases, terms and
// transfers turn on, and have clients ask it and whoever comes after it meanwhile, as fast as they can.
type eclipses struct {
	dice       dice
	every      time.Duration // between two, on average; 0 for none
	node       int           // the leader that is eclipsed
	life       uint32        // of its process
	rival      int           // is cut off from it first, and wants to lead
	until      time.Duration // clients ask
	quietUntil time.Duration // nobody else writes until then: who wants to lead may hold all that there is
	held       []*packet     // what the others ask the rival while nobody hears the leader
	late       bool          // what the leader is answered takes long
	// nobody reads at the leader before its successor has answered a write: a first read may go by what was said before
	patient   bool
	followers []int // followers that stay with the leader; clients read at them, too
	// commands that the leader still gets while it is cut off: its log is to outgrow its successor's snapshot
	burst   int
	stage   stage
	forgets bool // the followers are to restart just before the rival campaigns
}

// stage is how far an eclipse has come.
type stage uint8

const (
	stageNone     stage = iota
	stagePrepared       // nobody writes any more
	stageOneDeaf        // one voter does not hear the leader
	stageAllDeaf        // nobody does; that one is to begin a term that the others do not hear of
	stageNewTerm        // and then the leader is cut off
	stageIsolated       // the leader is cut off, and clients ask
)

// probedKey is written by the clients of eclipses and bursts, and by nobody else.
const probedKey = "eclipse"

// probing is the process that they are one operation of each.
const probing = -2

func newEclipses(o Options) eclipses {
	e := eclipses{dice: newDice(o.Seed, "eclipses")}
	if every := pick(&e.dice, 500*time.Millisecond, 2*time.Second, 4*time.Second); slices.Contains(o.Trouble, "eclipses") {
		e.every = every
	}
	return e
}

func (w *World) beginEclipses() {
	if e := &w.eclipses; e.every > 0 {
		w.after(e.dice.between(0, 2*e.every), w.prepareAttack)
	}
}

// election is the shortest election time-out.
func (w *World) election() time.Duration {
	return time.Duration(w.options.ElectionTicks) * w.options.Tick
}

// prepareAttack comes before an eclipse, unless one is on: nobody writes any more, mostly, and all that was written
// gets about.
func (w *World) prepareAttack() {
	e := &w.eclipses
	if e.every == 0 {
		return
	}
	w.after(e.dice.between(e.every/2, 2*e.every), w.prepareAttack)
	if e.stage != stageNone {
		return
	}
	e.stage = stagePrepared
	if e.dice.below(4) > 0 {
		e.quietUntil = w.now + 5*w.election()
	}
	w.after(w.election()/5, w.beginAttack)
}

// beginAttack has one voter hear the leader no more, which is soon to be cut off from all others.
func (w *World) beginAttack() {
	e := &w.eclipses
	w.release(0)
	if e.stage = stageNone; e.every == 0 {
		return
	}
	leader := w.foremost()
	now, _ := w.configured()
	others := w.others(now.Voters, leader)
	if leader == nil || len(others) < 2 {
		e.quietUntil = 0
		return
	}
	w.reached.Eclipses++
	n := w.nodes[w.find(pickNode(&e.dice, others))]
	e.node, e.life, e.rival, e.stage, e.forgets = leader.index, leader.life, n.index, stageOneDeaf, false
	after := e.dice.between(w.election(), 3*w.election())
	if e.late = false; e.dice.below(5) < 2 {
		after = 3 * w.election()
		e.stage = stageAllDeaf
		for _, id := range others {
			w.shutBoth(leader.index, w.find(id), w.now+after)
		}
	} else if e.late = e.dice.below(3) == 0; e.late {
		for _, id := range others {
			w.slow(w.find(id), leader.index, w.now+after)
		}
	}
	w.shutBoth(leader.index, n.index, w.now+6*w.election())
	w.trace.note(w.now, "is to be eclipsed", leader, uint64(n.index))
	w.remark(leader, "is to be eclipsed, and %s to take its place", n.id)
	this := w.reached.Eclipses
	w.after(after, func() { w.attack(this) })
}

// foremost is the leader of the latest term, among those that run.
func (w *World) foremost() (leader *node) {
	for _, n := range w.nodes {
		if n.alive() && !n.frozen && !n.stalled && n.replica.Core().Leads() &&
			(leader == nil || n.replica.Core().Term() > leader.replica.Core().Term()) {
			leader = n
		}
	}
	return leader
}

// others are those of some nodes that run, without one.
func (w *World) others(of []raft.NodeID, without *node) (found []raft.NodeID) {
	for _, id := range of {
		if n := w.nodes[w.find(id)]; n != without && n.alive() {
			found = append(found, id)
		}
	}
	return found
}

func (w *World) shutBoth(a, b int, until time.Duration) {
	w.network.link(a, b).shut, w.network.link(b, a).shut = until, until
}

// slow has what is sent over a link from now on take long.
func (w *World) slow(from, to int, until time.Duration) { w.network.link(from, to).slow = until }

// holdsBack looks at what is sent while an eclipse is on, and reports whether it is to be held.
func (w *World) holdsBack(m *raft.Message, from, to int) (hold bool) {
	e := &w.eclipses
	switch {
	case e.every == 0:
	case m.Type == raft.MsgTimeoutNow && e.stage <= stageOneDeaf && e.dice.below(2) == 0:
		// A transfer of which its leader never learns that it came about.
		e.node, e.life, e.rival = from, w.nodes[from].life, to
		w.isolateLeader(e.dice.between(w.election()/2, 2*w.election()))
		w.network.link(from, to).shut = 0
	case m.Type == raft.MsgVote && e.stage == stageAllDeaf && from == e.rival:
		// The new term begins, and its candidate reaches nobody; all hear the old leader again.
		e.stage = stageNewTerm
		for i := range w.nodes {
			if i != e.rival && i != e.node {
				w.shutBoth(e.node, i, 0)
				w.network.link(e.rival, i).shut = w.now + 2*w.ambientFault.latency + 1
			}
		}
		beat := time.Duration(w.options.HeartbeatTicks) * w.options.Tick
		w.release(e.dice.between(2*beat, 7*beat))
	case m.Type == raft.MsgPreVote && e.stage == stageAllDeaf && to == e.rival:
		// It comes when its sender asks for nothing any more.
		return true
	case m.Type == raft.MsgPreVoteReply && m.Reject && e.stage == stageNewTerm && from == e.rival && to != e.node:
		// The new term gets about. The leader is not to hear of it.
		w.isolateLeader(e.dice.between(w.election(), 2*w.election()))
	}
	return false
}

// release lets go, a while from now, of what was held.
func (w *World) release(d time.Duration) {
	for _, p := range w.eclipses.held {
		p.copies++
		w.queue.push(w.now+d, work{packet: p})
	}
	w.eclipses.held = w.eclipses.held[:0]
}

// attack cuts the leader off and has clients ask, if it still leads.
func (w *World) attack(eclipse int) {
	e := &w.eclipses
	if e.every == 0 || e.stage <= stagePrepared || e.stage == stageIsolated || eclipse != w.reached.Eclipses {
		return
	}
	leader := w.nodes[e.node]
	if leader.life != e.life || !leader.alive() || !leader.replica.Core().Leads() {
		e.stage, e.quietUntil = stageNone, 0
		return
	}
	now, _ := w.configured()
	others := w.others(now.Voters, leader)
	how := 1
	if !e.forgets {
		how = e.dice.below(4)
	}
	switch {
	case e.stage == stageAllDeaf || e.stage == stageNewTerm || e.late || how == 0:
	case how == 1:
		// Who has answered the leader forgets that it did, while the leader's lease lasts: somebody must ask for votes then.
		if rival := w.nodes[e.rival]; !e.forgets && rival.alive() && rival.replica.Core().ElectionIn() > 1 {
			e.forgets = true
			w.after(time.Duration(rival.replica.Core().ElectionIn()-1)*rival.rate, func() { w.attack(eclipse) })
			return
		}
		for _, id := range others {
			if n := w.nodes[w.find(id)]; n.index != e.rival && e.dice.below(4) > 0 {
				w.crash(n)
				if !n.killed && !n.gone() {
					w.restartAfter(n, e.dice.between(time.Millisecond, 30*time.Millisecond))
				}
			}
		}
	default:
		if successors := w.others(others, w.nodes[e.rival]); len(successors) > 0 && !leader.waits {
			// Where it comes to that, the message to the successor begins the dark; where not, nothing was done.
			successor := w.find(pickNode(&e.dice, successors))
			w.options.Script.transfers(leader, successor)
			w.transfer(leader, successor)
			e.stage, e.quietUntil = stageNone, 0
			return
		}
	}
	w.isolateLeader(e.dice.between(w.election()/2, 5*w.election()/2))
}

// isolateLeader cuts the leader off for a while, in which clients ask.
func (w *World) isolateLeader(d time.Duration) {
	e := &w.eclipses
	e.stage, e.until = stageIsolated, w.now+d
	w.release(0)
	deaf := !e.late && e.dice.below(3) > 0
	e.patient = e.dice.below(2) == 0
	w.leaveFollowers()
	w.fillLog()
	for i := range w.nodes {
		if i == e.node || slices.Contains(e.followers, i) {
			continue
		}
		w.network.link(e.node, i).shut = e.until
		if deaf || i == e.rival {
			w.network.link(i, e.node).shut = e.until
		}
	}
	w.trace.note(w.now, "is eclipsed", w.nodes[e.node], uint64(d))
	w.remark(w.nodes[e.node], "its links are shut for %v", (e.until - w.now).Round(time.Millisecond))
	w.after(time.Millisecond, w.probe)
}

// leaveFollowers leaves some followers with the leader that is about to be cut off, and cuts them off from the others.
// The others must be able to elect a successor without them.
func (w *World) leaveFollowers() {
	e := &w.eclipses
	e.followers = e.followers[:0]
	if e.dice.below(2) == 0 {
		return
	}
	now, _ := w.configured()
	for i, n := range w.nodes {
		if i == e.node || i == e.rival || !n.alive() || !now.Contains(n.id) || e.dice.below(2) == 0 {
			continue
		}
		if e.followers = append(e.followers, i); !w.canDoWithout(now, e.followers) {
			e.followers = e.followers[:len(e.followers)-1]
		}
	}
	if len(e.followers) > 0 {
		w.reached.Accompanied++
	}
	for _, i := range e.followers {
		w.shutBoth(e.node, i, 0)
		for other := range w.nodes {
			if other != e.node && !slices.Contains(e.followers, other) {
				w.shutBoth(i, other, e.until)
			}
		}
	}
}

// canDoWithout reports whether the voters that run can decide without the leader and its company.
func (w *World) canDoWithout(now raft.Configuration, company []int) bool {
	votes := map[raft.NodeID]bool{}
	for i, n := range w.nodes {
		votes[n.id] = i != w.eclipses.node && n.alive() && !n.frozen && !n.stalled && !slices.Contains(company, i)
	}
	return now.Quorum().Tally(votes) == quorum.Won
}

// fillLog perhaps has clients hand the leader that is about to be cut off many commands, and an administrator a change
// of members. All of it is to be overwritten. Its successor takes a snapshot meanwhile, and truncates its log: when all
// is healed, that snapshot ends in the middle of what the old leader holds.
func (w *World) fillLog() {
	e := &w.eclipses
	if e.burst = 0; e.dice.below(2) > 0 {
		return
	}
	w.reached.Overfilled++
	e.burst = 1 << (3 + e.dice.below(6))
	leader := w.nodes[e.node]
	for range e.burst {
		op := workload.Op{Process: probing, F: history.Write, Key: probedKey, Value: history.Int(int64(w.now)),
			Node: string(leader.id)}
		w.submit(op, replica.Linearizable, func(runner.Completion) {})
	}
	if now, committed := w.configured(); committed && w.members.every > 0 {
		if changes := w.drawChanges(now); len(changes) > 0 {
			w.askFor(e.node, changes)
		}
	}
}

// truncateSuccessor has a successor take a snapshot and truncate its log, now and then.
func (w *World) truncateSuccessor(successor *node) {
	if e := &w.eclipses; e.burst > 0 && e.dice.below(16) == 0 {
		w.orderNow(successor, pick(&e.dice, orderSnapshot, orderTruncate))
	}
}

// probe has a client read at the eclipsed leader, or write at whoever leads besides.
func (w *World) probe() {
	e := &w.eclipses
	if w.now >= e.until || e.every == 0 {
		e.stage, e.quietUntil = stageNone, 0
		return
	}
	w.after(e.dice.between(time.Millisecond, 8*time.Millisecond), w.probe)
	op := workload.Op{Process: probing, F: history.Read, Key: probedKey, Node: string(w.nodes[e.node].id)}
	how := pick(&e.dice, replica.Lease, replica.Linearizable)
	if len(e.followers) > 0 && e.dice.below(2) == 0 {
		op.Node, how = string(w.nodes[pick(&e.dice, e.followers...)].id), replica.Follower
	}
	for _, n := range w.nodes {
		if n.index != e.node && n.alive() && n.replica.Core().Leads() && e.dice.below(2) == 0 {
			op.F, op.Value, op.Node = history.Write, history.Int(int64(w.now)), string(n.id)
			w.truncateSuccessor(n)
		}
	}
	if op.F == history.Read && e.patient {
		return
	}
	w.reached.Probes++
	w.submit(op, how, func(c runner.Completion) {
		e.patient = e.patient && (c.F != history.Write || c.Type != history.OK)
	})
}
