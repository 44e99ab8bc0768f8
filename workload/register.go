package workload

import (
	"cmp"
	"slices"
	"time"

	"coup/history"
)

// Options shape a load. Zero values stand for the defaults.
type Options struct {
	Seed        uint64
	Nodes       []string      // to ask; at least one
	Rate        float64       // operations a second, of all clients together; default 100
	Concurrency int           // logical clients, each with at most one operation in flight; default 10
	Until       time.Duration // nothing is invoked from then on, since the run began; default Never
	Keys        int           // keys in use at a time; default 5
	KeyPrefix   string        // that all keys begin with; default "k"
	OpsPerKey   int           // after which a key is retired; default 200
	OpenPerKey  int           // writes and cas of unknown outcome that a key may gather; default 3
	LeaseReads  int           // of a hundred reads, so many are asked of the leader's lease; default none
	LocalReads  int           // of a hundred reads, so many more the node that is asked answers itself; default none
	Scans       bool          // transactions may read all keys that begin with a text
	MovesOn     bool          // a client whose node refuses it asks another: in many systems only a leader serves
	// Capabilities say which operations on registers the client has.
	Capabilities Capabilities
	// Varied makes the load exercise storage, with numbers of up to 31 bits, keys that are written once, and deletes if
	// the client has them. It also labels classes of work, and makes final reads ask every node.
	Varied bool
	// ValueSize returns the size in bytes at which the client stores a number; nil if all sizes are alike.
	ValueSize func(n int64) int
	// Readers is the number of read-only clients in addition to Concurrency. The load must then be told of events in the
	// cluster; see Listener.
	Readers int
}

func (o Options) withDefaults() Options {
	o.Rate, o.Until = cmp.Or(max(0, o.Rate), 100), cmp.Or(max(0, o.Until), Never)
	o.Concurrency = cmp.Or(max(0, o.Concurrency), 10)
	o.Keys, o.KeyPrefix = cmp.Or(max(0, o.Keys), 5), cmp.Or(o.KeyPrefix, "k")
	o.OpsPerKey, o.OpenPerKey = cmp.Or(max(0, o.OpsPerKey), 200), cmp.Or(max(0, o.OpenPerKey), 3)
	return o
}

// basic returns the options of a load of registers that is not varied.
func (o Options) basic() Options {
	o.Varied, o.Readers, o.ValueSize = false, 0, nil
	return o
}

// The mix of operations, in percent; what is neither is a cas.
const (
	readPercent  = 40
	writePercent = 30
)

// A cas mostly expects the value last known, on a key that nobody else is changing, so that most of
// them succeed; the rest are races and refusals, which are evidence too.
const (
	quietKeyPercent  = 80
	latestPercent    = 90
	rememberedPerKey = 4
)

// Registers reads, writes and compares-and-sets registers. A written value is never written again to
// the same key. A key is replaced after a bounded number of operations, or of unknown outcomes, so
// that checking it stays cheap: at no time are more than OpenPerKey of its writes and cas in flight
// or of unknown outcome.
type Registers struct {
	pace
	all    []*register // in the order of their creation
	active []*register
	byKey  map[string]*register
	free   []*register // of change
	quiet  []*register // likewise
	varied
	servers servers
}

// register is a key and what the generator knows of it.
type register struct {
	key     string
	first   int64         // the values written to it count from first+1
	value   int64         // the one last asked to be written
	known   []history.Int // lately seen to be held, oldest first
	ops     int
	pending int // writes and cas in flight
	open    int // writes and cas of unknown outcome

	cold      bool // it is not to be overwritten
	written   bool // a write was acknowledged, for the first time at writtenAt
	writtenAt time.Duration
	deleted   bool // a delete was invoked
}

// NewRegisters returns a generator that is ready from time 0 on.
func NewRegisters(options Options) *Registers {
	options = options.withDefaults()
	g := &Registers{pace: newPace(options, "register"), byKey: make(map[string]*register)}
	if g.draw = g.choose; options.Varied {
		g.vary()
	}
	for range options.Keys {
		g.active = append(g.active, g.create())
	}
	return g
}

func (g *Registers) create() *register {
	r := &register{key: g.key(len(g.all) + 1)}
	if g.options.Varied {
		r.first = g.firstValue()
		r.value = r.first
	}
	g.all = append(g.all, r)
	g.byKey[r.key] = r
	return r
}

// retire replaces a key by a new one.
func (g *Registers) retire(r *register) {
	if at := slices.Index(g.active, r); at >= 0 {
		g.active[at] = g.create()
	}
}

// Written are the keys that a write was asked of, in the order of their creation.
func (g *Registers) Written() []string {
	var keys []string
	for _, r := range g.all {
		if r.value > r.first {
			keys = append(keys, r.key)
		}
	}
	return keys
}

// choose chooses what is done to which key.
func (g *Registers) choose(int) Op {
	switch roll := g.random.IntN(100); {
	case roll < readPercent:
		return g.ask(g.active[g.random.IntN(len(g.active))], history.Read)
	case roll < readPercent+writePercent, g.options.Capabilities.NoCAS:
		return g.change(history.Write)
	default:
		return g.change(history.CAS)
	}
}

// change draws a key that may be changed now; when there is none, a read takes the place.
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
		return g.ask(g.active[g.random.IntN(len(g.active))], history.Read)
	}
	if f == history.CAS && len(quiet) > 0 && g.random.IntN(100) < quietKeyPercent {
		free = quiet
	}
	r := free[g.random.IntN(len(free))]
	if len(r.known) == 0 && (r.value == r.first || r.deleted) {
		f = history.Write
	}
	return g.ask(r, f)
}

// ask makes an operation on a key, and replaces the key when it was its last.
func (g *Registers) ask(r *register, f history.F) Op {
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

// read returns a read of a key, with the consistency that the options ask for.
func (g *Registers) read(key string) Op {
	op := Op{F: history.Read, Key: key}
	// Nothing is drawn where all reads are alike, so that such a load is what it always was.
	if lease, local := g.options.LeaseReads, g.options.LocalReads; lease+local > 0 {
		roll := g.random.IntN(100)
		op.Lease, op.Here = roll < lease, roll >= lease && roll < lease+local
	}
	return op
}

// expect draws what a cas expects. While nothing is known of a register, as when no write is
// answered, that is what was last asked to be written and may have been.
func (g *Registers) expect(r *register) history.Int {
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
	g.servers.closed = g.servers.closed || n.Kind == FaultInjected || n.Kind == Recovered
}

// Completed implements Generator.
func (g *Registers) Completed(e history.Event) {
	if g.byKey[e.Key] != nil && g.slots.release(e) {
		g.servers.completed(e)
		g.ended(e)
	}
}

// ended updates what is known of a key from the completion of an operation.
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

// learn notes that the register held a value.
func (r *register) learn(held history.Int) {
	if n := len(r.known); n > 0 && r.known[n-1] == held {
		return
	}
	if r.known = append(r.known, held); len(r.known) > rememberedPerKey {
		r.known = r.known[1:]
	}
}
