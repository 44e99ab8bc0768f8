package workload

import (
	"cmp"
	"slices"
	"time"

	"coup/history"
)

// Options configure a [Load]. Zero values select the defaults.
type Options struct {
	Seed        uint64
	Nodes       []string      // nodes to send requests to; at least one
	Rate        float64       // operations per second, over all clients; default 100
	FullRate    float64       // replaces a lower Rate in a focus, and as the base of a burst
	RateFactor  *float64      // if not nil, scales Rate; its owner may change it between two calls of the load
	Concurrency int           // logical clients, each with at most one operation in flight; default 10
	Until       time.Duration // run time at which to stop invoking operations; default Never
	Keys        int           // keys in use at a time; default 5
	KeyPrefix   string        // prefix of all keys; default "k"
	OpsPerKey   int           // operations after which a key is retired; default 200
	OpenPerKey  int           // maximum writes and cas of unknown outcome per key; default 3
	LeaseReads  int           // percentage of reads that are lease reads; default 0
	LocalReads  int           // percentage of reads that are follower reads; default 0
	Scans       bool          // transactions may scan all keys with a given prefix
	// SwitchOnFailure makes a client switch nodes after a failed request, since often only the leader serves.
	SwitchOnFailure bool
	// Capabilities describes which register operations the client supports.
	Capabilities Capabilities
	// Varied makes the load exercise storage, with numbers of up to 31 bits, keys that are written once, and deletes if
	// the client supports them. It also labels classes of work, and sends final reads to every node.
	Varied bool
	// ValueSize returns the size in bytes at which the client stores a number; nil if all sizes are alike.
	ValueSize func(n int64) int
	// SmallColdValues gives the keys that are written once bare numbers, with few exceptions. The store's data then grows
	// far more slowly than a log of all writes.
	SmallColdValues bool
	// Readers is the number of read-only clients in addition to Concurrency. If there are any, the caller must notify
	// the load of events in the cluster; see [Listener].
	Readers int
	// MaxWait is how long a healthy system may take to notify a watcher; default 5 s.
	MaxWait time.Duration
}

func (o Options) withDefaults() Options {
	o.Rate, o.Until = cmp.Or(max(0, o.Rate), 100), cmp.Or(max(0, o.Until), Never)
	o.Concurrency = cmp.Or(max(0, o.Concurrency), 10)
	o.Keys, o.KeyPrefix = cmp.Or(max(0, o.Keys), 5), cmp.Or(o.KeyPrefix, "k")
	o.OpsPerKey, o.OpenPerKey = cmp.Or(max(0, o.OpsPerKey), 200), cmp.Or(max(0, o.OpenPerKey), 3)
	return o
}

// basic returns o without the features of a varied load.
func (o Options) basic() Options {
	o.Varied, o.Readers, o.ValueSize = false, 0, nil
	return o
}

var (
	registerWorkload = Definition{
		Name: Default, Checker: "register", Traits: Traits{Readers: true, Registers: true, PlainRegisters: true},
		Summary: "read, write and compare-and-set keys: each must be a linearizable register",
		Load: func(o Options) Load {
			g := NewRegisters(o)
			return withReaders(g, &g.pace, target{read: g.read, write: func() Op { return g.writeCold(false) },
				freeze: g.freeze, ended: g.ended, spared: g.spared})
		},
	}
	// documentWorkload is a register workload in which the client stores each register in several keys.
	documentWorkload = Definition{
		Name: Documents, Checker: "register",
		Summary: "the same with transactions on several keys, lists and watches: their results must also be consistent",
		Load:    func(o Options) Load { return NewRegisters(o.basic()) },
	}
)

// The mix of operations, in percent. The remainder are cas operations.
const (
	readPercent  = 40
	writePercent = 30
)

// A cas usually expects the last known value of a key that has no other write in flight, so most succeed. The rest
// produce races and mismatches, which are also useful to the checker.
const (
	quietKeyPercent  = 80
	latestPercent    = 90
	rememberedPerKey = 4
)

// Registers is the Load that reads, writes and compares-and-sets registers. It never writes the same value to a key
// twice.
//
// To keep checking cheap, a key is replaced after Options.OpsPerKey operations or Options.OpenPerKey unknown outcomes.
// At no time are more than OpenPerKey writes and cas operations on a key in flight or of unknown outcome.
type Registers struct {
	pace
	all    []*keyState // in the order of their creation
	active []*keyState
	byKey  map[string]*keyState
	free   []*keyState // scratch space for change
	quiet  []*keyState // likewise
	varied
	servers  servers
	prepared map[history.Pair]*keyState // the key on which each refused cas is to be repeated
}

// A keyState is the generator's state for one key.
type keyState struct {
	key     string
	first   int64         // the values written to it count from first+1
	value   int64         // the value of the most recently invoked write
	known   []history.Int // recently observed values, oldest first
	ops     int
	pending int // writes and cas in flight
	open    int // writes and cas of unknown outcome

	spared    bool // see Registers.spared
	cold      bool // must not be overwritten
	written   bool // a write was acknowledged, for the first time at writtenAt
	writtenAt time.Duration
	deleted   bool // a delete was invoked
}

// NewRegisters returns a register load that starts at time 0.
func NewRegisters(options Options) *Registers {
	options = options.withDefaults()
	g := &Registers{pace: newPace(options, "register"), byKey: make(map[string]*keyState),
		prepared: make(map[history.Pair]*keyState)}
	if g.generate = g.choose; options.Varied {
		g.vary()
	}
	for range options.Keys {
		g.active = append(g.active, g.create())
	}
	return g
}

func (g *Registers) create() *keyState {
	r := &keyState{key: g.key(len(g.all) + 1), spared: len(g.all)%sparedOneIn == 0}
	if g.options.Varied {
		r.first = g.firstValue()
		r.value = r.first
	}
	g.all = append(g.all, r)
	g.byKey[r.key] = r
	return r
}

// retire replaces an active key with a new one.
func (g *Registers) retire(r *keyState) {
	if at := slices.Index(g.active, r); at >= 0 {
		g.active[at] = g.create()
	}
}

// Written returns the keys for which a write was invoked, in order of creation.
func (g *Registers) Written() []string {
	var keys []string
	for _, r := range g.all {
		if r.value > r.first {
			keys = append(keys, r.key)
		}
	}
	return keys
}

// burstWritePercent leaves room for a few swaps in a burst, whose absence would count as an outage.
const burstWritePercent = 97

// choose chooses the next operation and its key at random.
func (g *Registers) choose(int) Op {
	switch roll := g.random.IntN(100); {
	case g.burst && roll < burstWritePercent, g.focus != "":
		return g.change(history.Write)
	case roll < readPercent:
		return g.operation(g.active[g.random.IntN(len(g.active))], history.Read)
	case roll < readPercent+writePercent, g.options.Capabilities.NoCAS:
		return g.change(history.Write)
	default:
		return g.change(history.CAS)
	}
}

// change returns the operation f on a random key that can take another write. If there is no such key, it returns a
// read.
func (g *Registers) change(f history.F) Op {
	free, quiet := g.free[:0], g.quiet[:0]
	for _, r := range g.active {
		if r.open+r.pending < g.options.OpenPerKey {
			free = append(free, r)
			if r.pending == 0 && len(r.known) > 0 {
				quiet = append(quiet, r)
			}
		}
	}
	g.free, g.quiet = free, quiet
	if len(free) == 0 {
		return g.operation(g.active[g.random.IntN(len(g.active))], history.Read)
	}
	if f == history.CAS && len(quiet) > 0 && g.random.IntN(100) < quietKeyPercent {
		free = quiet
	}
	r := free[g.random.IntN(len(free))]
	if len(r.known) == 0 && (r.value == r.first || r.deleted) {
		f = history.Write
	}
	return g.operation(r, f)
}

// operation returns the operation f on a key, and retires the key if it has reached OpsPerKey.
func (g *Registers) operation(r *keyState, f history.F) Op {
	op := Op{F: f, Key: r.key}
	if f != history.Read {
		r.pending++
	}
	switch f {
	case history.Read:
		op = g.read(r.key)
	case history.Write:
		r.value++
		if op.Value = history.Int(r.value); g.isLarge(r.value) {
			op.Class = classLargeValue
		}
	case history.CAS:
		r.value++
		op.Value = history.Pair{int64(g.expect(r)), r.value}
	}
	if r.ops++; r.ops >= g.options.OpsPerKey {
		g.retire(r)
	}
	return op
}

// read returns a read of a key, in a read mode chosen according to the options.
func (g *Registers) read(key string) Op {
	op := Op{F: history.Read, Key: key}
	// Do not consume a random number if there is only one read mode, so that existing seeds generate the same load.
	if lease, local := g.options.LeaseReads, g.options.LocalReads; lease+local > 0 {
		roll := g.random.IntN(100)
		op.Lease, op.FollowerRead = roll < lease, roll >= lease && roll < lease+local
	}
	return op
}

// expect chooses the value that a cas expects. If no value has been observed, as when no write was acknowledged, it
// returns the value of the previous write, which may have taken effect.
func (g *Registers) expect(r *keyState) history.Int {
	if len(r.known) == 0 {
		return history.Int(r.value - 1)
	}
	if g.random.IntN(100) < latestPercent {
		return r.known[len(r.known)-1]
	}
	return r.known[g.random.IntN(len(r.known))]
}

// Next implements Generator.
func (g *Registers) Next(now time.Duration) Next {
	next := g.pace.Next(now)
	if next.Kind == Invoke && g.options.Varied {
		g.servers.invoked(next.Op)
	}
	return next
}

// Notify implements Listener.
func (g *Registers) Notify(now time.Duration, n Notice) {
	g.pace.Notify(now, n)
	switch n.Kind {
	case BurstBegan, BurstEnded:
		g.burst = n.Kind == BurstBegan
	case LullBegan, LullEnded:
		g.lull = n.Kind == LullBegan
	case LightBegan, LightEnded:
		g.light = n.Kind == LightBegan
		g.next = min(g.next, now) // a burst may be over before a gap between two batches is
	case Recovered:
		g.lull = false
		g.light = false
	}
	g.servers.closed = g.servers.closed || n.Kind == FaultInjected || n.Kind == Recovered
}

// Completed implements Generator.
func (g *Registers) Completed(e history.Event) {
	if g.byKey[e.Key] != nil && g.slots.release(e) {
		g.servers.completed(e)
		g.ended(e)
	}
}

// ended updates a key's state from the completion of an operation.
func (g *Registers) ended(e history.Event) {
	r := g.byKey[e.Key]
	if e.F != history.Read {
		r.pending--
		if e.Type == history.Info {
			if r.open++; r.open >= g.options.OpenPerKey {
				g.retire(r)
			}
		}
	}
	if e.Type != history.OK {
		return
	}
	if e.F != history.Read && g.options.Varied {
		g.acknowledged(r, e)
	}
	switch held := e.Value.(type) {
	case history.Int:
		r.learn(held)
	case history.Pair:
		r.learn(history.Int(held[1]))
	}
}

// learn records that the register held a value.
func (r *keyState) learn(held history.Int) {
	if n := len(r.known); n > 0 && r.known[n-1] == held {
		return
	}
	if r.known = append(r.known, held); len(r.known) > rememberedPerKey {
		r.known = r.known[1:]
	}
}

// Final implements Load.
func (g *Registers) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess = g.Written(), g.UnusedProcess()
	if !g.options.Varied {
		return g.basicFinalReads(o)
	}
	if o.Alone {
		return NewReplicaReads(o, nil)
	}
	return NewReplicaReads(o, g.servers.reliable(o.Nodes))
}

// basicFinalReads returns final reads that try every node, so that a replica that has lost a key is noticed. Options
// without SwitchOnFailure belong to raftnode, whose replicas are compared by their state hashes instead.
func (g *Registers) basicFinalReads(o FinalReadOptions) Final {
	if o.Everywhere || !g.options.SwitchOnFailure {
		return NewFinalReads(o)
	}
	return NewReplicaReads(o, nil)
}
