package txn

import (
	"cmp"
	"slices"
)

// At levels below snapshot isolation, a transaction need not see a consistent snapshot, but it must see certain other
// transactions. At read-atomic, these are the ones from which it read a write. At causal, they also include everything
// that those had seen, and the earlier transactions of its own process.
//
// Its reads must be no older than the writes of those transactions. That directly yields version orders, and the level
// holds exactly if they are acyclic (Biswas and Enea, On the Complexity of Checking Transactional Consistency, 2019).

// weak looks for violations of the levels that are weaker than snapshot isolation.
func (j *analysis) weak() {
	h := j.h
	if j.result.Lists && len(j.found) == 0 {
		return // the version order is fully known, and satisfies the strictest level
	}
	g := newGraph(h, true)
	for _, at := range []forbids{{atomic, anybody}, {causal, session}} {
		if j.broken(at) {
			continue
		}
		v := visibility{g: g, at: at}
		if v.checkReads(); v.missed != nil {
			j.contradict(g, v.missed, 1, at)
		} else if c := g.with(v.followers, nil).connect(at); c.cyclic {
			j.seek(c, false, anyCycle[at.strength], at)
		}
		if v.steps < 0 && !j.broken(at) {
			j.result.Undecided = append(j.result.Undecided, nameOf(at))
		}
	}
	// If no anomaly was found, the same inference has already been run for the strictest level.
	if at := (forbids{prefix, session}); len(j.found) > 0 && !j.broken(at) {
		if c := g.infer(at); c.cyclic {
			j.seek(c, false, anyCycle[at.strength], at)
		}
	}
}

func nameOf(at forbids) string {
	return levels[slices.IndexFunc(levels, func(l Level) bool { return l.at == at })].Name
}

// visibility computes which transactions each transaction must have seen.
type visibility struct {
	g         *graph
	at        forbids
	followers []follower // derived version orders of registers
	missed    []step     // a cycle in which a transaction saw another but missed one of its writes
	steps     int        // remaining budget
	first     []found    // by key
}

// found is a transaction's first access to a key. txn is the transaction plus one, and arg is the arg of the read, or
// -1 if the access was a write.
type found struct {
	txn, arg int32
	why      dependency // its dependency on the writers of later versions
}

// maxSeen limits the running time if there are nearly as many processes as transactions.
const maxSeen = 1 << 28

func (v *visibility) checkReads() {
	h := v.g.h
	v.steps, v.first = maxSeen+100*len(h.ops), make([]found, len(h.keys))
	if v.at.strength == causal {
		v.causes()
		return
	}
	for id := range h.txns {
		if h.txns[id].outcome == acknowledged && v.missed == nil {
			v.sources(int32(id))
		}
	}
}

// reads records a transaction's first access to each key.
func (v *visibility) reads(id int32) {
	for _, op := range v.g.h.of(id) {
		if f := &v.first[op.key()]; f.txn != id+1 {
			if *f = (found{id + 1, op.arg, rw}); op.missed() {
				f.why = phantom
			}
			if op.kind() != reads || !v.g.h.keys[op.key()].checked() {
				f.arg = -1
			}
		}
	}
}

// sources checks a transaction against those from which it read a write.
func (v *visibility) sources(id int32) {
	v.reads(id)
	last := int32(-1)
	v.each(id, func(source int32) {
		if source == last || v.missed != nil {
			return
		}
		last = source
		ops := v.g.h.of(source)
		for i, w := range ops {
			if w.kind() != reads && !replaces(ops[i+1:], w.key()) && v.misses(id, w) {
				v.missed = []step{{txn: source, why: wr}, {txn: id, why: v.first[w.key()].why}}
			}
		}
	})
}

// found calls visit for each read in which an acknowledged transaction observed a value.
func (h *History) found(id int32, visit func(op operation, k *key)) {
	if h.txns[id].outcome != acknowledged {
		return
	}
	for _, op := range h.of(id) {
		if k := &h.keys[op.key()]; op.kind() == reads && op.arg > 0 && k.checked() {
			visit(op, k)
		}
	}
}

// each calls visit for each transaction from which the transaction id read a write.
func (v *visibility) each(id int32, visit func(source int32)) {
	h := v.g.h
	h.found(id, func(op operation, k *key) {
		held := []int32{op.arg - 1}
		if k.list {
			held = k.order[:op.arg]
		}
		for _, element := range held {
			if by := h.elements.all[element].writer; by >= 0 && by != id {
				visit(by)
			}
		}
	})
}

// misses reports whether a transaction read a version older than a write that it must have seen. For a register this
// may not be decidable locally, so misses records the implied version order instead.
func (v *visibility) misses(id int32, seen operation) bool {
	f, e := v.first[seen.key()], &v.g.h.elements.all[seen.arg]
	switch {
	case f.txn != id+1 || f.arg < 0:
		return false
	case seen.kind() == appends:
		return e.place < 0 || e.place >= f.arg
	case f.arg > 0:
		if later := (follower{seen.arg, f.arg - 1, virtual, id}); v.g.isInformative(later) {
			v.followers = append(v.followers, later)
		}
	}
	return f.arg == 0
}

// A place is a transaction's position: the number of its process, from 0, and its number within that process, from 1.
type place struct{ process, at int32 }

// A lastWrite is a transaction's final write to a key.
type lastWrite struct {
	place
	txn int32
	op  operation
}

// lanes is the number of processes that are handled in one pass.
const lanes = 8

// A vectorClock is a vector clock: the number of transactions seen from each process of the current pass.
type vectorClock [lanes]int32

func (s *vectorClock) add(o *vectorClock) {
	for i := range s {
		s[i] = max(s[i], o[i])
	}
}

// causes computes the causal past of each transaction, and checks that none of its reads is older than that.
func (v *visibility) causes() {
	h := v.g.h
	order := v.order()
	places, before := make([]place, len(h.txns)), make([]int32, len(h.txns))
	numbers, latest := make(map[int]int32), []int32{}
	writes := make([][]lastWrite, len(h.keys))
	for id := range h.txns {
		t := &h.txns[id]
		if !t.outcome.committed() {
			continue
		}
		process, met := numbers[t.process]
		if !met {
			process = int32(len(latest))
			numbers[t.process], latest = process, append(latest, -1)
		}
		at := int32(1)
		if before[id] = latest[process]; before[id] >= 0 {
			at = places[before[id]].at + 1
		}
		latest[process], places[id] = int32(id), place{process, at}
		ops := h.of(int32(id))
		for i, op := range ops {
			if op.kind() != reads && h.keys[op.key()].checked() && !replaces(ops[i+1:], op.key()) {
				writes[op.key()] = append(writes[op.key()], lastWrite{places[id], int32(id), op})
			}
		}
	}
	for _, all := range writes {
		slices.SortFunc(all, func(a, b lastWrite) int {
			return cmp.Or(cmp.Compare(a.process, b.process), cmp.Compare(a.at, b.at))
		})
	}
	seen, held, different := make([]vectorClock, len(h.txns)), make([]vectorClock, len(h.elements.all)), 0
	for first := int32(0); int(first) < len(latest) && v.missed == nil && v.steps > 0; first += lanes {
		// Both still hold data from the previous pass, and some entries are read before they are set, such as that of a
		// transaction's own append.
		clear(seen)
		clear(held)
		for _, id := range order {
			v.steps -= len(h.of(id))
			s := &seen[id]
			if *s = (vectorClock{}); before[id] >= 0 {
				*s = seen[before[id]]
			}
			v.gather(id, s, seen, held)
			if p := places[id]; p.process >= first && p.process < first+lanes {
				s[p.process-first] = p.at
			}
			for _, op := range h.of(id) {
				if op.kind() != appends || h.elements.all[op.arg].place < 0 {
					continue
				}
				held[op.arg] = *s
				if at := h.elements.all[op.arg].place; at > 0 {
					held[op.arg].add(&held[h.keys[op.key()].order[at-1]])
				}
			}
		}
		for _, id := range order {
			if v.missed == nil && h.txns[id].outcome == acknowledged {
				v.compare(id, first, writes, seen, places)
			}
		}
		if len(v.followers) > 2*different { // most orders are derived several times
			slices.SortFunc(v.followers, follower.compare)
			v.followers = slices.CompactFunc(v.followers, follower.same)
			different = len(v.followers)
		}
	}
}

// order returns the committed transactions in topological order: each follows those that it saw and those whose
// versions precede its own.
func (v *visibility) order() (order []int32) {
	c := v.g.connect(forbids{committed, session})
	for id := range v.g.h.txns {
		if v.g.h.txns[id].outcome.committed() {
			order = append(order, int32(id))
		}
	}
	slices.SortFunc(order, func(a, b int32) int { return cmp.Compare(c.part[b], c.part[a]) })
	return order
}

// gather merges into s everything that a transaction saw through its reads.
func (v *visibility) gather(id int32, s *vectorClock, seen, held []vectorClock) {
	h := v.g.h
	h.found(id, func(op operation, k *key) {
		if k.register {
			if by := h.elements.all[op.arg-1].writer; by >= 0 {
				s.add(&seen[by])
			}
			return
		}
		at := op.arg - 1
		for at > 0 && h.elements.all[k.order[at]].writer == id {
			at--
		}
		s.add(&held[k.order[at]])
	})
}

// compare looks for writes in a transaction's causal past that are newer than what it read.
func (v *visibility) compare(id, from int32, writes [][]lastWrite, seen []vectorClock, places []place) {
	h := v.g.h
	v.reads(id)
	for _, op := range h.of(id) {
		f := v.first[op.key()]
		if op.kind() != reads || f.arg < 0 || f.arg != op.arg {
			continue
		}
		by := int32(-1) // writer of the register version that it read
		if op.arg > 0 && h.keys[op.key()].register {
			by = h.elements.all[op.arg-1].writer
		}
		all := writes[op.key()]
		at, _ := slices.BinarySearchFunc(all, from, func(w lastWrite, first int32) int {
			return cmp.Compare(w.process, first)
		})
		for ; at < len(all) && all[at].process < from+lanes && v.missed == nil; at++ {
			v.steps--
			w, lane := all[at], all[at].process-from
			last := at+1 == len(all) || all[at+1].process != w.process || all[at+1].at > seen[id][lane] ||
				all[at+1].txn == id
			switch {
			case !last || w.txn == id || w.at > seen[id][lane] || w.txn == by:
			case by >= 0 && seen[by][lane] >= w.at:
			case v.misses(id, w.op):
				v.missed = append(v.way(w.txn, id), step{txn: id, why: f.why})
			}
		}
	}
}

// way returns the shortest causal path from one transaction to another.
func (v *visibility) way(from, to int32) (steps []step) {
	h := v.g.h
	earlier, latest := make([]int32, len(h.txns)), make(map[int]int32) // predecessors within a process
	for id := range h.txns {
		earlier[id] = -1
		if h.txns[id].outcome.committed() {
			if before, any := latest[h.txns[id].process]; any {
				earlier[id] = before
			}
			latest[h.txns[id].process] = int32(id)
		}
	}
	next := map[int32]step{to: {txn: -1}} // for each transaction, the next one on the path and the dependency
	for queue := []int32{to}; len(queue) > 0; queue = queue[1:] {
		reach := func(id int32, why dependency) {
			if _, met := next[id]; !met && id >= 0 {
				next[id] = step{txn: queue[0], why: why}
				queue = append(queue, id)
			}
		}
		v.each(queue[0], func(source int32) { reach(source, wr) })
		reach(earlier[queue[0]], process)
	}
	for at := from; at != to; at = next[at].txn {
		steps = append(steps, step{txn: at, why: next[at].why})
	}
	return steps
}
