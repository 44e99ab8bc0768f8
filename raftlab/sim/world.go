package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/internal/run/runner"
	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
	"coup/raftnode/store"
	"coup/systems/raftnode"
)

// Options configures a World. Every field except Seed and Nodes has a default, selected by its zero value.
type Options struct {
	Seed uint64
	// Like, if not 0, is another seed from which to take the background fault rates and the node and client settings.
	// The events themselves still derive from Seed.
	Like  uint64
	Nodes int // number of initial voters, n1 to nN; from 1 to 25

	ElectionTicks  int           // default 10, as in raftnode
	HeartbeatTicks int           // default 2
	Tick           time.Duration // default 50 ms
	OpTimeout      time.Duration // timeout of a client operation; default 1.5 s

	// Trouble names the background faults that occur in addition to the faults passed to Inject; see Troubles. The rate
	// of each is chosen at random from the seed, and may be zero.
	Trouble []string
	// Store is StoreMemory, the default, or StorePebble. With StorePebble, about half of the nodes mirror their
	// simulated disk to a Pebble store, which must have the same contents after every crash.
	Store string
	// Unchecked disables the invariant checker, so that a run fails on what clients observe and on the liveness checks
	// of Settle. It does not affect the events of the run.
	Unchecked bool
	// Actions, if not nil, receives every entry of the action log. It does not affect the run.
	Actions func(actionlog.Action)

	// Workload is the name of the workload. Empty means workload.Default.
	Workload string

	// Script, if not nil, records the inputs to the nodes as a scenario. It does not affect the run.
	Script *Script

	// plant wraps the store and the bus of each process. Tests use it to inject bugs that the checks must detect.
	plant func(*node, store.Store, bus.Bus) (store.Store, bus.Bus)
	// hand, if not nil, controls the world manually, and settings holds its options.
	hand     *ManualCluster
	settings *ManualOptions
}

// Values of Options.Store.
const (
	StoreMemory = "memory"
	StorePebble = "pebble"
)

// Bounds and defaults.
const (
	maxNodes         = 25
	stride           = 32 // row length of the link table; leaves room for nodes that join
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
		return o, fmt.Errorf("sim: %d nodes: must be from 1 to %d", o.Nodes, maxNodes)
	case o.Store != "" && o.Store != StoreMemory && o.Store != StorePebble:
		return o, fmt.Errorf("sim: unknown store %q; use %s or %s", o.Store, StoreMemory, StorePebble)
	case o.Tick < 0 || o.OpTimeout < 0:
		return o, errors.New("sim: a duration is negative")
	}
	return o, nil
}

// A World is one simulated cluster running in virtual time. It implements runner.World. It is not safe for concurrent
// use.
type World struct {
	options Options
	voters  []raft.NodeID
	now     time.Duration
	queue   queue
	trace   trace
	log     *actionlog.Log // nil if there is no action log
	reached Reached
	states  States
	check   *invariant.Checker
	failure *Failure
	closed  bool
	told    bool // a completion callback has run since Wait began

	settledMembers raft.Configuration // of the last leader that Settle waited for

	nodes        []*node
	pids         int
	deaths       []cluster.Death
	network      network
	clients      clients
	injected     []injection // completions not yet reported, oldest first
	rounds       []*round    // status queries in progress, oldest first
	ambientFault ambientFault

	members    membership
	operators  operators
	session    session
	led        led
	logTime    logTime
	staleReads staleReads
	eclipses   eclipses
	seeds      dice // seeds for the replicas

	applied map[uint64]raft.Entry // applied entries, for checking the databases; nil without Pebble

	hand *ManualCluster // nil unless the world is or was under manual control
}

var _ runner.World = (*World)(nil)

// New returns a world at time 0 whose nodes have started on empty disks.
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
		o.hand.takeControl(w, o.settings)
	}
	for i := range o.Nodes {
		w.voters = append(w.voters, o.hand.name(i))
	}
	for _, id := range w.voters {
		w.addNode(id)
	}
	for _, n := range w.nodes {
		if w.failure == nil {
			_ = w.restart(n) // restart records any failure itself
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

// reseed switches the random sources to Options.Seed after the settings have been chosen from Options.Like.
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

// Close ends the simulation. Afterward, Wait returns false.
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

// Err returns the first safety or liveness violation as a *Failure, or nil.
func (w *World) Err() error {
	if w.failure == nil {
		return nil
	}
	return w.failure
}

// TraceHash returns a hash of the events so far. Two worlds with the same events have the same hash.
func (w *World) TraceHash() uint64 { return w.trace.hash }

// Reached returns the event counts so far.
func (w *World) Reached() Reached { return w.reached }

// Wait implements runner.World. It also returns false after a failure.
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

// step runs the next event, unless it is later than until, and reports whether it ran one.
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

// An injection is a fault action that has been carried out but whose completion has not been reported yet.
type injection struct {
	runner.Injected
	done func(runner.Injected)
}

// actionTime is the reported duration of a fault action.
const actionTime = time.Millisecond

// Inject implements runner.World. The action is carried out before Inject returns, so actions never queue in a lane.
func (w *World) Inject(_ string, act runner.Action, done func(runner.Injected)) {
	i := injection{runner.Injected{Start: w.now}, done}
	i.Err = w.act(act)
	i.End = w.now + actionTime
	w.injected = append(w.injected, i)
	w.after(actionTime, w.reportInjected)
}

func (w *World) act(act runner.Action) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return act(context.Background(), w.Cluster(), view{w})
}

func (w *World) reportInjected() {
	i := w.injected[0]
	w.injected = w.injected[1:]
	w.told = true
	i.done(i.Injected)
}

// fail records a failure, unless there already is one.
func (w *World) fail(check, format string, args ...any) {
	if w.failure == nil {
		w.failure = &Failure{Check: check, Text: fmt.Sprintf(format, args...), At: w.now}
		w.logAction(nil, actionlog.Action{Kind: actionlog.Violation, Text: check + ": " + w.failure.Text})
	}
}

// A Failure is a violation of a safety invariant or a liveness requirement.
type Failure struct {
	// Check names the failed check: "I1" to "I16", "L1" to "L4", "stale" for a wrong stale read, "orders" for a
	// mishandled admin command, "space" for data that should have been discarded, "disk" for undetected corruption, or
	// "node" for a node that failed on its own.
	Check string        `json:"check"`
	Text  string        `json:"text"`
	At    time.Duration `json:"at"` // virtual time since the start of the run
}

func (f *Failure) Error() string { return fmt.Sprintf("%s: %s (at %v)", f.Check, f.Text, f.At) }
