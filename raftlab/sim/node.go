package sim

import (
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/raftnode/store"
)

// A node is one simulated machine: a disk and, while the node is up, a process.
type node struct {
	world     *World
	id        raft.NodeID
	index     int
	disk      *disk
	rate      time.Duration // length of its tick in true virtual time
	life      uint32        // incarnation: incremented at every start and exit
	processes int           // number of processes started so far
	died      error         // why the last process exited on its own
	armed     []Armed       // write faults set by ManualCluster.Arm
	wiped     int           // number of times its disk was wiped

	killed  bool   // killed deliberately: do not restart it automatically
	damaged string // the data with a flipped bit, until a start detects it
	lost    bool   // the node and its disk are permanently lost

	standing  standing
	asked     int           // number of pending requests that could add it
	removedAt time.Duration // when it was first proven to be removed, or never
	joins     bool          // it starts without a configuration
	readOnly  bool
	upstreams []raft.NodeID // the nodes that a read-only peer fetches from

	state      uint64 // hash of its state machine
	last       uint64 // index of the last log entry written
	term       uint64 // term as of its latest message
	configured uint64 // index of its configuration when it was last checked
	led        uint64 // latest term in which it sent a message as leader

	uncheckedSteps []stateStep // steps of its last turn that were not checked before its process exited

	process
	turn
}

// process is the part of a node's state that is lost when its process exits.
type process struct {
	replica   *replica.Replica // nil while the node is down
	pid       int
	frozen    bool               // paused by Inject
	stalled   bool               // paused by a background fault
	busy      time.Duration      // when its pending writes become durable
	waits     bool               // it is waiting for its disk, until flushed runs
	awaited   []actionlog.Action // actions to log once the latest turn's writes are durable
	inquiries []*round           // status queries to answer after the current turn
	inbox     []work             // input queued while it is paused or waiting
	missed    int                // ticks missed while it is paused or waiting
	doom      doom
	abstract  uint32             // node-local bits of its abstract state after its latest turn
	known     uint64             // 1 + the index of the configuration cached in member
	member    uint32             // abstract state bits that depend on that configuration
	snapshots replica.Snapshots  // the snapshot settings that it started with
	members   raft.Configuration // the latest configuration that it applied
	belated   belated
	judged
}

// judged holds the data for the checks on a process's responses and timeouts. Ticks are counted by the process's own
// clock.
type judged struct {
	stale     uint64 // index of the latest stale read that it served
	reading   int    // reads received but neither served nor rejected
	heard     uint64 // tick at which it last heard from its leader
	handing   uint64 // tick at which it last accepted a leadership transfer; 0 for never
	handingIn uint64 // the term of that transfer
	ledFor    int    // ticks handled as leader of term ledIn, if MaxLeaderTicks is set
	ledIn     uint64
	leads     uint64 // latest term in which it was leader
	// leadsSince is the tick at which that leadership began. Time measured from it includes pauses, unlike ledFor.
	leadsSince     uint64
	wouldVote      map[raft.NodeID]bool // nodes that granted it a pre-vote for term forTerm
	forTerm        uint64
	watches        []*heldWatch    // unanswered watches
	waiters        server.Waiters  // clients waiting for lists
	changes        uint64          // number of state machine changes so far
	toldAt, calmAt uint64          // changes at the last notification; when all waiters were last idle
	lists          []*heldList     // the lists being waited for
	appliedLately  [64]appliedAt   // ring buffer, by log index
	contacts       [stride]contact // as leader: latest contact with each peer
	reconfigured   uint64          // tick at which its configuration was first observed
	upstream       upstream
	sending        map[raft.NodeID]sentChunk
}

// turn is the state of a process's current turn; see the package documentation.
type turn struct {
	cursor     time.Duration // when the disk will finish the writes issued so far
	writes     int
	published  bool // the turn published a snapshot
	installed  bool // the turn installed a snapshot
	said       []work
	early      int // how many items of said may leave before the writes are durable
	stateSteps []stateStep
	ballots    []ballot
}

// work is a packet or a function to call. It represents an event, an input to a process, or an output of one.
type work struct {
	packet *packet
	do     func()
}

// maxMissedTicks limits the ticks delivered at once after a long pause.
const maxMissedTicks = 200

func (w *World) addNode(id raft.NodeID) *node {
	n := &node{world: w, id: id, index: len(w.nodes), removedAt: never}
	n.disk = newDisk(w, n)
	n.rate = w.ambientFault.tickRate(w.options.Tick)
	w.nodes = append(w.nodes, n)
	return n
}

// start starts a process from the contents of the node's disk.
func (w *World) start(n *node) error {
	n.life++
	n.processes++
	w.pids++
	n.process = process{pid: w.pids, wouldVote: map[raft.NodeID]bool{n.id: true}}
	n.begin()
	n.killed, n.snapshots = false, w.operators.snapshots
	state, err := n.disk.Load()
	if err != nil {
		return err
	}
	if n.damaged != "" {
		w.fail("disk", "%s starts although %s on its disk has a flipped bit", n.id, n.damaged)
		return w.failure
	}
	if state.Received.Next > 0 {
		w.reached.SnapshotsResumed++
	}
	if n.joins && state.Last == 0 && state.HardState.Joined == 0 {
		state.HardState = w.joiningState()
		if err := n.disk.begin(state.HardState); err != nil {
			return err
		}
	}
	n.last, n.term, n.died = state.Last, state.HardState.Term, nil
	n.disk.written = state.HardState
	if state.Last == 0 { // its writes since joining may be lost, so it joins again
		n.disk.joined = state.HardState.Joined
	}
	voters := w.voters
	if n.joins {
		voters = nil
	}
	var disk store.Store = n.disk
	var peers bus.Bus = port{w, n}
	if plant := w.options.plant; plant != nil {
		disk, peers = plant(n, disk, peers)
	}
	table, err := n.disk.state()
	if err != nil {
		return err
	}
	n.replica, err = replica.New(replica.Config{
		FirstLevel: w.firstLevel(),
		ID:         n.id, Voters: voters, Upstreams: n.upstreams, Store: disk, State: table, Bus: peers, Seed: w.seeds.next(),
		Observer: witness{n}, Actions: n.actions(),
		Raft: w.raftConfig(), Tick: w.options.Tick, Snapshots: n.snapshots, WatchBytes: w.operators.watch,
		Memory: w.operators.memory, MaxSessions: w.operators.sessions,
	})
	if err != nil {
		n.replica = nil
		return err
	}
	n.busy = n.cursor
	w.trace.note(w.now, "starts", n, uint64(n.life))
	w.judgeStart(n)
	if w.byHand() {
		n.waits = n.busy > w.now
		return nil
	}
	phase := w.ambientFault.dice.between(0, n.rate)
	w.ticks(n, phase)
	if n.waits = n.busy > w.now; n.waits {
		w.later(n, n.busy, (*World).flushed)
	}
	return nil
}

// joiningState returns the initial hard state of a joining node: the index of the latest committed configuration, and
// the term of a node that has it. For real nodes, package membership obtains this from a leader. The index of the entry
// that adds the node would not work: a shorter log may replace that entry, and the node would then wait for the index
// forever.
func (w *World) joiningState() raft.HardState {
	begun := raft.HardState{Joined: 1} // a new cluster has no entries yet
	for _, n := range w.nodes {
		if !n.alive() {
			continue
		}
		k := n.replica.Core()
		see := func(index uint64, _ raft.Configuration) {
			if index > begun.Joined && index <= k.Commit() {
				begun = raft.HardState{Term: k.Term(), Joined: index}
			}
		}
		see(k.ConfigurationIndex(), raft.Configuration{})
		k.Configurations(0, see)
	}
	return begun
}

// raftConfig returns the Raft settings for a process that starts now.
func (w *World) raftConfig() raft.Config {
	c := w.operators.raft
	c.ElectionTicks, c.HeartbeatTicks, c.LeaseDrift = w.options.ElectionTicks, w.options.HeartbeatTicks,
		w.ambientFault.drift
	return c
}

// begin starts a turn.
func (n *node) begin() {
	n.cursor, n.writes, n.published, n.installed = n.world.now, 0, false, false
	n.said, n.early, n.stateSteps = n.said[:0], 0, n.stateSteps[:0]
	n.ballots = n.ballots[:0]
}

func (n *node) alive() bool { return n.replica != nil }

// idle reports whether the process can accept input.
func (n *node) idle() bool { return !n.frozen && !n.stalled && !n.waits }

// ticks schedules periodic ticks for the current process, the first one after phase.
func (w *World) ticks(n *node, phase time.Duration) {
	life := n.life
	var tick func()
	tick = func() {
		if n.life == life {
			w.after(n.rate, tick)
			w.tick(n)
		}
	}
	w.after(phase, tick)
}

func (w *World) tick(n *node) {
	w.trace.mix(uint64(w.now) ^ uint64(n.index))
	if !n.idle() {
		w.options.Script.ticks(n)
		n.missed = min(n.missed+1, maxMissedTicks)
		return
	}
	script := w.options.Script
	script.ticks(n)
	role, term := n.replica.Core().Role(), n.replica.Core().Term()
	if role == raft.Leader {
		w.judgeWithheld(n)
	}
	n.begin()
	n.replica.Tick()
	w.judgeTimeout(n)
	w.judgeSilent(n)
	w.judgeWatches(n)
	w.judgeLists(n)
	if role == raft.Leader {
		w.judgeStepDown(n, term)
		w.judgeHandOver(n, term)
	}
	w.runTurn(n)
	script.ticked(n, role, term)
}

// arrive passes input to a live process, or queues it if the process is paused or waiting for its disk.
func (w *World) arrive(n *node, x work) {
	if !n.idle() {
		n.inbox = append(n.inbox, x)
		return
	}
	if n.missed > 0 || len(n.inbox) > 0 {
		n.inbox = append(n.inbox, x)
		w.wake(n)
		return
	}
	n.begin()
	w.handleInput(n, x)
	w.runTurn(n)
}

// handleInput passes input to the replica.
func (w *World) handleInput(n *node, x work) {
	if x.packet == nil {
		x.do()
		return
	}
	m := &x.packet.m
	if m.Type.IsReply() {
		r := w.network.requests.find(m.ID)
		w.respond(m.ID, *m, nil)
		n.answered(m, r)
		n.fed(m)
		n.chunkAnswered(m)
		n.encouraged(m)
	} else {
		if n.term > x.packet.term {
			w.reached.LaterTerm++
		}
		switch m.Type {
		case raft.MsgPreVote, raft.MsgVote:
			w.noteBallot(n, m)
		case raft.MsgFetch:
			w.noteFetch(n, m)
		}
		term, commit := n.replica.Core().Term(), n.replica.Core().Commit()
		n.replica.Receive(*m)
		w.judgeTransferred(n, m, term)
		w.judgeAppended(n, m, commit)
		n.hears(m)
	}
	n.term = max(n.term, m.Term)
	w.network.recycle(x.packet)
}

// respond passes a response or an error to the request's callback, unless the request was canceled.
func (w *World) respond(id uint64, m raft.Message, err error) {
	r := w.network.requests.find(id)
	if r == nil {
		if err == nil {
			w.logMessage(actionlog.Lose, nil, &m, "its request is no longer pending")
		}
		return
	}
	onResponse := r.onResponse
	w.network.close(r)
	onResponse(m, err)
}

// says queues an outgoing message. It leaves once all preceding writes are durable.
func (n *node) says(m *raft.Message, to int) {
	p := n.world.network.packet()
	p.m, p.from, p.to = *m, n.index, to
	n.said = append(n.said, work{packet: p})
}

// runTurn finishes a turn by letting the replica process its outstanding work. The output leaves when the turn's writes
// are durable, and until then the process accepts no more input.
func (w *World) runTurn(n *node) {
	err := n.replica.Process()
	n.busy = n.cursor
	if err == nil {
		n.notifyWaiters()
		w.judgeCommit(n)
		w.judgeRemoved(n)
		w.judgeSpace(n)
		n.noteLeadership()
	}
	if errors.Is(err, errCrash) {
		w.leave(n, n.early)
		w.crash(n)
		return
	}
	if n.writes == 0 {
		n.early = len(n.said)
	} else if err == nil && !w.byHand() {
		n.doom = w.ambientFault.doom(w, n)
		if n.doom == doomAtOnce {
			w.crash(n)
			return
		}
	}
	if err != nil {
		w.leave(n, n.early)
		w.die(n, err)
		return
	}
	if n.busy <= w.now {
		n.logAwaited()
		w.checkNode(n)
		w.leave(n, len(n.said))
		w.answerStatusQueries(n)
		return
	}
	n.waits = true
	w.options.Script.waits(n)
	w.leave(n, n.early)
	if n.doom == doomBeforeSync {
		w.later(n, w.now+1+time.Duration(w.ambientFault.dice.below(int(n.busy-w.now))), (*World).crashInTrouble)
	}
	w.later(n, n.busy, (*World).flushed)
}

// leave sends the first count items of the queued output.
func (w *World) leave(n *node, count int) {
	for _, x := range n.said[:count] {
		if x.packet == nil {
			x.do()
			continue
		}
		if r := w.network.requests.find(x.packet.m.ID); r != nil && r.node == n {
			w.network.expiry.push(w.now+busTimeout, r)
		}
		w.judgeSent(n, &x.packet.m)
		w.post(x.packet)
	}
	n.said, n.early = n.said[:copy(n.said, n.said[count:])], 0
}

// flushed continues a process once the writes of its last turn are durable. A paused process sends nothing.
func (w *World) flushed(n *node) {
	if n.frozen || n.stalled || n.busy > w.now {
		return
	}
	n.logAwaited()
	switch n.doom {
	case doomBetweenMessages:
		w.options.Script.flushes(n)
		w.leave(n, w.ambientFault.dice.below(len(n.said)+1))
		fallthrough
	case doomBeforeMessages:
		w.reached.CrashesBeforeSent++
		w.crash(n)
		return
	}
	w.options.Script.flushes(n)
	n.waits = false
	w.checkNode(n)
	w.leave(n, len(n.said))
	w.answerStatusQueries(n)
	w.wake(n)
}

// wake delivers the input that was queued while the process could not run, starting with the missed ticks.
func (w *World) wake(n *node) {
	if !n.idle() || n.missed == 0 && len(n.inbox) == 0 {
		return
	}
	n.begin()
	n.replica.Pass(n.missed)
	n.missed = 0
	for _, x := range n.inbox {
		w.handleInput(n, x)
	}
	n.inbox = n.inbox[:0]
	w.runTurn(n)
}

// pause pauses a process. The argument why points to either n.frozen or n.stalled.
func (w *World) pause(n *node, why *bool) {
	*why = true
	w.options.Script.pauses(n)
	w.reached.Pauses++
	w.trace.note(w.now, "pauses", n, 0)
	w.logAction(n, actionlog.Action{Kind: actionlog.Pause})
}

func (w *World) resume(n *node, why *bool) {
	*why = false
	w.options.Script.resumes(n)
	w.trace.note(w.now, "goes on", n, uint64(n.missed))
	w.logAction(n, actionlog.Action{Kind: actionlog.Resume})
	w.later(n, w.now, (*World).flushed)
}

// crash kills a process immediately. Writes that are not yet durable may be lost.
func (w *World) crash(n *node) {
	if !n.alive() {
		return
	}
	w.reached.Crashes++
	if c := n.replica.Core(); c.Leads() && c.Configuration().Joint() {
		w.reached.LeadersKilledInJoint++
	}
	if n.busy > w.now {
		w.reached.CrashesInWrite++
	}
	w.options.Script.crashes(n)
	w.trace.note(w.now, "crashes", n, uint64(len(n.said)))
	w.logAction(n, actionlog.Action{Kind: actionlog.Crash, Text: n.crashes()})
	w.bury(n)
	w.ambientFault.revive(w, n)
}

// crashes describes the crash point relative to the turn's writes, or returns "" if the crash was not tied to a write.
func (n *node) crashes() string {
	return [...]string{
		doomNone: "", doomAtOnce: "before its write, with no message sent", doomBeforeSync: "before its write was durable",
		doomBeforeMessages:  "after its write was durable, with the remaining messages unsent",
		doomBetweenMessages: "after its write was durable, with some remaining messages unsent",
	}[n.doom]
}

// bury cleans up after a process, however it exited.
func (w *World) bury(n *node) {
	n.life++ // invalidates the events scheduled for the process
	w.check.Stop(n.id)
	untaken := n.inbox
	n.forgetLists()
	n.uncheckedSteps = append(n.uncheckedSteps, n.stateSteps...)
	n.process = process{pid: n.pid}
	n.begin()
	for _, x := range untaken {
		if x.packet != nil {
			w.lose(x.packet, "its receiver exited before processing it")
		}
	}
	for _, r := range w.rounds {
		w.silence(n, r)
	}
	w.network.forget(n)
	w.hangUp(n)
	if err := n.disk.crash(&w.ambientFault.dice); err != nil {
		check := "node"
		if _, wastes := errors.AsType[*wasteError](err); wastes {
			check = "space"
		}
		w.fail(check, "%v", err)
	}
}

// die handles a process that exits with an error. The only legitimate causes are a disk failure and a configured exit
// at the end of its leadership. Any other cause fails the world.
func (w *World) die(n *node, err error) {
	w.options.Script.dies(n, err)
	w.trace.note(w.now, "dies", n, 0)
	n.died = err
	unsaved := errors.Is(err, errSync) || errors.Is(err, errFull)
	if unsaved {
		w.logAction(n, actionlog.Action{Kind: actionlog.Unsaved, Text: err.Error()})
	}
	w.logAction(n, actionlog.Action{Kind: actionlog.Stop, Text: err.Error()})
	over := errors.Is(err, raft.ErrLeadershipOver) && w.mayEndItself(n)
	if over {
		w.reached.Exits++
	}
	w.bury(n)
	if unsaved || over {
		w.ambientFault.revive(w, n)
		return
	}
	w.deaths = append(w.deaths, cluster.Death{Node: string(n.id), At: time.Unix(0, 0).Add(w.now).UTC(), Exit: err.Error()})
	w.fail("node", "%s stopped unexpectedly: %v", n.id, err)
}

// restart starts a dead node's process.
func (w *World) restart(n *node) error {
	if n.lost || n.standing == standingStopped {
		return fmt.Errorf("sim: %s is permanently lost", n.id)
	}
	if n.alive() {
		return fmt.Errorf("sim: %s is already running", n.id)
	}
	again := n.life > 0
	w.options.Script.starts(n)
	err := w.start(n)
	w.options.Script.started(n, err)
	var corrupt *store.CorruptionError
	switch {
	case err == nil:
		if again {
			w.reached.Restarts++
		}
	case errors.Is(err, errFull), errors.Is(err, errSync), errors.Is(err, errCrash):
		w.bury(n)
		w.ambientFault.revive(w, n)
	case errors.As(err, &corrupt) && n.damaged != "":
		w.reached.FlippedBitsFound++
		n.lost, n.damaged = true, ""
	default:
		w.fail("node", "%s cannot restart: %v", n.id, err)
	}
	return err
}
