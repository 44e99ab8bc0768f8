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

// node is one node's machine: its disk, and the process while it lives.
type node struct {
	world     *World
	id        raft.NodeID
	index     int
	disk      *disk
	rate      time.Duration // of its ticks, by the true time
	life      uint32        // counts processes, and their ends
	processes int           // so far
	died      error         // why the last process ended by itself
	armed     []Armed       // by ManualCluster
	wiped     int           // how often its disk was emptied

	killed  bool   // by Inject: it does not start by itself
	damaged string // what of its disk holds a flipped bit that no start has come to yet
	lost    bool   // for good, with its disk

	standing  standing
	asked     int           // requests that may yet add it
	removedAt time.Duration // when it was first proven to be no member; never for one that is not
	joins     bool          // it is told of no members
	readOnly  bool
	upstreams []raft.NodeID // of a read-only peer

	state      uint64 // hash of what its state machine holds
	last       uint64 // index of the log's last entry, as written last
	term       uint64 // as of its latest message
	configured uint64 // index of the configuration that it went by when it was judged last
	led        uint64 // latest term in which it spoke as the leader

	process
	turn
}

// process is what ends with a node's process.
type process struct {
	replica   *replica.Replica // nil while it is dead
	pid       int
	frozen    bool               // asked for by Inject
	stalled   bool               // by itself
	busy      time.Duration      // until then the process waits for its disk
	waits     bool               // for its disk, or to be told that it is done
	awaited   []actionlog.Action // of the latest turn, true once its writes are durable
	inquiries []*round           // that came in the turn under way; answered after it
	inbox     []work             // for when the process runs on
	missed    int                // ticks
	doom      doom
	abstract  uint32             // what is its own of its state, as of its latest turn
	known     uint64             // 1 + the index of the configuration that membership is of
	member    uint32             // what of its state that decides
	snapshots replica.Snapshots  // as it was set up
	members   raft.Configuration // the latest that it has applied
	belated   belated
	judged
}

// judged is what the laws on a process's answers and on its patience go by. Ticks are those of the process.
type judged struct {
	stale     uint64 // index of the latest stale read that it answered
	reading   int    // reads that it took up, and has neither answered nor refused
	heard     uint64 // tick at which it heard its leader last
	handing   uint64 // tick at which it was last told to hand leadership over, and agreed; 0 for never
	handingIn uint64 // the term in which it did
	ledFor    int    // ticks that it has taken up as the leader of the term ledIn, where leaderships have an end
	ledIn     uint64
	leads     uint64 // latest term that it led
	// leadsSince is the tick at which that began; those of a pause count, unlike in ledFor.
	leadsSince     uint64
	wouldVote      map[raft.NodeID]bool // who has granted it a pre-vote for the term forTerm
	forTerm        uint64
	watches        []*heldWatch    // not answered yet
	waiters        server.Waiters  // for lists
	changes        uint64          // of its state, so far
	toldAt, calmAt uint64          // how many when these were told last, and when all were last seen to wait
	lists          []*heldList     // for which they wait
	appliedLately  [64]appliedAt   // by index
	contacts       [stride]contact // with each peer, as the leader
	reconfigured   uint64          // tick at which it was first seen to go by its configuration
	upstream       upstream
	sending        map[raft.NodeID]sentChunk
}

// turn is what a process does at a time.
type turn struct {
	cursor     time.Duration // when the disk will have done what it was asked for
	writes     int
	published  bool // a snapshot
	installed  bool // likewise
	said       []work
	early      int // of said, may leave before the writes are durable
	stateSteps []stateStep
	ballots    []ballot
}

// work is what comes about, what a process is to take up, or what it says: a message, or something else to do.
type work struct {
	packet *packet
	do     func()
}

// maxMissedTicks bounds how many ticks a process gets at once when it was stopped for long.
const maxMissedTicks = 200

func (w *World) addNode(id raft.NodeID) *node {
	n := &node{world: w, id: id, index: len(w.nodes), removedAt: never}
	n.disk = newDisk(w, n)
	n.rate = w.ambientFault.tickRate(w.options.Tick)
	w.nodes = append(w.nodes, n)
	return n
}

// start starts a process on what the disk holds.
func (w *World) start(n *node) error {
	n.life++
	n.processes++
	w.pids++
	n.process = process{pid: w.pids, judged: judged{wouldVote: map[raft.NodeID]bool{n.id: true}}}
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
	if state.Last == 0 { // what it wrote when it joined may be lost, and it joins once more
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

// joiningState is what a node that joins has on its disk when it begins: the index of the latest committed
// configuration, and the term of a node that has it. Package membership waits for a leader's word of it. The entry that
// adds the node would not do: it may be replaced by a shorter log, and the node would wait for its index for ever.
func (w *World) joiningState() raft.HardState {
	begun := raft.HardState{Joined: 1} // a new cluster has no entry yet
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

// raftConfig is how nodes that start now are set up.
func (w *World) raftConfig() raft.Config {
	c := w.operators.raft
	c.ElectionTicks, c.HeartbeatTicks, c.LeaseDrift = w.options.ElectionTicks, w.options.HeartbeatTicks,
		w.ambientFault.drift
	return c
}

// begin begins a turn of the process.
func (n *node) begin() {
	n.cursor, n.writes, n.published, n.installed = n.world.now, 0, false, false
	n.said, n.early, n.stateSteps = n.said[:0], 0, n.stateSteps[:0]
	n.ballots = n.ballots[:0]
}

func (n *node) alive() bool { return n.replica != nil }

// idle reports whether the process takes work now.
func (n *node) idle() bool { return !n.frozen && !n.stalled && !n.waits }

// ticks has a process tick again and again.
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

// arrive gives work to a process that lives, at once or for when it runs on.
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
	w.take(n, x)
	w.runTurn(n)
}

// take hands work to the replica.
func (w *World) take(n *node, x work) {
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

// respond ends a request, unless it was cancelled.
func (w *World) respond(id uint64, m raft.Message, err error) {
	r := w.network.requests.find(id)
	if r == nil {
		if err == nil {
			w.tellMessage(actionlog.Lose, nil, &m, "nobody waits for it")
		}
		return
	}
	onResponse := r.onResponse
	w.network.close(r)
	onResponse(m, err)
}

// says takes a message that a process sends. It leaves when all that was written before it is durable.
func (n *node) says(m *raft.Message, to int) {
	p := n.world.network.packet()
	p.m, p.from, p.to = *m, n.index, to
	n.said = append(n.said, work{packet: p})
}

// runTurn ends a turn of the process: the replica does what is outstanding. What it says leaves when its
// writes are durable; until then it takes no more work.
func (w *World) runTurn(n *node) {
	err := n.replica.Process()
	n.busy = n.cursor
	if err == nil {
		n.tellWaiters()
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
		n.tellAwaited()
		w.judge(n)
		w.leave(n, len(n.said))
		w.tellStatuses(n)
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

// leave lets the first few of what was said go.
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

// flushed goes on once the writes of the last turn are durable. A process that is paused says nothing.
func (w *World) flushed(n *node) {
	if n.frozen || n.stalled || n.busy > w.now {
		return
	}
	n.tellAwaited()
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
	w.judge(n)
	w.leave(n, len(n.said))
	w.tellStatuses(n)
	w.wake(n)
}

// wake gives a process all that has come while it could not run: time first.
func (w *World) wake(n *node) {
	if !n.idle() || n.missed == 0 && len(n.inbox) == 0 {
		return
	}
	n.begin()
	n.replica.Pass(n.missed)
	n.missed = 0
	for _, x := range n.inbox {
		w.take(n, x)
	}
	n.inbox = n.inbox[:0]
	w.runTurn(n)
}

// pause stops a process, for one of two reasons.
func (w *World) pause(n *node, why *bool) {
	*why = true
	w.options.Script.pauses(n)
	w.reached.Pauses++
	w.trace.note(w.now, "pauses", n, 0)
	w.tell(n, actionlog.Action{Kind: actionlog.Pause})
}

func (w *World) resume(n *node, why *bool) {
	*why = false
	w.options.Script.resumes(n)
	w.trace.note(w.now, "goes on", n, uint64(n.missed))
	w.tell(n, actionlog.Action{Kind: actionlog.Resume})
	w.later(n, w.now, (*World).flushed)
}

// crash ends a process at once, and what it has not made durable with it.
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
	w.tell(n, actionlog.Action{Kind: actionlog.Crash, Text: n.crashes()})
	w.bury(n)
	w.ambientFault.revive(w, n)
}

// crashes tells what a process was about when it crashes, where it was about its writes.
func (n *node) crashes() string {
	return [...]string{
		doomNone: "", doomAtOnce: "before its write, all unsaid", doomBeforeSync: "before its write was durable",
		doomBeforeMessages:  "its write durable, the rest unsaid",
		doomBetweenMessages: "its write durable, some of the rest unsaid",
	}[n.doom]
}

// bury is all that becomes of a process, however it ends.
func (w *World) bury(n *node) {
	n.life++ // what is scheduled for the process is void
	w.check.Stop(n.id)
	untaken := n.inbox
	n.forgetLists()
	n.process = process{pid: n.pid}
	n.begin()
	for _, x := range untaken {
		if x.packet != nil {
			w.lose(x.packet, "its receiver ended before it was taken up")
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

// die ends a process that cannot go on. Only a disk that fails is a reason, and the end of its leadership where that
// was asked for.
func (w *World) die(n *node, err error) {
	w.options.Script.dies(n, err)
	w.trace.note(w.now, "dies", n, 0)
	n.died = err
	unsaved := errors.Is(err, errSync) || errors.Is(err, errFull)
	if unsaved {
		w.tell(n, actionlog.Action{Kind: actionlog.Unsaved, Text: err.Error()})
	}
	w.tell(n, actionlog.Action{Kind: actionlog.Stop, Text: err.Error()})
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
	w.fail("node", "%s stopped by itself: %v", n.id, err)
}

// restart starts a dead node's process.
func (w *World) restart(n *node) error {
	if n.lost || n.standing == standingStopped {
		return fmt.Errorf("sim: %s is lost for good", n.id)
	}
	if n.alive() {
		return fmt.Errorf("sim: %s runs already", n.id)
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
		w.fail("node", "%s does not start again: %v", n.id, err)
	}
	return err
}
