package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
	"coup/raftnode/server"
)

// ManualOptions configures a ManualCluster. Every field except Nodes has a default, selected by its zero value.
type ManualOptions struct {
	Seed      uint64
	Nodes     int                    // number of initial voters, named from raft-0
	Raft      raft.Config            // ID, Storage and other per-node fields are ignored
	Level     int                    // initial fsm.KV.Level; the default is the first level
	Snapshots replica.Snapshots      // by default, no automatic snapshots
	Memory    fsm.Memory             // limits on the data that nodes retain for clients
	Store     string                 // StoreMemory or StorePebble
	Actions   func(actionlog.Action) // see Options.Actions
}

// A ManualCluster is a world in which nothing happens automatically. Each method causes one event, and the nodes have
// handled that event when the method returns. Messages stay in flight until they are delivered, individually or by Bus.
// Writes are durable immediately unless Arm specifies otherwise. All invariants are checked continuously, and Err
// returns the first violation.
//
// A ManualCluster is not safe for concurrent use.
type ManualCluster struct {
	*World
	flights []InFlight // oldest first
	ticks   int        // number of calls to Time
	sent    uint64

	released bool // Release was called

	// Sent, if not nil, is called for each outgoing message and decides how it is delivered.
	Sent func(*raft.Message) Delivery
}

// An InFlight is a message that has been sent but not yet delivered.
type InFlight struct {
	Number  uint64 // position in sending order, from 1
	Message *raft.Message
	Held    bool // Bus skips it

	packet *packet
	due    int // first tick at which Bus delivers it
}

// A Delivery specifies how an outgoing message is treated.
type Delivery struct {
	Drop  bool
	Hold  bool
	Twice bool
	Delay int // in ticks
}

// Armed describes a fault to inject at a node's next write of some kind.
type Armed struct {
	Write  string // one of Writes
	Action WriteAction
}

// A WriteAction is a fault injected at a write.
type WriteAction uint8

// The faults that can be injected at a write.
const (
	noAction     WriteAction = iota
	CrashBefore              // the node crashes, and the write is lost
	CrashAfter               // the write is durable, and the node crashes before it sends anything that depends on it
	FailWrite                // the write fails and is not durable
	HangWrite                // the node blocks until Flush; a crash loses the write
	FailButWrite             // the write reports failure but is durable
)

// Writes returns the kinds of write that Arm accepts.
func Writes() []string {
	return []string{"write", "term", "vote", "log", "configuration", "chunk", "snapshot", "install", "truncation"}
}

var errCrash = errors.New("sim: crashes here")

// NewManualCluster returns a manually controlled cluster whose nodes have started on empty disks.
func NewManualCluster(o ManualOptions) (*ManualCluster, error) {
	o.Level = max(o.Level, fsm.FirstLevel)
	h := &ManualCluster{}
	w, err := New(Options{
		Seed: o.Seed, Nodes: o.Nodes, ElectionTicks: o.Raft.ElectionTicks, HeartbeatTicks: o.Raft.HeartbeatTicks,
		Store:   o.Store,
		Actions: o.Actions, hand: h, settings: &o,
	})
	if err != nil {
		return nil, err
	}
	return h, w.Err()
}

// takeControl puts a world under manual control.
func (h *ManualCluster) takeControl(w *World, o *ManualOptions) {
	h.World, w.hand = w, h
	w.ambientFault.latency, w.ambientFault.quick, w.ambientFault.slack = 0, 0, 0
	w.ambientFault.drift = o.Raft.LeaseDrift
	w.operators.raft, w.operators.snapshots, w.operators.memory = o.Raft, o.Snapshots, o.Memory
	w.session.begun = true
}

// byHand reports whether the world is under manual control.
func (w *World) byHand() bool { return w.hand != nil && !w.hand.released }

// name returns the ID of the node with index i. The receiver is nil in a world that was never under manual control.
func (h *ManualCluster) name(i int) raft.NodeID {
	if h == nil {
		return raft.NodeID(fmt.Sprintf("n%d", i+1))
	}
	return raft.NodeID(fmt.Sprintf("raft-%d", i))
}

// Len returns the number of nodes, including dead ones.
func (h *ManualCluster) Len() int { return len(h.nodes) }

// Ticks returns the number of cluster-wide ticks, that is, of calls to Time.
func (h *ManualCluster) Ticks() int { return h.ticks }

// Find returns the index of a node, or -1.
func (h *ManualCluster) Find(id raft.NodeID) int { return h.find(id) }

// Broken reports whether the world has failed.
func (h *ManualCluster) Broken() bool { return h.failure != nil }

// passed runs the events that are due.
func (h *ManualCluster) passed() {
	for h.failure == nil && h.step(h.now) {
	}
}

// Time advances virtual time by one tick without ticking any node, so that unanswered requests eventually time out.
func (h *ManualCluster) Time() {
	h.ticks++
	h.now += h.options.Tick
	h.passed()
}

// Tick advances a node's clock by one tick. It does nothing if the node is dead.
func (h *ManualCluster) Tick(i int) {
	if n := h.nodes[i]; n.alive() {
		h.tick(n)
		h.passed()
	}
}

// Bus delivers the messages currently in flight, in sending order, except those that are held or not yet due. It
// reports whether there were any to deliver.
func (h *ManualCluster) Bus() bool {
	var due []uint64
	for _, f := range h.flights {
		if !f.Held && f.due <= h.ticks {
			due = append(due, f.Number)
		}
	}
	for _, number := range due {
		if i := h.flight(number); i >= 0 && h.failure == nil {
			h.Deliver(number)
		}
	}
	return len(due) > 0
}

// Flights returns the messages in flight, oldest first. The slice is valid until the next method call.
func (h *ManualCluster) Flights() []InFlight { return h.flights }

func (h *ManualCluster) flight(number uint64) int {
	return slices.IndexFunc(h.flights, func(f InFlight) bool { return f.Number == number })
}

// fly puts an outgoing message in flight, as directed by Sent. Its sender and receiver both exist.
func (h *ManualCluster) fly(p *packet) {
	var t Delivery
	if h.Sent != nil {
		t = h.Sent(&p.m)
	}
	if t.Drop {
		h.loses(p)
		return
	}
	f := InFlight{Message: &p.m, Held: t.Hold, packet: p, due: h.ticks + t.Delay}
	h.launch(f)
	if t.Twice {
		h.double(f)
	}
}

// loses records that a message was dropped.
func (h *ManualCluster) loses(p *packet) {
	h.reached.Lost++
	h.logMessage(actionlog.Lose, h.nodes[p.to], &p.m, "dropped")
}

// double puts another copy of a message in flight.
func (h *ManualCluster) double(f InFlight) {
	h.reached.Duplicated++
	h.logMessage(actionlog.Duplicate, h.nodes[f.packet.to], f.Message, "")
	h.launch(f)
}

func (h *ManualCluster) launch(f InFlight) {
	h.sent++
	f.Number = h.sent
	h.flights = append(h.flights, f)
}

// Deliver delivers a message in flight, even if it is held. If its link is partitioned, the message is lost.
func (h *ManualCluster) Deliver(number uint64) {
	if i := h.flight(number); i >= 0 {
		packet := h.flights[i].packet
		h.flights = slices.Delete(h.flights, i, i+1)
		h.deliver(packet)
		h.passed()
	}
}

// Drop discards a message in flight.
func (h *ManualCluster) Drop(number uint64) {
	if i := h.flight(number); i >= 0 {
		h.loses(h.flights[i].packet)
		h.flights = slices.Delete(h.flights, i, i+1)
	}
}

// Duplicate adds a copy of a message in flight, after all other messages.
func (h *ManualCluster) Duplicate(number uint64) {
	if i := h.flight(number); i >= 0 {
		h.double(h.flights[i])
	}
}

// Hold sets whether Bus skips a message in flight.
func (h *ManualCluster) Hold(number uint64, held bool) {
	if i := h.flight(number); i >= 0 {
		h.flights[i].Held = held
	}
}

// GiveUp times out all unanswered requests from one node to another.
func (h *ManualCluster) GiveUp(from, to int) { h.giveUp(h.unanswered(from, to)) }

// GiveUpOldest times out only the oldest unanswered request from one node to another, as the passage of time would.
func (h *ManualCluster) GiveUpOldest(from, to int) {
	all := h.unanswered(from, to)
	h.giveUp(all[:min(1, len(all))])
}

func (h *ManualCluster) giveUp(requests []*request) {
	for _, r := range requests {
		h.fails(r, bus.ErrTimeout)
	}
	h.passed()
}

// unanswered returns the unanswered requests from one node to another, oldest first.
func (h *ManualCluster) unanswered(from, to int) (found []*request) {
	for _, r := range h.network.requests.all {
		if r != nil && r.node == h.nodes[from] && r.to == to && !r.answered {
			found = append(found, r)
		}
	}
	return found
}

// Cut sets whether the link from one node to another drops all messages.
func (h *ManualCluster) Cut(from, to int, cut bool) {
	if l := h.network.link(from, to); l.cut != cut {
		l.cut = cut
		h.logLink(from, to, cut, 0)
	}
}

// IsCut reports whether a link drops all messages.
func (h *ManualCluster) IsCut(from, to int) bool { return h.network.link(from, to).cut }

// Crash kills a node's process. The first kept of its hanging writes survive. Crash does nothing if the node is dead.
func (h *ManualCluster) Crash(i, kept int) {
	n := h.nodes[i]
	n.disk.kept = kept
	h.crash(n)
	n.disk.kept = 0
	h.passed()
}

// Start starts a dead node's process. It returns an error if the node is running, is lost, or has a corrupt disk.
func (h *ManualCluster) Start(i int) error {
	n := h.nodes[i]
	n.disk.full = false
	err := h.restart(n)
	h.passed()
	return err
}

// Join starts an additional node with an empty disk and no initial configuration. A read-only node fetches entries from
// upstreams.
func (h *ManualCluster) Join(readOnly bool, upstreams []raft.NodeID) error {
	if len(h.nodes) >= maxNodes {
		return fmt.Errorf("the cluster already has the maximum of %d nodes", len(h.nodes))
	}
	n := h.addNode(h.name(len(h.nodes)))
	n.joins, n.readOnly, n.upstreams = true, readOnly, upstreams
	err := h.restart(n)
	h.passed()
	return err
}

// Wipe replaces a dead node's disk with an empty one. At its next start the node has no configuration and waits to
// join.
func (h *ManualCluster) Wipe(i int) error {
	n := h.nodes[i]
	if n.alive() {
		return fmt.Errorf("%s runs", n.id)
	}
	h.wipe(n)
	return h.Err()
}

// Pause suspends a process. Its input is queued until it is resumed.
func (h *ManualCluster) Pause(i int) error {
	n := h.nodes[i]
	if !n.alive() || n.frozen {
		return fmt.Errorf("%s is down or already paused", n.id)
	}
	h.pause(n, &n.frozen)
	return nil
}

// Resume resumes a paused process.
func (h *ManualCluster) Resume(i int) error {
	n := h.nodes[i]
	if !n.alive() || !n.frozen {
		return fmt.Errorf("%s is not paused", n.id)
	}
	h.resume(n, &n.frozen)
	h.passed()
	return nil
}

// Arm injects a fault at a node's next write of the given kind.
func (h *ManualCluster) Arm(i int, a Armed) { h.nodes[i].armed = append(h.nodes[i].armed, a) }

// Remark adds a note, not associated with any node, to the action log.
func (h *ManualCluster) Remark(text string) { h.remark(nil, "%s", text) }

// Request records a client's request to a node in the action log.
func (h *ManualCluster) Request(client string, node int, what string) {
	h.logAction(h.nodes[node], actionlog.Action{Kind: actionlog.Request, Client: client, Text: what})
}

// Answer records a node's response to a client in the action log.
func (h *ManualCluster) Answer(client string, node int, what string) {
	h.logAction(h.nodes[node], actionlog.Action{Kind: actionlog.Answer, Client: client, Text: what})
}

// Fill sets whether a node's disk is full.
func (h *ManualCluster) Fill(i int, full bool) { h.nodes[i].disk.full = full }

// Flush unblocks a node's hanging disk and makes all its writes durable.
func (h *ManualCluster) Flush(i int) {
	n := h.nodes[i]
	n.disk.sync()
	n.disk.hangs = false
	n.cursor, n.busy = h.now, h.now
	if n.alive() && n.waits {
		h.later(n, h.now, (*World).flushed)
	}
	h.passed()
}

// Damage flips a bit on a dead node's disk. It returns a description of the damaged data, or "" if there is nothing to
// damage.
func (h *ManualCluster) Damage(i int) (what string, err error) {
	n := h.nodes[i]
	if n.alive() {
		return "", fmt.Errorf("%s runs", n.id)
	}
	n.damaged = n.disk.damage(&h.ambientFault.dice)
	return n.damaged, nil
}

// Release ends manual control: messages in flight are delivered, clocks run, and the world advances on its own. Call it
// before Settle.
func (h *ManualCluster) Release() {
	w := h.World
	if h.released {
		return
	}
	h.released = true
	w.ambientFault.latency, w.ambientFault.quick = 2*time.Millisecond, time.Millisecond
	for _, f := range h.flights {
		w.carry(f.packet, impairment{})
	}
	h.flights = nil
	for _, n := range w.nodes {
		n.armed = nil
		h.Flush(n.index)
		if n.alive() {
			w.ticks(n, w.ambientFault.dice.between(0, n.rate))
		}
	}
}

// answered is a callback that receives a node's response.
type answered = func(replica.Result, error)

// submitRequest passes a client request to a node's process, immediately or when the process next accepts input. It
// calls done when the response leaves the node, which may never happen. If judge is not nil, it checks a successful
// result first.
func (h *ManualCluster) submitRequest(i int, request func(r *replica.Replica, done answered),
	judge func(replica.Result),
	done answered) error {
	n := h.nodes[i]
	if !n.alive() {
		return errDown
	}
	h.has(n, func() {
		request(n.replica, func(r replica.Result, err error) {
			n.tells(func() {
				if err == nil && judge != nil {
					judge(r)
				}
				done(r, err)
			})
		})
	})
	h.passed()
	return nil
}

// errDown is returned for a request to a node that is not running.
var errDown = errors.New("the node is down")

// Propose sends a command to a node. It calls done when the response leaves the node, which may never happen. It
// returns errDown if the node is not running.
func (h *ManualCluster) Propose(i int, c fsm.Command, done answered) error {
	h.staleReads.unknown = h.staleReads.unknown || c.Op == fsm.Transact // their effect on keys is not tracked
	return h.submitRequest(i, func(_ *replica.Replica, done answered) { h.nodes[i].propose(c, done) },
		func(r replica.Result) { h.check.Acknowledged(r.Revision) }, done)
}

// Read sends a read to a node; see Propose.
func (h *ManualCluster) Read(i int, key string, how replica.Consistency, done answered) error {
	floor := h.check.BeginRead()
	return h.submitRequest(i, func(r *replica.Replica, done answered) { r.Read(key, how, h.nodes[i].judging(done)) },
		func(r replica.Result) { h.broken(h.check.AnswerRead(floor, r.Index)) }, done)
}

// Stale reads a key from a node's applied state, which may be out of date; see Propose.
func (h *ManualCluster) Stale(i int, key string, done answered) error {
	return h.submitRequest(i, func(r *replica.Replica, done answered) { done(r.Stale(key)) },
		func(r replica.Result) { h.judgeStale(h.nodes[i], key, r) }, done)
}

// Watch requests the changes to a span of keys after the given log index; see Propose.
func (h *ManualCluster) Watch(i int, span fsm.Span, after uint64, wait time.Duration, done answered) error {
	return h.submitRequest(i, func(r *replica.Replica, done answered) { r.Watch(span, after, wait, done) }, nil, done)
}

// Keys requests a page of keys; see Propose. Later pages reflect the same state as the first.
func (h *ManualCluster) Keys(i int, what replica.Keys, how replica.Consistency, done answered) error {
	floor, later := h.check.BeginRead(), what.Listing > 0
	list := server.ListKeys(what, later, how)
	if later {
		return h.submitRequest(i, func(r *replica.Replica, done answered) { list(r, done) }, nil, done)
	}
	return h.submitRequest(i, func(r *replica.Replica, done answered) { list(r, h.nodes[i].judging(done)) },
		func(r replica.Result) { h.broken(h.check.AnswerRead(floor, r.Index)) }, done)
}

// Change requests a membership change; see Propose.
func (h *ManualCluster) Change(i int, changes []confchange.Change, done answered) error {
	h.reached.Changes++
	return h.submitRequest(i, func(r *replica.Replica, done answered) { r.Change(changes, done) }, nil, done)
}

// Order runs an admin command on a node's replica and passes its error to done; see Propose.
func (h *ManualCluster) Order(i int, order func(*replica.Replica) error, done func(error)) error {
	return h.submitRequest(i, func(r *replica.Replica, done answered) { done(replica.Result{}, order(r)) },
		nil, func(_ replica.Result, err error) { done(err) })
}

// A Look is the observable state of a node.
type Look struct {
	ID        raft.NodeID
	Alive     bool
	Paused    bool
	Hangs     bool             // it is waiting for its disk
	Replica   *replica.Replica // nil if the node is dead; do not modify
	Processes int              // number of processes started so far
	Full      bool             // its disk is full
	ReadOnly  bool
	Died      error // why its last process exited on its own, or nil
	Durable   Durable
}

// Durable summarizes the durable contents of a node's disk.
type Durable struct {
	raft.HardState
	Base, Last uint64
}

// Look returns the observable state of a node.
func (h *ManualCluster) Look(i int) Look {
	n := h.nodes[i]
	p := platter{n.disk}
	return Look{
		ID: n.id, Alive: n.alive(), Paused: n.frozen, Hangs: n.waits, Replica: n.replica, Processes: n.processes,
		Full: n.disk.full, ReadOnly: n.readOnly,
		Died: n.died, Durable: Durable{HardState: n.disk.show().state, Base: p.BaseIndex(), Last: p.LastIndex()},
	}
}

// Entry returns a log entry as the node's process sees it or, if the node is dead, as stored on its disk.
func (h *ManualCluster) Entry(i int, index uint64) (e raft.Entry, found bool) {
	entries, err := h.nodes[i].disk.Entries(index, index+1, 0)
	if err != nil || len(entries) == 0 {
		return raft.Entry{}, false
	}
	return entries[0], true
}

// Configure changes the settings of processes that start afterward.
func (h *ManualCluster) Configure(change func(*ManualOptions)) {
	o := ManualOptions{Raft: h.raftConfig(), Snapshots: h.operators.snapshots, Memory: h.operators.memory}
	change(&o)
	h.operators.raft, h.operators.snapshots, h.operators.memory, h.ambientFault.drift = o.Raft, o.Snapshots,
		o.Memory, o.Raft.LeaseDrift
}

// Members returns the configuration of the latest leader.
func (h *ManualCluster) Members() raft.Configuration {
	c, _ := h.inForce()
	c.Voters = slices.Clone(c.Voters)
	return c
}

// hung is the duration of a hanging write. It is longer than any scenario.
const hung = 1 << 50 * time.Nanosecond

// atWrite returns the fault armed for a write, if any, and disarms it.
func (h *ManualCluster) atWrite(n *node, x *write) WriteAction {
	for i, a := range n.armed {
		if x.is(a.Write, n) {
			n.armed = slices.Delete(n.armed, i, i+1)
			return a.Action
		}
	}
	return noAction
}

// is reports whether the write is of the given kind; see Writes.
func (x *write) is(kind string, n *node) bool {
	known := &n.disk.written
	switch kind {
	case "write":
		return true
	case "term":
		return x.state != nil && x.state.Term != known.Term
	case "vote":
		return x.state != nil && x.state.Vote != "" && (x.state.Vote != known.Vote || x.state.Term != known.Term)
	case "log":
		return len(x.entries) > 0
	case "configuration":
		return slices.ContainsFunc(x.entries, func(e raft.Entry) bool { return e.Type == raft.EntryConfiguration })
	}
	return x.name == kind
}
