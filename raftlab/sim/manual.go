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

// ManualOptions are what a world driven by hand is made of. The zero value of each but Nodes is its default.
type ManualOptions struct {
	Seed      uint64
	Nodes     int                    // the first voters, raft-0 and on
	Raft      raft.Config            // the nodes' settings; its ID, Storage and what else a node knows itself are left out
	Level     int                    // of the state before the first entry, as fsm.KV.Level has it; default the first
	Snapshots replica.Snapshots      // none by themselves by default
	Memory    fsm.Memory             // what nodes remember for clients
	Store     string                 // StoreMemory or StorePebble
	Actions   func(actionlog.Action) // as of Options
}

// ManualCluster is a world in which nothing happens by itself: each of its methods is one thing that does, and what
// it leads to at the nodes has happened when it returns. Messages wait to be delivered, one by one or by Bus; a disk
// keeps what it is given at once, unless it was told otherwise. All invariants are checked all the time: Err
// tells. For use by one goroutine.
type ManualCluster struct {
	*World
	flights []InFlight // what is under way, oldest first
	ticks   int        // of all nodes
	sent    uint64

	released bool // the world goes on by itself

	// Sent, if not nil, is asked about each message when it leaves.
	Sent func(*raft.Message) Delivery
}

// InFlight is a message under way.
type InFlight struct {
	Number  uint64 // in the order of leaving, from 1
	Message *raft.Message
	Held    bool // Bus leaves it alone

	packet *packet
	due    int // the bus brings it from that tick on
}

// Delivery is what becomes of a message as it leaves.
type Delivery struct {
	Drop  bool
	Hold  bool
	Twice bool
	Delay int // in ticks
}

// Armed is what is to happen to a node at one of its next writes.
type Armed struct {
	Write  string // one of Writes
	Action WriteAction
}

// WriteAction is what happens about a write.
type WriteAction uint8

// What may happen about a write.
const (
	noAction     WriteAction = iota
	CrashBefore              // the node crashes, and the write is lost
	CrashAfter               // the write is durable, and the node crashes before it says anything of it
	FailWrite                // it fails; of what was written nothing is durable
	HangWrite                // it hangs: the node waits until Flush, and a crash loses it
	FailButWrite             // it fails, and is durable all the same
)

// Writes are the names of what a node writes, for Arm.
func Writes() []string {
	return []string{"write", "term", "vote", "log", "configuration", "chunk", "snapshot", "install", "truncation"}
}

var errCrash = errors.New("sim: crashes here")

// NewManualCluster makes a world to be driven by hand, its nodes started on empty disks.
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

// take makes a world one that is driven by hand.
func (h *ManualCluster) take(w *World, o *ManualOptions) {
	h.World, w.hand = w, h
	w.ambientFault.latency, w.ambientFault.quick, w.ambientFault.slack = 0, 0, 0
	w.ambientFault.drift = o.Raft.LeaseDrift
	w.operators.raft, w.operators.snapshots, w.operators.memory = o.Raft, o.Snapshots, o.Memory
	w.session.begun = true
}

// byHand reports whether nothing happens by itself.
func (w *World) byHand() bool { return w.hand != nil && !w.hand.released }

// name is what a node is called.
func (h *ManualCluster) name(i int) raft.NodeID {
	if h == nil {
		return raft.NodeID(fmt.Sprintf("n%d", i+1))
	}
	return raft.NodeID(fmt.Sprintf("raft-%d", i))
}

// Len is how many nodes there are, dead or alive.
func (h *ManualCluster) Len() int { return len(h.nodes) }

// Ticks is how often all nodes have ticked.
func (h *ManualCluster) Ticks() int { return h.ticks }

// Find is a node's place, or -1.
func (h *ManualCluster) Find(id raft.NodeID) int { return h.find(id) }

// Broken reports whether the world has ended by a failure.
func (h *ManualCluster) Broken() bool { return h.failure != nil }

// passed lets happen what is due now.
func (h *ManualCluster) passed() {
	for h.failure == nil && h.step(h.now) {
	}
}

// Time passes the time of one tick for what is not a node: requests that nobody answers are given up in the end.
func (h *ManualCluster) Time() {
	h.ticks++
	h.now += h.options.Tick
	h.passed()
}

// Tick passes one unit of a node's time. A dead one does not notice.
func (h *ManualCluster) Tick(i int) {
	if n := h.nodes[i]; n.alive() {
		h.tick(n)
		h.passed()
	}
}

// Bus brings all messages that are under way now, but for those that are held or not due, in the order in which they
// left, and reports whether there were any.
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

// Flights are the messages under way, oldest first. They are valid until the next call.
func (h *ManualCluster) Flights() []InFlight { return h.flights }

func (h *ManualCluster) flight(number uint64) int {
	return slices.IndexFunc(h.flights, func(f InFlight) bool { return f.Number == number })
}

// fly takes a message that leaves. Its sender and its receiver are there.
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

// loses has a message not arrive.
func (h *ManualCluster) loses(p *packet) {
	h.reached.Lost++
	h.tellMessage(actionlog.Lose, h.nodes[p.to], &p.m, "dropped")
}

// double puts one more copy of a message under way.
func (h *ManualCluster) double(f InFlight) {
	h.reached.Duplicated++
	h.tellMessage(actionlog.Duplicate, h.nodes[f.packet.to], f.Message, "")
	h.launch(f)
}

func (h *ManualCluster) launch(f InFlight) {
	h.sent++
	f.Number = h.sent
	h.flights = append(h.flights, f)
}

// Deliver brings a message under way, held or not. On a link that is cut it is lost.
func (h *ManualCluster) Deliver(number uint64) {
	if i := h.flight(number); i >= 0 {
		packet := h.flights[i].packet
		h.flights = slices.Delete(h.flights, i, i+1)
		h.deliver(packet)
		h.passed()
	}
}

// Drop loses a message under way.
func (h *ManualCluster) Drop(number uint64) {
	if i := h.flight(number); i >= 0 {
		h.loses(h.flights[i].packet)
		h.flights = slices.Delete(h.flights, i, i+1)
	}
}

// Duplicate puts a second copy of a message under way, behind all others.
func (h *ManualCluster) Duplicate(number uint64) {
	if i := h.flight(number); i >= 0 {
		h.double(h.flights[i])
	}
}

// Hold keeps a message under way from the bus, or no longer.
func (h *ManualCluster) Hold(number uint64, held bool) {
	if i := h.flight(number); i >= 0 {
		h.flights[i].Held = held
	}
}

// GiveUp has a node's requests to another that await an answer time out.
func (h *ManualCluster) GiveUp(from, to int) { h.giveUp(h.unanswered(from, to)) }

// GiveUpOldest has the oldest of these alone time out, as time would have it.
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

// unanswered are a node's requests to another that await an answer, oldest first.
func (h *ManualCluster) unanswered(from, to int) (found []*request) {
	for _, r := range h.network.requests.all {
		if r != nil && r.node == h.nodes[from] && r.to == to && !r.answered {
			found = append(found, r)
		}
	}
	return found
}

// Cut says whether the link from one node to another loses everything.
func (h *ManualCluster) Cut(from, to int, cut bool) {
	if l := h.network.link(from, to); l.cut != cut {
		l.cut = cut
		h.tellLink(from, to, cut, 0)
	}
}

// IsCut reports whether a link loses everything.
func (h *ManualCluster) IsCut(from, to int) bool { return h.network.link(from, to).cut }

// Crash ends a process. Of the writes that hang, the first kept stay. It does nothing to a dead one.
func (h *ManualCluster) Crash(i, kept int) {
	n := h.nodes[i]
	n.disk.kept = kept
	h.crash(n)
	n.disk.kept = 0
	h.passed()
}

// Start starts a dead node's process. Errors: it runs, its disk holds what is corrupt, or it is lost.
func (h *ManualCluster) Start(i int) error {
	n := h.nodes[i]
	n.disk.full = false
	err := h.restart(n)
	h.passed()
	return err
}

// Join starts one more node, on a blank disk, that is told of no members; a read-only one of whom it asks.
func (h *ManualCluster) Join(readOnly bool, upstreams []raft.NodeID) error {
	if len(h.nodes) >= maxNodes {
		return fmt.Errorf("there are %d nodes, and no more can be", len(h.nodes))
	}
	n := h.addNode(h.name(len(h.nodes)))
	n.joins, n.readOnly, n.upstreams = true, readOnly, upstreams
	err := h.restart(n)
	h.passed()
	return err
}

// Wipe gives a dead node a blank disk. It joins when it starts again: it is told of no members.
func (h *ManualCluster) Wipe(i int) error {
	n := h.nodes[i]
	if n.alive() {
		return fmt.Errorf("%s runs", n.id)
	}
	h.wipe(n)
	return h.Err()
}

// Pause stops a process, which goes on with all that has come, when it is resumed.
func (h *ManualCluster) Pause(i int) error {
	n := h.nodes[i]
	if !n.alive() || n.frozen {
		return fmt.Errorf("%s is dead, or paused already", n.id)
	}
	h.pause(n, &n.frozen)
	return nil
}

// Resume has a paused process go on.
func (h *ManualCluster) Resume(i int) error {
	n := h.nodes[i]
	if !n.alive() || !n.frozen {
		return fmt.Errorf("%s is not paused", n.id)
	}
	h.resume(n, &n.frozen)
	h.passed()
	return nil
}

// Arm has something happen at a node's next write of a kind.
func (h *ManualCluster) Arm(i int, a Armed) { h.nodes[i].armed = append(h.nodes[i].armed, a) }

// Remark puts a note into the action log, of no node.
func (h *ManualCluster) Remark(text string) { h.remark(nil, "%s", text) }

// Request puts into the action log that a client asks a node for something.
func (h *ManualCluster) Request(client string, node int, what string) {
	h.tell(h.nodes[node], actionlog.Action{Kind: actionlog.Request, Client: client, Text: what})
}

// Answer puts into the action log what a client was told.
func (h *ManualCluster) Answer(client string, node int, what string) {
	h.tell(h.nodes[node], actionlog.Action{Kind: actionlog.Answer, Client: client, Text: what})
}

// Fill says whether a node's disk is full.
func (h *ManualCluster) Fill(i int, full bool) { h.nodes[i].disk.full = full }

// Flush ends the hanging of a node's disk: all that was written is durable.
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

// Damage flips a bit of what a dead node's disk holds, and says of what; of nothing where there is nothing.
func (h *ManualCluster) Damage(i int) (what string, err error) {
	n := h.nodes[i]
	if n.alive() {
		return "", fmt.Errorf("%s runs", n.id)
	}
	n.damaged = n.disk.damage(&h.ambientFault.dice)
	return n.damaged, nil
}

// Release ends the driving by hand: what is under way arrives, clocks run, and the world goes on by itself, as
// Settle needs it.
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

// answered is told what a node answers.
type answered = func(replica.Result, error)

// ask has a node's process take a client's request, now or when it runs on. done is called when the answer leaves the
// node, which may be never. A result goes to judge first, unless that is nil.
func (h *ManualCluster) ask(i int, request func(r *replica.Replica, done answered), judge func(replica.Result),
	done answered) error {
	n := h.nodes[i]
	if !n.alive() {
		return ErrDown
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

// ErrDown refuses a request to a process that does not run.
var ErrDown = errors.New("the node is down")

// Propose sends a command to a node. done is called when the answer leaves the node, which may be never.
// Errors: ErrDown.
func (h *ManualCluster) Propose(i int, c fsm.Command, done answered) error {
	h.staleReads.unknown = h.staleReads.unknown || c.Op == fsm.Transact // what these make of keys is not followed
	return h.ask(i, func(_ *replica.Replica, done answered) { h.nodes[i].propose(c, done) },
		func(r replica.Result) { h.check.Acknowledged(r.Revision) }, done)
}

// Read sends a read to a node; see Propose.
func (h *ManualCluster) Read(i int, key string, how replica.Consistency, done answered) error {
	floor := h.check.BeginRead()
	return h.ask(i, func(r *replica.Replica, done answered) { r.Read(key, how, h.nodes[i].judging(done)) },
		func(r replica.Result) { h.broken(h.check.AnswerRead(floor, r.Index)) }, done)
}

// Stale reads what a node has applied; see Propose.
func (h *ManualCluster) Stale(i int, key string, done answered) error {
	return h.ask(i, func(r *replica.Replica, done answered) { done(r.Stale(key)) },
		func(r replica.Result) { h.judgeStale(h.nodes[i], key, r) }, done)
}

// Watch asks a node for the changes in a span after an entry; see Propose.
func (h *ManualCluster) Watch(i int, span fsm.Span, after uint64, wait time.Duration, done answered) error {
	return h.ask(i, func(r *replica.Replica, done answered) { r.Watch(span, after, wait, done) }, nil, done)
}

// Keys has a node list keys; see Propose. Later pages are as old as the first.
func (h *ManualCluster) Keys(i int, what replica.Keys, how replica.Consistency, done answered) error {
	floor, later := h.check.BeginRead(), what.Listing > 0
	list := server.ListKeys(what, later, how)
	if later {
		return h.ask(i, func(r *replica.Replica, done answered) { list(r, done) }, nil, done)
	}
	return h.ask(i, func(r *replica.Replica, done answered) { list(r, h.nodes[i].judging(done)) },
		func(r replica.Result) { h.broken(h.check.AnswerRead(floor, r.Index)) }, done)
}

// Change asks a node for a change of members; see Propose.
func (h *ManualCluster) Change(i int, changes []confchange.Change, done answered) error {
	h.reached.Changes++
	return h.ask(i, func(r *replica.Replica, done answered) { r.Change(changes, done) }, nil, done)
}

// Order gives a node's replica an order, whose error is told as of Propose.
func (h *ManualCluster) Order(i int, order func(*replica.Replica) error, done func(error)) error {
	return h.ask(i, func(r *replica.Replica, done answered) { done(replica.Result{}, order(r)) },
		nil, func(_ replica.Result, err error) { done(err) })
}

// Look is what can be seen of a node.
type Look struct {
	ID        raft.NodeID
	Alive     bool
	Paused    bool
	Hangs     bool             // it waits for its disk
	Replica   *replica.Replica // nil when it is dead; to look at
	Processes int              // so far
	Full      bool             // its disk
	ReadOnly  bool
	Died      error // why its last process ended by itself; nil when it did not
	Durable   Durable
}

// Durable is what a node's disk holds for certain.
type Durable struct {
	raft.HardState
	Base, Last uint64
}

// Look looks at a node.
func (h *ManualCluster) Look(i int) Look {
	n := h.nodes[i]
	p := platter{n.disk}
	return Look{
		ID: n.id, Alive: n.alive(), Paused: n.frozen, Hangs: n.waits, Replica: n.replica, Processes: n.processes,
		Full: n.disk.full, ReadOnly: n.readOnly,
		Died: n.died, Durable: Durable{HardState: n.disk.show().state, Base: p.BaseIndex(), Last: p.LastIndex()},
	}
}

// Entry is an entry of a node's log as its process sees it, or its disk when it is dead.
func (h *ManualCluster) Entry(i int, index uint64) (e raft.Entry, found bool) {
	entries, err := h.nodes[i].disk.Entries(index, index+1, 0)
	if err != nil || len(entries) == 0 {
		return raft.Entry{}, false
	}
	return entries[0], true
}

// Configure changes how nodes that start from now on are set up.
func (h *ManualCluster) Configure(change func(*ManualOptions)) {
	o := ManualOptions{Raft: h.raftConfig(), Snapshots: h.operators.snapshots, Memory: h.operators.memory}
	change(&o)
	h.operators.raft, h.operators.snapshots, h.operators.memory, h.ambientFault.drift = o.Raft, o.Snapshots,
		o.Memory, o.Raft.LeaseDrift
}

// Members are the configuration that counts: that of the latest leader.
func (h *ManualCluster) Members() raft.Configuration {
	c, _ := h.inForce()
	c.Voters = slices.Clone(c.Voters)
	return c
}

// hung is longer than any scenario.
const hung = 1 << 50 * time.Nanosecond

// atWrite is what was armed for a write, and now is no more.
func (h *ManualCluster) atWrite(n *node, x *write) WriteAction {
	for i, a := range n.armed {
		if x.is(a.Write, n) {
			n.armed = slices.Delete(n.armed, i, i+1)
			return a.Action
		}
	}
	return noAction
}

// is reports whether a write is of a kind; see Writes.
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
