package txn

import (
	"math/bits"
	"slices"
	"time"
)

// A dependency is a reason why a transaction T1 must precede a transaction T2. Each kind is one bit.
type dependency uint32

const (
	ww dependency = 1 << iota // T2 wrote the version after T1's
	wr                        // T2 read a version that T1 wrote
	rw                        // T1 read a version, and T2 wrote a later one
	// unsure is a ww that holds only if both transactions committed. That is known only at levels that forbid reading
	// aborted writes.
	unsure
	// update means that T1 replaced the last version that was read, and T2 wrote later. It holds if no update is lost.
	update
	process // both belong to the same process
	virtual // edge from a virtual node to the writer of a version that was never read
	// inSession is an edge from a virtual node to the writer of a later version of a register, according to process
	// order.
	inSession
	inTime         // like inSession, according to real time
	wroteInSession // T2 wrote a later version of a register, according to process order
	wroteInTime    // the same, according to real time
	inferred       // the same, inferred from what several transactions saw
	phantom        // like rw, but T1 was a scan that did not find the key at all
)

// misses are the anti-dependencies: T1 did not see what T2 wrote.
const misses = rw | phantom

// onwards are the edges that leave virtual nodes.
const onwards = virtual | inSession | inTime

// An edge packs a target node and a dependency into 32 bits.
type edge uint32

const edgeBits = 4 // bits used for the dependency

func edgeTo(node int32, why dependency) edge {
	return edge(uint32(node)<<edgeBits | uint32(bits.TrailingZeros32(uint32(why))))
}

func (e edge) to() int32              { return int32(e >> edgeBits) }
func (e edge) dependency() dependency { return 1 << (e & (1<<edgeBits - 1)) }

// A graph stores the dependencies of all transactions in one array.
//
// A transaction that read the latest known version of a list precedes all writers of later versions. There may be many
// of both, so these edges go through virtual nodes, which form a chain over the writers of the key.
type graph struct {
	h     *History
	lossy bool     // updates may be lost, so several transactions may replace the same version of a register
	first []uint32 // index in edges of each node's first edge
	edges []edge
	loose [][]int32 // by key: writers of versions known only to be later than all ordered ones
	chain []int32   // by key: its first virtual node
	nodes int

	followers []follower // known orders of register versions, sorted by version
	pairs     []pair
	behind    []int32 // by version: the virtual node that leads to its followers; nil if there are none

	met   []uint32 // by node and state: the latest search round that visited it
	round uint32
}

// clean are the dependencies that hold if aborted writes are never read, and whole those that hold if, in addition, no
// update is lost.
const (
	clean = ww | unsure | wr
	whole = clean | update | misses
	// overwrites are the dependencies that order two versions without implying that the later writer saw the earlier
	// one.
	overwrites = ww | unsure | inferred | wroteInSession | wroteInTime
)

func (g *graph) out(node int32) []edge { return g.edges[g.first[node]:g.first[node+1]] }

func newGraph(h *History, lossy bool) *graph {
	g := &graph{h: h, lossy: lossy, loose: make([][]int32, len(h.keys))}
	g.findLoose()
	g.findFollowers()
	g.build()
	return g
}

// build creates the nodes and edges from all known dependencies.
func (g *graph) build() {
	h := g.h
	g.chain, g.nodes = make([]int32, len(h.keys)), len(h.txns)
	for k, loose := range g.loose {
		if len(loose) > 1 {
			g.chain[k] = int32(g.nodes)
			g.nodes += len(loose)
		}
	}
	if len(g.followers) > 0 {
		g.behind = make([]int32, len(h.elements.all))
	}
	for _, f := range g.followers {
		if g.replacer(f.version) < 0 && g.behind[f.version] == 0 {
			g.behind[f.version] = int32(g.nodes)
			g.nodes++
		}
	}
	g.first = make([]uint32, g.nodes+2)
	g.find(func(from, _ int32, _ dependency) { g.first[from+2]++ })
	for i := 2; i < len(g.first); i++ {
		g.first[i] += g.first[i-1]
	}
	g.edges = make([]edge, g.first[len(g.first)-1])
	g.find(func(from, to int32, why dependency) {
		g.edges[g.first[from+1]] = edgeTo(to, why)
		g.first[from+1]++
	})
	g.first = g.first[:g.nodes+1]
}

// informs reports whether there is a direct information flow from one transaction to another.
func (g *graph) informs(from, to int32) bool {
	return slices.ContainsFunc(g.out(from), func(e edge) bool { return e.to() == to && e.dependency()&clean != 0 })
}

// checked reports whether a key's versions can be ordered, so that it can contribute dependencies.
func (k *key) checked() bool { return k.twice == 0 && !k.odd && k.list != k.register }

// findLoose finds the writers of versions whose position is unknown. For a register, these are the blind writes, whose
// transactions had not read the key.
func (g *graph) findLoose() {
	h := g.h
	for id := range h.txns {
		if !h.txns[id].outcome.committed() {
			continue
		}
		ops := h.of(int32(id))
		for i, op := range ops {
			k := &h.keys[op.key()]
			if op.kind() == reads || !k.checked() {
				continue
			}
			if op.kind() == appends && h.elements.all[op.arg].place >= 0 {
				continue
			}
			if op.kind() == writes && !g.lossy {
				if before := h.readBefore(int32(id), ops[:i], op.key()); before > 0 {
					if e := &h.elements.all[before-1]; e.place < 0 {
						e.place = int32(id)
					}
					continue
				}
			}
			loose := &g.loose[op.key()]
			if len(*loose) == 0 || (*loose)[len(*loose)-1] != int32(id) {
				*loose = append(*loose, int32(id))
			}
		}
	}
}

// readBefore returns the value that a transaction last read from or wrote to a register, encoded like the arg of a
// read, or 0 if there is none.
func (h *History) readBefore(id int32, ops []operation, key int32) int32 {
	if h.txns[id].outcome != acknowledged {
		return 0
	}
	for _, op := range slices.Backward(ops) {
		if op.key() == key {
			if op.kind() == writes {
				return op.arg + 1
			}
			return op.arg
		}
	}
	return 0
}

// find calls visit for every dependency.
func (g *graph) find(visit func(from, to int32, why dependency)) {
	h := g.h
	add := func(from, to int32, why dependency) {
		if why == ww && (h.txns[from].outcome == seen || h.txns[to].outcome == seen) {
			why = unsure
		}
		if from != to {
			visit(from, to, why)
		}
	}
	first := make([]bool, len(h.keys)) // by key: a transaction that replaced the last version was found
	latest := make(map[int]int32)
	for i := range h.txns {
		t, id := &h.txns[i], int32(i)
		if !t.outcome.committed() {
			continue
		}
		if before, any := latest[t.process]; any {
			visit(before, id, process)
		}
		latest[t.process] = id
		ops := h.of(id)
		for i, op := range ops {
			k := &h.keys[op.key()]
			if !k.checked() || op.kind() == reads && t.outcome != acknowledged {
				continue
			}
			miss := rw
			if op.missed() {
				miss = phantom
			}
			newest := k.list && int(op.arg) == len(k.order) || k.register && op.arg == 0
			if newest && op.kind() == reads && !op.missed() && !first[op.key()] && replaces(ops[i+1:], op.key()) {
				first[op.key()] = true
				for _, other := range g.loose[op.key()] {
					add(id, other, update)
				}
			}
			switch {
			case k.register && op.kind() == reads:
				if op.arg == 0 {
					g.toLoose(id, op.key(), miss, visit)
					continue
				}
				e := &h.elements.all[op.arg-1]
				if e.writer >= 0 && h.txns[e.writer].outcome.committed() {
					add(e.writer, id, wr)
				}
				if by := g.replacer(op.arg - 1); by >= 0 {
					add(id, by, rw)
				} else if g.behind != nil && g.behind[op.arg-1] > 0 && (g.lossy || !replaces(ops, op.key())) {
					visit(id, g.behind[op.arg-1], rw)
				}
			case k.register:
			case op.kind() == reads:
				before := op.arg
				for g.lossy && before > 0 && h.elements.all[k.order[before-1]].writer == id {
					before-- // skip its own elements, to find the last version that it saw
				}
				if by := h.writerBefore(k, before, outcome.committed); by >= 0 {
					add(by, id, wr)
				}
				if by, at := h.writerFrom(k, op.arg); by >= 0 {
					add(id, by, miss)
				} else if at == len(k.order) {
					g.toLoose(id, op.key(), miss, visit)
				}
			default:
				place := h.elements.all[op.arg].place
				if place < 0 {
					place = int32(len(k.order))
				}
				by := h.writerBefore(k, place, outcome.committed)
				if by >= 0 {
					add(by, id, ww)
				}
				// A writer that may have aborted must not hide the dependency on an earlier one.
				if by >= 0 && h.txns[by].outcome == seen {
					if sure := h.writerBefore(k, place, outcome.acknowledged); sure >= 0 {
						add(sure, id, ww)
					}
				}
			}
		}
	}
	for _, p := range g.pairs {
		visit(p.from, p.to, inferred)
	}
	for _, f := range g.followers {
		by := h.elements.all[f.later].writer
		if behind := g.behind[f.version]; behind > 0 {
			visit(behind, by, f.why)
		}
		if before := g.wroteLast(f.version); before >= 0 && before != by {
			why := map[dependency]dependency{inSession: wroteInSession, inTime: wroteInTime, virtual: inferred}[f.why]
			visit(before, by, why)
		}
	}
	for k, loose := range g.loose {
		if len(loose) < 2 {
			continue
		}
		for i, id := range loose {
			at := g.chain[k] + int32(i)
			visit(at, id, virtual)
			if i+1 < len(loose) {
				visit(at, at+1, virtual)
			}
		}
	}
}

// replaces reports whether one of the operations writes a key.
func replaces(ops []operation, key int32) bool {
	return slices.ContainsFunc(ops, func(op operation) bool { return op.kind() != reads && op.key() == key })
}

// toLoose adds edges from a transaction to the writers of a key's loose versions. If the transaction is one of those
// writers, its update edges apply instead, unless updates may be lost.
func (g *graph) toLoose(id, key int32, why dependency, visit func(from, to int32, why dependency)) {
	loose := g.loose[key]
	switch {
	case len(loose) == 0:
	case len(loose) == 1:
		if loose[0] != id {
			visit(id, loose[0], why)
		}
	default:
		if _, among := slices.BinarySearch(loose, id); !among || g.lossy {
			visit(id, g.chain[key], why)
		} else if why == phantom { // a phantom gets no update edges
			for _, other := range loose {
				if other != id {
					visit(id, other, why)
				}
			}
		}
	}
}

// writerBefore returns the last writer among the first n versions of a list whose outcome satisfies such, or -1.
func (h *History) writerBefore(k *key, n int32, such func(outcome) bool) int32 {
	for n--; n >= 0; n-- {
		if by := h.elements.all[k.order[n]].writer; by >= 0 && such(h.txns[by].outcome) {
			return by
		}
	}
	return -1
}

// writerFrom returns the first committed writer of a list at or after position n, and that position.
func (h *History) writerFrom(k *key, n int32) (by int32, at int) {
	for at := int(n); at < len(k.order); at++ {
		if by := h.elements.all[k.order[at]].writer; by >= 0 && h.txns[by].outcome.committed() {
			return by, at
		}
	}
	return -1, len(k.order)
}

// end returns a node's completion time. A virtual node never completes.
func (g *graph) end(node int32) time.Duration {
	if int(node) >= len(g.h.txns) {
		return never
	}
	return g.h.end(node)
}

// begin returns a node's start time. A virtual node starts before all others.
func (g *graph) begin(node int32) time.Duration {
	if int(node) >= len(g.h.txns) {
		return -1
	}
	return g.h.txns[node].begin
}

const never = time.Duration(1<<63 - 1)
