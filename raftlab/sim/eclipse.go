package sim

import (
	"slices"
	"time"

	"coup/history"
	"coup/internal/run/runner"
	"coup/raftnode/raft"
	"coup/raftnode/raft/quorum"
	"coup/raftnode/replica"
	"coup/workload"
)

// eclipses is a background fault that isolates the leader from its peers, but not from clients, at moments that are
// critical for leases, term changes and leadership transfers. Meanwhile, probe clients send rapid requests to both the
// old leader and its successor.
type eclipses struct {
	dice       dice
	every      time.Duration // mean interval between eclipses; 0 disables them
	node       int           // index of the eclipsed leader
	life       uint32        // incarnation of its process
	rival      int           // the voter that is disconnected from it first and campaigns
	until      time.Duration // end of the isolation and the probing
	quietUntil time.Duration // other writes wait until then, so that candidates are up to date
	held       []*packet     // pre-vote requests to the rival, held during stageAllDeaf
	late       bool          // responses to the leader are delayed
	// patient suspends reads at the old leader until its successor has acknowledged a write, since the first read is
	// the one that could wrongly rely on earlier responses.
	patient   bool
	followers []int // followers on the leader's side; clients read from them too
	// burst is the number of commands sent to the isolated leader, to make its log extend past its successor's
	// snapshot.
	burst   int
	stage   stage
	forgets bool // restart the followers just before the rival campaigns
}

// stage is the progress of an eclipse.
type stage uint8

const (
	stageNone     stage = iota
	stagePrepared       // writes are suspended
	stageOneDeaf        // the rival is disconnected from the leader
	stageAllDeaf        // all voters are; the rival will start a term without the others noticing
	stageNewTerm        // the rival has started that term; the leader is isolated next
	stageIsolated       // the leader is isolated and clients are probing
)

// probedKey is the key reserved for the clients of eclipses and bursts.
const probedKey = "eclipse"

// probing is the process number of those clients' operations.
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

// election returns the minimum election timeout.
func (w *World) election() time.Duration {
	return time.Duration(w.options.ElectionTicks) * w.options.Tick
}

// prepareAttack starts an eclipse unless one is in progress. It usually suspends writes, and it leaves time for earlier
// writes to replicate.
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

// beginAttack disconnects one voter from the leader, and schedules the leader's isolation from the others.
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
	w.remark(leader, "will be partitioned from its peers, so that %s can replace it", n.id)
	this := w.reached.Eclipses
	w.after(after, func() { w.attack(this) })
}

// foremost returns the leader with the highest term among the nodes that are neither down nor paused, or nil.
func (w *World) foremost() (leader *node) {
	for _, n := range w.nodes {
		if n.alive() && !n.frozen && !n.stalled && n.replica.Core().Leads() &&
			(leader == nil || n.replica.Core().Term() > leader.replica.Core().Term()) {
			leader = n
		}
	}
	return leader
}

// others returns the live nodes in of, excluding without.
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

// slow delays the messages sent over a link until the given time.
func (w *World) slow(from, to int, until time.Duration) { w.network.link(from, to).slow = until }

// holdsBack inspects an outgoing message, advances the eclipse if the message triggers its next stage, and reports
// whether the message must be held back.
func (w *World) holdsBack(m *raft.Message, from, to int) (hold bool) {
	e := &w.eclipses
	switch {
	case e.every == 0:
	case m.Type == raft.MsgTimeoutNow && e.stage <= stageOneDeaf && e.dice.below(2) == 0:
		// Let the leadership transfer succeed without the old leader learning of it.
		e.node, e.life, e.rival = from, w.nodes[from].life, to
		w.isolateLeader(e.dice.between(w.election()/2, 2*w.election()))
		w.network.link(from, to).shut = 0
	case m.Type == raft.MsgVote && e.stage == stageAllDeaf && from == e.rival:
		// The rival starts a new term. Drop its vote requests, and reconnect the other nodes to the old leader.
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
		// Deliver the request later, when its sender is no longer campaigning.
		return true
	case m.Type == raft.MsgPreVoteReply && m.Reject && e.stage == stageNewTerm && from == e.rival && to != e.node:
		// The new term is spreading. Keep the old leader from learning of it.
		w.isolateLeader(e.dice.between(w.election(), 2*w.election()))
	}
	return false
}

// release delivers the held packets after d.
func (w *World) release(d time.Duration) {
	for _, p := range w.eclipses.held {
		p.copies++
		w.queue.push(w.now+d, work{packet: p})
	}
	w.eclipses.held = w.eclipses.held[:0]
}

// attack isolates the leader and starts probing, provided that it is still the leader.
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
		// Restart the followers, so that they forget having responded to the leader while its lease is still valid.
		// Time this for just before the rival requests votes.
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
			// If the transfer proceeds, its MsgTimeoutNow can start the isolation (see holdsBack). Otherwise the
			// eclipse is over.
			successor := w.find(pickNode(&e.dice, successors))
			w.options.Script.transfers(leader, successor)
			w.transfer(leader, successor)
			e.stage, e.quietUntil = stageNone, 0
			return
		}
	}
	w.isolateLeader(e.dice.between(w.election()/2, 5*w.election()/2))
}

// isolateLeader isolates the leader for d and starts the probe clients.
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
	w.remark(w.nodes[e.node], "is partitioned for %v", (e.until - w.now).Round(time.Millisecond))
	w.after(time.Millisecond, w.probe)
}

// leaveFollowers may keep some followers on the leader's side of the partition. The other side must still be able to
// elect a successor.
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

// canDoWithout reports whether the running voters form a quorum without the leader and the nodes in company.
func (w *World) canDoWithout(now raft.Configuration, company []int) bool {
	votes := map[raft.NodeID]bool{}
	for i, n := range w.nodes {
		votes[n.id] = i != w.eclipses.node && n.alive() && !n.frozen && !n.stalled && !slices.Contains(company, i)
	}
	return now.Quorum().Tally(votes) == quorum.Won
}

// fillLog, half of the time, sends many commands and possibly a membership change to the leader that is about to be
// isolated. All these entries will be overwritten. Meanwhile the successor takes a snapshot and compacts its log, so
// that after healing the snapshot ends in the middle of the old leader's log.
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
			w.requestChanges(e.node, changes)
		}
	}
}

// truncateSuccessor occasionally makes the successor take a snapshot or compact its log.
func (w *World) truncateSuccessor(successor *node) {
	if e := &w.eclipses; e.burst > 0 && e.dice.below(16) == 0 {
		w.orderNow(successor, pick(&e.dice, orderSnapshot, orderTruncate))
	}
}

// probe sends a read to the eclipsed leader or one of its followers, or a write to another leader, and reschedules
// itself.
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
