package workload

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"coup/history"
	"coup/workload/sqlspec"
)

// FinalReadOptions configure the final reads, which observe the state of every object at the end of a run. Zero values
// select the defaults.
type FinalReadOptions struct {
	Seed         uint64
	Nodes        []string                 // nodes to send requests to; at least one
	Leader       string                   // the node that is likeliest to serve; may be empty
	Keys         []string                 // keys to read
	F            history.F                // operation that reads a key; default history.Read
	Values       map[string]history.Value // if F is Txn, the transaction for each key; default: read the key
	Everywhere   bool                     // read every key at every node, from the node's own replica
	Alone        bool                     // only one node serves at a time, so any node may respond
	Audit        bool                     // also audit every node; only the client of the workload sql can
	FirstProcess int                      // lowest process number to use; see Registers.UnusedProcess
	Concurrency  int                      // default 10
	Pause        time.Duration            // delay before a failed read is retried; default 100 ms
	Until        time.Duration            // run time at which to stop invoking reads; default Never
}

// FinalReads is a generator that reads each key until a read succeeds. With FinalReadOptions.Everywhere, a read must
// succeed at every node.
type FinalReads struct {
	options  FinalReadOptions
	slots    *slots
	queue    []finalRead // reads waiting to be sent, in order of time
	inFlight map[int]finalRead
	missing  map[place]bool
	places   []place // all required reads
	wanted   int     // the number of distinct keys among them
	server   string  // the node that served the latest read, or else Leader
}

// A place is a key and the node at which to read it. An empty node means any node.
type place struct{ key, node string }

type finalRead struct {
	place
	at       time.Duration // earliest time to send it
	failures int
}

// NewFinalReads returns a generator of final reads, which can start at any time.
func NewFinalReads(options FinalReadOptions) *FinalReads {
	options.Concurrency, options.F = cmp.Or(max(0, options.Concurrency), 10), cmp.Or(options.F, history.Read)
	options.Pause = cmp.Or(max(0, options.Pause), 100*time.Millisecond)
	options.Until = cmp.Or(max(0, options.Until), Never)
	random := rand.New(rand.NewPCG(options.Seed, stream("final")))
	g := &FinalReads{
		options:  options,
		slots:    newSlots(options.FirstProcess, options.Concurrency, options.Nodes, random),
		inFlight: make(map[int]finalRead),
		missing:  make(map[place]bool),
		wanted:   len(options.Keys),
		server:   options.Leader,
	}
	nodes := []string{""}
	if options.Everywhere && !options.Alone {
		nodes = options.Nodes
	}
	for _, key := range options.Keys {
		for _, node := range nodes {
			g.require(place{key, node})
		}
	}
	if options.Audit {
		g.wanted++
		for _, node := range options.Nodes {
			g.require(place{sqlspec.Audit, node})
		}
	}
	return g
}

func (g *FinalReads) require(p place) {
	if !g.missing[p] {
		g.missing[p] = true
		g.places = append(g.places, p)
		g.queue = append(g.queue, finalRead{place: p})
	}
}

// Missing returns the keys that still lack a successful read.
func (g *FinalReads) Missing() []string {
	var keys []string
	for _, p := range g.places {
		if g.missing[p] && (len(keys) == 0 || keys[len(keys)-1] != p.key) {
			keys = append(keys, p.key)
		}
	}
	return keys
}

// Next implements Generator. It returns Done once every key has been read or the deadline has passed.
func (g *FinalReads) Next(now time.Duration) Next {
	if len(g.missing) == 0 || now >= g.options.Until {
		return Next{Kind: Done}
	}
	if len(g.queue) == 0 {
		return Next{Kind: Wait, At: g.options.Until}
	}
	read := g.queue[0]
	if now < read.at {
		return Next{Kind: Wait, At: min(read.at, g.options.Until)}
	}
	process, node, free := g.slots.claim()
	if !free {
		return Next{Kind: Wait, At: g.options.Until}
	}
	g.queue = g.queue[1:]
	if read.node != "" {
		node = read.node
	} else if read.failures%2 == 1 && slices.Contains(g.slots.nodes, g.server) {
		node = g.server // random choices alone could keep missing the one member among removed nodes
	}
	g.inFlight[process] = read
	op := Op{Process: process, F: g.options.F, Key: read.key, Node: node, FollowerRead: read.node != "", Patient: true}
	if op.F == history.Txn {
		op.Key, op.Value = "", g.options.Values[read.key]
		if op.Value == nil {
			op.Value = history.ListOf(ReadOf(read.key))
		}
		if g.options.Audit && (read.key == sqlspec.Audit || read.key == sqlspec.Comparison) {
			op.Value, op.Class = history.ListOf(), read.key
		}
	}
	return Next{Kind: Invoke, Op: op}
}

// Ask implements Generator.
func (g *FinalReads) Ask(nodes []string) { g.slots.setNodes(nodes) }

// Completed implements Generator.
func (g *FinalReads) Completed(e history.Event) {
	read, asked := g.inFlight[e.Process]
	if !asked || !g.slots.release(e) {
		return
	}
	delete(g.inFlight, e.Process)
	if e.Type == history.OK || foundDamage(e) {
		delete(g.missing, read.place)
		g.server = cmp.Or(e.Node, g.server)
		return
	}
	g.slots.move(e.Process)
	g.queue = append(g.queue, finalRead{place: read.place, at: e.Time + g.options.Pause, failures: read.failures + 1})
}

var (
	_ Generator = (*Registers)(nil)
	_ Generator = (*FinalReads)(nil)
)

// Wanted implements Final.
func (g *FinalReads) Wanted() int { return g.wanted }
