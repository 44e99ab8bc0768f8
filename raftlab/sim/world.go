package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/internal/runner"
	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
	"coup/raftnode/store"
	"coup/systems/raftnode"
)

// Options are what a world is made of. The zero value of each but Seed and Nodes is its default.
type Options struct {
	Seed uint64
	// Like is the seed of another world, of which this one has the character: how often each trouble comes, and how nodes
	// and clients are set up. 0 for a character of its own.
	Like  uint64
	Nodes int // n1 to nN are the first voters; at least 1 and at most 25

	ElectionTicks  int           // default 10, as raftnode's
	HeartbeatTicks int           // default 2
	Tick           time.Duration // default 50 ms
	OpTimeout      time.Duration // of a client's operation; default 1.5 s

	// Trouble names what goes wrong by itself, beside what Inject is asked for; see Troubles. How often
	// each happens is drawn from the seed, never among what is drawn.
	Trouble []string
	// Store is StoreMemory, the default, or StorePebble: then half of the nodes have a Pebble store, which is given all
	// that the node's disk is given, and must come out of every crash with the same.
	Store string
	// Unchecked says that no invariant is checked, so that only what clients see, and what Settle is
	// owed, can fail the world. It changes nothing of what happens.
	Unchecked bool
	// Actions is told all that happens; nil for none. It changes nothing of what happens.
	Actions func(actionlog.Action)

	// Workload is the name of what clients do; empty for workload.Default.
	Workload string

	// Script, if not nil, takes down what comes to the nodes. It changes nothing of what happens.
	Script *Script

	// plant takes the place of what a node's process is given: for tests that must find what is wrong with it.
	plant func(*node, store.Store, bus.Bus) (store.Store, bus.Bus)
	// hand, if not nil, drives the world, with settings.
	hand     *ManualCluster
	settings *ManualOptions
}

// The stores.
const (
	StoreMemory = "memory"
	StorePebble = "pebble"
)

// Bounds and defaults.
const (
	maxNodes         = 25
	stride           = 32 // of the table of links; room for nodes that join
	busTimeout       = time.Second
	defaultOpTimeout = 1500 * time.Millisecond
)

func (o Options) withDefaults() (Options, error) {
	for _, d := range []struct {
		field *int
		value int
	}{{&o.ElectionTicks, 10}, {&o.HeartbeatTicks, 2}} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
	if o.Tick == 0 {
		o.Tick = 50 * time.Millisecond
	}
	if o.OpTimeout == 0 {
		o.OpTimeout = defaultOpTimeout
	}
	unknown := raftnode.CheckWorkload(o.Workload)
	switch {
	case unknown != nil:
		return o, fmt.Errorf("sim: %w", unknown)
	case o.Nodes < 1 || o.Nodes > maxNodes:
		return o, fmt.Errorf("sim: %d nodes: there must be from 1 to %d", o.Nodes, maxNodes)
	case o.Store != "" && o.Store != StoreMemory && o.Store != StorePebble:
		return o, fmt.Errorf("sim: there is no store %q; there are %s and %s", o.Store, StoreMemory, StorePebble)
	case o.Tick < 0 || o.OpTimeout < 0:
		return o, errors.New("sim: a negative time")
	}
	return o, nil
}

// World is one cluster in virtual time. It implements runner.World. For use by one goroutine.
type World struct {
	options Options
	voters  []raft.NodeID
	now     time.Duration
	queue   queue
	trace   trace
	log     *actionlog.Log // nil where nobody wants one
	reached Reached
	states  States
	check   *invariant.Checker
	failure *Failure
	closed  bool
	told    bool // a done was called since Wait began

	nodes        []*node
	pids         int
	deaths       []cluster.Death
	network      network
	clients      clients
	injected     []injection // under way, oldest first
	rounds       []*round    // likewise
	ambientFault ambientFault

	members    membership
	operators  operators
	session    session
	led        led
	logTime    logTime
	staleReads staleReads
	eclipses   eclipses
	seeds      dice // of replicas

	applied map[uint64]raft.Entry // what nodes have applied, for what is to be in their databases; nil in memory

	hand *ManualCluster // drives the world, or did; nil when nobody ever has
}

var _ runner.World = (*World)(nil)

// New makes a world at time 0, its nodes started on empty disks.
func New(o Options) (*World, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	w := &World{options: o, trace: newTrace(), check: invariant.New(), seeds: newDice(o.Seed, "replicas")}
	if o.Store == StorePebble {
		w.applied = make(map[uint64]raft.Entry)
	}
	w.log = newLog(w)
	like := o
	like.Seed = cmp.Or(o.Like, o.Seed)
	if w.ambientFault, err = newTrouble(like); err != nil {
		return nil, err
	}
	w.members, w.operators, w.session = newMembership(like), newOperators(like), newSession(like)
	w.staleReads, w.eclipses = newStaleReads(like), newEclipses(like)
	w.network = newNetwork(o.Seed)
	w.network.kept = o.Script != nil || o.hand != nil
	w.clients = newClients(like)
	if o.Like != 0 {
		w.reseed()
	}
	if o.hand != nil {
		o.hand.take(w, o.settings)
	}
	for i := range o.Nodes {
		w.voters = append(w.voters, o.hand.name(i))
	}
	for _, id := range w.voters {
		w.addNode(id)
	}
	for _, n := range w.nodes {
		if w.failure == nil {
			_ = w.restart(n) // what it comes to is noted there
		}
	}
	if w.failure != nil {
		w.Close()
		return nil, w.failure
	}
	o.Script.begin(w)
	w.beginTrouble()
	w.beginMembership()
	w.beginOperators()
	w.beginStale()
	w.beginEclipses()
	return w, nil
}

// reseed has a world with the character of another draw for itself what happens.
func (w *World) reseed() {
	for purpose, d := range map[string]*dice{
		"trouble": &w.ambientFault.dice, "chunks": &w.ambientFault.chunks, "membership": &w.members.dice,
		"operators": &w.operators.dice, "moves": &w.members.moves, "campaigns": &w.ambientFault.campaigns,
		"session": &w.session.dice, "changes of a session": &w.session.changes, "stale reads": &w.staleReads.dice,
		"eclipses": &w.eclipses.dice, "clients": &w.clients.dice,
	} {
		*d = newDice(w.options.Seed, purpose)
	}
}

// Close ends the world: Wait returns false from now on.
func (w *World) Close() {
	if w.closed {
		return
	}
	w.closed = true
	w.clients.end()
	for _, n := range w.nodes {
		n.forgetLists()
		n.disk.close()
	}
}

// Now implements runner.World.
func (w *World) Now() time.Duration { return w.now }

// Err is the first broken invariant, or liveness that was owed and not given; a *Failure.
func (w *World) Err() error {
	if w.failure == nil {
		return nil
	}
	return w.failure
}

// TraceHash is equal for two worlds in which the same has happened.
func (w *World) TraceHash() uint64 { return w.trace.hash }

// Reached tells what has happened so far.
func (w *World) Reached() Reached { return w.reached }

// Wait implements runner.World. It returns false after a failure, too.
func (w *World) Wait(until time.Duration) bool {
	defer w.survive()
	w.told = false
	for !w.told {
		if w.failure != nil || w.closed {
			return false
		}
		if !w.step(until) {
			w.now = max(w.now, until)
			return true
		}
	}
	return w.failure == nil
}

// step does the next event unless it is later than until.
func (w *World) step(until time.Duration) bool {
	event, request, call := w.queue.at(), w.network.expiry.at(), w.clients.expiry.at()
	next := min(event, request, call, w.clients.served.at())
	if next > until {
		return false
	}
	w.reached.Events++
	switch w.now = next; next {
	case event:
		if e := w.queue.pop(); e.packet != nil {
			w.deliver(e.packet)
		} else {
			e.do()
		}
	case request:
		w.expireRequest(w.network.expiry.pop())
	case call:
		w.expireCall(w.clients.expiry.pop())
	default:
		w.giveUp(w.clients.served.pop())
	}
	return true
}

// injection is an action that was carried out and whose end is still to be told.
type injection struct {
	runner.Injected
	done func(runner.Injected)
}

// actionTime is how long an action seems to take.
const actionTime = time.Millisecond

// Inject implements runner.World. The action is carried out before Inject returns: no lane ever waits.
func (w *World) Inject(_ string, act runner.Action, done func(runner.Injected)) {
	i := injection{runner.Injected{Start: w.now}, done}
	i.Err = w.act(act)
	i.End = w.now + actionTime
	w.injected = append(w.injected, i)
	w.after(actionTime, w.tellInjected)
}

func (w *World) act(act runner.Action) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return act(context.Background(), w.Cluster(), view{w})
}

func (w *World) tellInjected() {
	i := w.injected[0]
	w.injected = w.injected[1:]
	w.told = true
	i.done(i.Injected)
}

// fail keeps the first failure.
func (w *World) fail(check, format string, args ...any) {
	if w.failure == nil {
		w.failure = &Failure{Check: check, Text: fmt.Sprintf(format, args...), At: w.now}
		w.tell(nil, actionlog.Action{Kind: actionlog.Violation, Text: check + ": " + w.failure.Text})
	}
}

// Failure is an invariant that does not hold, or liveness that was owed and not given.
type Failure struct {
	// "I1" to "I16", "L1" to "L4", "stale" for a stale read, "orders", "space", "disk", or "node" for one that died by
	// itself
	Check string        `json:"check"`
	Text  string        `json:"text"`
	At    time.Duration `json:"at"` // since the run began
}

func (f *Failure) Error() string { return fmt.Sprintf("%s: %s (at %v)", f.Check, f.Text, f.At) }
