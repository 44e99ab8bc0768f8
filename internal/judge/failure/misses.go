package failure

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"coup/history"
)

// A checker stops at the first contradiction on a key, and does not ask whether a missed write comes back. This file
// follows every missed write of such a key to the end of the history.

// A miss is a write that later responses did not reflect.
type miss struct {
	write *history.Op
	// known is when the write was acknowledged or first seen, and good when it was last seen.
	known, good time.Duration
	by          []*history.Op // the operations that missed it after that, in order
	cameBack    bool
	superseded  bool // the store built newer data on a state without it
}

// at returns the time of the first response that missed the write. It need not belong to the first request.
func (m *miss) at() time.Duration {
	at := m.by[0].Return
	for i := 1; i < len(m.by) && m.by[i].Invoke < at; i++ {
		at = min(at, m.by[i].Return)
	}
	return at
}

// misses holds the missed writes of a run.
type misses struct {
	byKey map[string][]*miss // has no entry for a key whose data type is not understood
	sets  map[string]bool    // the keys whose elements have no order
	// fresh holds, for each node that served a read, when the newest write that it returned had begun.
	fresh map[string]time.Duration
	reads map[string][]sighting // by node, its reads of registers in the order of their responses
}

// A sighting is a read, and the time at which the write that it returned had begun.
type sighting struct {
	*history.Op
	written time.Duration
}

func findMisses(ops []history.Op) misses {
	m := misses{map[string][]*miss{}, map[string]bool{}, map[string]time.Duration{}, map[string][]sighting{}}
	byKey := map[string][]*history.Op{}
	for i := range ops {
		op := &ops[i]
		switch op.F {
		case history.ReadAt, history.WatchStream, history.Compact: // they say nothing about the current value
			continue
		case history.ReadAtAndWrite:
			write, _ := op.OnRegister()
			op = &write
		}
		if !op.ByLease && (op.Outcome != history.Fail || op.Held != nil) { // a lease may excuse a read
			byKey[op.Key] = append(byKey[op.Key], op)
		}
	}
	for key, ops := range byKey {
		slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
		register, collection := true, true
		for _, op := range ops {
			_, list := op.Out.(history.List)
			register = register && (op.F.OfRegister() || op.F == history.Watch)
			collection = collection && (op.F == history.Add || op.F == history.Append ||
				op.F == history.Read && (list || op.Out == nil))
			m.sets[key] = m.sets[key] || op.F == history.Add
		}
		if register {
			m.byKey[key] = m.ofRegister(ops)
		} else if collection {
			m.byKey[key] = m.ofCollection(ops)
		}
	}
	for _, reads := range m.reads {
		slices.SortFunc(reads, func(a, b sighting) int {
			return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.Process, b.Process))
		})
	}
	return m
}

// after returns the operations that began after a time. ops is sorted by invocation.
func after(ops []*history.Op, t time.Duration) []*history.Op {
	return ops[sort.Search(len(ops), func(i int) bool { return ops[i].Invoke > t }):]
}

// ofCollection returns the missed elements of a set or log.
func (m misses) ofCollection(ops []*history.Op) (found []*miss) {
	var reads []*history.Op
	var elements []*miss
	byValue := map[history.Value]*miss{}
	for _, op := range ops {
		if op.F == history.Read && op.Outcome == history.OK {
			reads = append(reads, op)
		} else if op.F != history.Read && byValue[op.In] == nil {
			byValue[op.In] = &miss{write: op, known: op.Return}
			elements = append(elements, byValue[op.In])
		}
	}
	var newest time.Duration // when the newest element of the latest read began to be written
	for i, read := range reads {
		list, _ := read.Out.(history.List)
		newest = 0
		for _, value := range list.Elements() {
			e := byValue[value]
			if e == nil {
				continue
			}
			if i > 0 && reads[i-1].Invoke > max(e.known, e.good) {
				found = append(found, &miss{write: e.write, known: e.known, by: reads[i-1 : i], cameBack: true})
			}
			e.known, e.good, newest = min(e.known, read.Return), read.Invoke, max(newest, e.write.Invoke)
		}
		m.fresh[read.Node] = max(m.fresh[read.Node], newest)
	}
	for _, e := range elements {
		e.good, e.superseded = max(e.good, e.known), newest > e.known
		if e.by = after(reads, e.good); len(e.by) > 0 {
			found = append(found, e)
		}
	}
	return found
}

// mostSkipped is how many of the writes that one read of a register missed are examined.
const mostSkipped = 100

// ofRegister returns a miss for each value that was found after it had been replaced.
func (m misses) ofRegister(ops []*history.Op) (all []*miss) {
	var writes []*history.Op // the acknowledged ones
	// By value: when its last write began, by when all of them had taken effect, and when it was last found.
	type times = map[history.Value]time.Duration
	begun, done, seen := times{}, times{history.Absent{}: -1}, times{}
	repeated := map[history.Value]bool{}
	for _, op := range ops {
		if _, value := op.RegisterValues(); value != nil {
			_, repeated[value] = done[value]
			if begun[value], done[value] = op.Invoke, max(done[value], op.Return); op.Outcome == history.OK {
				writes = append(writes, op)
			}
		}
	}
	for _, op := range ops {
		if value, _ := op.RegisterValues(); value != nil && !repeated[value] {
			if seen[value] = op.Invoke; op.F == history.Read {
				m.fresh[op.Node] = max(m.fresh[op.Node], begun[value])
				m.reads[op.Node] = append(m.reads[op.Node], sighting{op, begun[value]})
			}
			if done[value] == history.Never {
				done[value] = op.Return
			}
		}
	}
	gone := map[history.Value]*miss{} // by the value that was found instead
	for _, op := range ops {
		value, _ := op.RegisterValues()
		since, written := done[value]
		if !written {
			continue
		}
		one, newer := miss{known: history.Never}, after(writes, since)
		for _, w := range newer[:min(len(newer), mostSkipped)] {
			if _, skipped := w.RegisterValues(); w.Return < op.Invoke {
				one.write, one.known, one.good = w, min(one.known, w.Return), max(one.good, w.Return, seen[skipped])
			}
		}
		switch one.cameBack = one.good > op.Invoke; {
		case one.write == nil:
			continue
		case one.cameBack:
			one.by, all = []*history.Op{op}, append(all, &one)
			continue
		case gone[value] == nil:
			gone[value], all = &one, append(all, &one)
		}
		gone[value].by = append(gone[value].by, op)
		gone[value].superseded = gone[value].superseded || op.F == history.CAS && op.Outcome == history.OK
	}
	return all
}
