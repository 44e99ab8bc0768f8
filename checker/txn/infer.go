package txn

import (
	"cmp"
	"slices"
	"time"
)

// Some version orders follow only from what several transactions saw. If a transaction reads x from T2 after it has
// seen a transaction T1 that also wrote x, then T1 wrote x first (Biswas and Enea, On the Complexity of Checking
// Transactional Consistency, 2019). And if no update is lost, then of two transactions that wrote the same key, one
// must have seen the other.

// A pair is two transactions that wrote the same key, where from precedes to.
type pair struct{ from, to, key int32 }

// An inference derives version orders by following dependencies backward.
type inference struct {
	*components
	within scope
	first  []uint32 // index in from of each node's first predecessor
	from   []int32
	ended  []int32    // transactions by completion time, if real time applies
	done   indexRange // a part of ended that the current transaction has reached
	met    []uint32
	queue  []int32
	steps  int // budget per transaction

	followers []follower
	pairs     []pair
}

// mostSteps is the budget of an inference for the whole history, and fewSteps is the minimum for each transaction. The
// inference is complete for up to a thousand transactions.
const (
	mostSteps = 1 << 22
	fewSteps  = 8
)

// infer adds inferred orders to a graph until it reaches a fixed point, finds a cycle, or exhausts its budget.
func (g *graph) infer(at forbids) *components {
	g = g.with(slices.DeleteFunc(slices.Clone(g.followers), func(f follower) bool { return f.why&at.counts() == 0 }), nil)
	for left := mostSteps * 8; ; left -= len(g.edges) {
		c := g.connect(at)
		if c.cyclic || at.scope == realtime && c.tardy || left < 0 {
			return c
		}
		i := inference{components: c, within: at.scope, followers: slices.Clone(g.followers), pairs: slices.Clone(g.pairs)}
		i.run()
		next := g.with(i.followers, i.pairs)
		if len(next.followers) == len(g.followers) && len(next.pairs) == len(g.pairs) {
			return c
		}
		g = next
	}
}

// with returns a graph of the same transactions, with different derived orders.
func (g *graph) with(followers []follower, pairs []pair) *graph {
	slices.SortFunc(followers, follower.compare)
	followers = slices.CompactFunc(followers, follower.same)
	slices.SortFunc(pairs, func(a, b pair) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	pairs = slices.CompactFunc(pairs, func(a, b pair) bool { return a.from == b.from && a.to == b.to })
	next := &graph{h: g.h, lossy: g.lossy, loose: g.loose, followers: followers, pairs: pairs}
	next.build()
	return next
}

func (i *inference) run() {
	h := i.g.h
	i.reverse()
	if i.within == realtime {
		for id := range h.txns {
			if h.txns[id].outcome == acknowledged {
				i.ended = append(i.ended, int32(id))
			}
		}
		slices.SortFunc(i.ended, func(a, b int32) int { return cmp.Compare(h.txns[a].end, h.txns[b].end) })
	}
	i.met, i.steps = make([]uint32, len(i.part)), max(fewSteps, mostSteps/max(1, len(h.txns)))
	for id := range h.txns {
		if h.txns[id].outcome.committed() {
			i.deriveOrders(int32(id))
		}
	}
}

// reverse computes the predecessors of each node.
func (i *inference) reverse() {
	each := func(visit func(from, to int32)) {
		for v := range int32(len(i.part)) {
			for _, e := range i.g.out(v / i.halves) {
				if to := i.follow(v, e); to >= 0 {
					visit(v, to)
				}
			}
		}
	}
	i.first = make([]uint32, len(i.part)+2)
	each(func(_, to int32) { i.first[to+2]++ })
	for n := 2; n < len(i.first); n++ {
		i.first[n] += i.first[n-1]
	}
	i.from = make([]int32, i.first[len(i.first)-1])
	each(func(from, to int32) {
		i.from[i.first[to+1]] = from
		i.first[to+1]++
	})
}

// deriveOrders derives orders from the transactions that precede the transaction id.
func (i *inference) deriveOrders(id int32) {
	round := uint32(id) + 1
	reach := func(v int32) {
		if i.met[v] != round {
			i.met[v] = round
			i.queue = append(i.queue, v)
		}
	}
	i.queue = i.queue[:0]
	i.done = indexRange{}
	reach(i.start(id))
	for at := 0; at < len(i.queue) && at < i.steps; at++ {
		v := i.queue[at]
		node := v / i.halves
		i.before(v, reach)
		if v == i.commit(node) && node != id && !i.virtual(node) {
			i.saw(id, node)
		}
	}
	if i.halves == 1 || i.lossy {
		return
	}
	seen := len(i.queue)
	reach(i.commit(id))
	for at := seen; at < len(i.queue) && at < seen+i.steps; at++ {
		v := i.queue[at]
		node := v / i.halves
		i.before(v, reach)
		if v == i.start(node) && node != id && !i.virtual(node) && i.met[i.commit(node)] != round {
			i.meets(node, id)
		}
	}
}

// before calls visit for each direct predecessor of a node. It may omit those that have been visited for the
// current transaction.
func (i *inference) before(v int32, visit func(int32)) {
	for _, from := range i.from[i.first[v]:i.first[v+1]] {
		visit(from)
	}
	node := v / i.halves
	if v != i.start(node) {
		visit(i.start(node))
	}
	if i.ended == nil || v != i.start(node) || i.virtual(node) {
		return
	}
	h := i.g.h
	at, _ := slices.BinarySearchFunc(i.ended, h.txns[node].begin, func(a int32, begin time.Duration) int {
		return cmp.Compare(h.txns[a].end, begin)
	})
	// Neighbors share most of their predecessors in real time. Visiting those again would take quadratic time.
	for _, part := range i.done.extend(indexRange{max(0, at-i.steps), at}) {
		for _, id := range slices.Backward(i.ended[part.from:part.to]) {
			visit(i.commit(id))
		}
	}
}

// An indexRange excludes its end.
type indexRange struct{ from, to int }

// extend adds next to s, or replaces s if there is a gap between them. It returns the parts of next that s lacked, the
// higher one first.
func (s *indexRange) extend(next indexRange) [2]indexRange {
	old := *s
	if next.to < old.from || old.to < next.from {
		*s = next
		return [2]indexRange{next}
	}
	*s = indexRange{min(old.from, next.from), max(old.to, next.to)}
	return [2]indexRange{{old.to, s.to}, {s.from, old.from}}
}

// saw derives version orders from the fact that the transaction id saw other.
func (i *inference) saw(id, other int32) {
	h := i.g.h
	ops, written := h.of(id), h.of(other)
	for n, w := range written {
		k := &h.keys[w.key()]
		if w.kind() != writes || !k.checked() || replaces(written[n+1:], w.key()) {
			continue
		}
		wrote := false
		for _, op := range ops {
			switch {
			case op.key() != w.key():
			case op.kind() == writes:
				wrote = true
				i.order(w.arg, op.arg, id)
			case !wrote && op.arg > 0 && h.txns[id].outcome == acknowledged:
				i.order(w.arg, op.arg-1, id)
			}
		}
	}
}

// order records that later follows version in a register, as the transaction witness shows.
func (i *inference) order(version, later, witness int32) {
	if f := (follower{version, later, virtual, witness}); i.g.isInformative(f) {
		i.followers = append(i.followers, f)
	}
}

// meets handles a transaction other that started before id committed. If both wrote the same key, other must precede
// id.
func (i *inference) meets(other, id int32) {
	h := i.g.h
	for _, op := range h.of(id) {
		if op.kind() != reads && h.keys[op.key()].checked() && replaces(h.of(other), op.key()) {
			i.pairs = append(i.pairs, pair{other, id, op.key()})
			return
		}
	}
}

// unordered reports whether the version order of some register may be incomplete.
func (g *graph) unordered() bool {
	return slices.ContainsFunc(g.h.keys, func(k key) bool { return k.register && k.checked() }) &&
		slices.ContainsFunc(g.loose, func(all []int32) bool { return len(all) > 1 })
}

// inferred looks for cycles that only inferred orders reveal, at the levels that have no anomaly yet.
func (j *analysis) inferred(g *graph) {
	strongest := forbids{serial, realtime}
	if !j.broken(strongest) {
		if c := g.infer(strongest); !c.cyclic && !c.tardy {
			return
		}
	}
	for within := anybody; within <= realtime; within++ {
		for _, at := range []forbids{{snapshot, within}, {serial, within}} {
			if j.broken(at) {
				continue
			}
			c := g.infer(at)
			for _, late := range []bool{false, true} {
				if there := !late && c.cyclic || late && within == realtime && c.tardy; there && !j.broken(at) {
					j.seek(c, late, anyCycle[at.strength], at)
				}
			}
		}
	}
}

// broken reports whether an anomaly has been found that a level forbids.
func (j *analysis) broken(at forbids) bool {
	for _, a := range j.found {
		if !at.allows(a.at) {
			return true
		}
	}
	return false
}
