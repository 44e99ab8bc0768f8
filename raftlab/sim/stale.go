package sim

import (
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// staleReads tracks the value of each key at every applied index, and runs a client that sends stale reads to random
// nodes. Each response must match the key's value at the index that the response reports.
type staleReads struct {
	dice    dice
	every   time.Duration // mean interval between reads; 0 disables them
	last    uint64        // highest index applied by any node
	since   uint64        // only writes from this index on are known; 0 if all are
	unknown bool          // values are no longer tracked
	keys    []string      // in order of first write
	values  map[string][]version
}

// A version is a key's value from a log index onward.
type version struct {
	index uint64
	value string
	found bool
}

func newStaleReads(o Options) staleReads {
	p := staleReads{dice: newDice(o.Seed, "stale reads"), values: map[string][]version{}}
	if every := pick(&p.dice, 20*time.Millisecond, 100*time.Millisecond, 500*time.Millisecond); slices.Contains(o.Trouble,
		"operator") {
		p.every = every
	}
	return p
}

func (w *World) beginStale() {
	if p := &w.staleReads; p.every > 0 {
		w.after(p.dice.between(0, 2*p.every), w.sendStaleRead)
	}
}

// writes returns the key and version written by an entry. The key is empty if the entry writes no key or has been seen
// before.
func (p *staleReads) writes(e *raft.Entry, r *fsm.Result) (key string, v version) {
	if e.Index <= p.last || e.Type != raft.EntryCommand || r.Code != fsm.OK || r.Repeated {
		return "", version{}
	}
	c, err := fsm.Decode(e.Data)
	if err != nil || c.Op == fsm.Enlist || c.Op == fsm.Delist {
		return "", version{} // lists are not tracked
	}
	return c.Key, version{e.Index, c.Value, c.Op != fsm.Delete}
}

// note records the effect of an entry on the first node observed to apply it. I5 checks that the other nodes agree.
func (p *staleReads) note(index uint64, key string, v version) {
	if index <= p.last {
		return
	}
	p.last = index
	if key == "" {
		return
	}
	versions, known := p.values[key]
	if !known {
		p.keys = append(p.keys, key)
	}
	p.values[key] = append(versions, v)
}

// skip records that a node reached an index by restoring a snapshot. The node that took the snapshot may have crashed
// before it was observed applying those entries, in which case the tracked values are discarded.
func (p *staleReads) skip(to uint64) {
	if to <= p.last {
		return
	}
	p.last, p.since, p.keys = to, to+1, p.keys[:0]
	clear(p.values)
}

// as returns a key's version at a log index.
func (p *staleReads) as(key string, index uint64) (v version) {
	versions := p.values[key]
	for _, version := range slices.Backward(versions) {
		if version.index <= index {
			return version
		}
	}
	return version{}
}

// next returns the index of the first known change to a key after the given index, or 0.
func (p *staleReads) next(key string, after uint64) uint64 {
	for _, v := range p.values[key] {
		if v.index > after && after >= p.since {
			return v.index
		}
	}
	return 0
}

// sendStaleRead sends a stale read to a random node, which need not be a member.
func (w *World) sendStaleRead() {
	p := &w.staleReads
	if p.every == 0 {
		return
	}
	w.after(p.dice.between(0, 2*p.every), w.sendStaleRead)
	n := w.nodes[p.dice.below(len(w.nodes))]
	w.runInTurn(n, func() { w.readStale(n) })
}

// readStale performs a stale read on a node and checks it. The index must be committed and must never decrease, and the
// value must be correct for that index.
func (w *World) readStale(n *node) {
	p := &w.staleReads
	if len(p.keys) == 0 {
		return
	}
	key := p.keys[p.dice.below(len(p.keys))]
	w.options.Script.readsStale(n, key)
	r, err := n.replica.Stale(key)
	if err != nil {
		w.fail("node", "%s cannot read %s: %v", n.id, key, err)
		return
	}
	w.judgeStale(n, key, r)
	if p.dice.below(8) == 0 {
		w.watchOn(n, key, r.Index)
	}
}

// watchOn starts a watch for a key's next change after a read, and checks the result.
func (w *World) watchOn(n *node, key string, after uint64) {
	p := &w.staleReads
	wait := pick(&p.dice, 100*time.Millisecond, time.Second)
	told := n.holdWatch(wait, func(r replica.Result, err error) {
		found, damaged := fsm.DecodeEvents(r.Value)
		next := p.next(key, after)
		if err != nil || damaged != nil || r.Code != fsm.OK || next == 0 || next > found.Revision {
			return
		}
		if len(found.Events) == 0 || found.Events[0].Revision != next {
			w.fail("stale", "%s notifies a watch on %s after entry %d with %v, but entry %d changed it.",
				n.id, key, after, found.Events, next)
		}
	})
	n.replica.Watch(fsm.Span{From: key, To: key + "\x00"}, after, wait, told)
}

// judgeStale checks the response to a stale read.
func (w *World) judgeStale(n *node, key string, r replica.Result) {
	p := &w.staleReads
	was := p.as(key, r.Index)
	known := !p.unknown && (p.since == 0 || was.index > 0)
	switch {
	case r.Index < n.stale:
		w.fail("stale", "%s serves a read as of entry %d, but had already served one as of %d.", n.id, r.Index, n.stale)
	case !w.options.Unchecked && r.Index > w.check.Committed():
		w.fail("stale", "%s serves a read as of entry %d, but no node committed beyond %d.", n.id,
			r.Index, w.check.Committed())
	case known && was.found != (r.Code == fsm.OK) || known && was.found &&
		(r.Value != was.value || r.Revision != was.index):
		w.fail("stale", "%s serves a read of %s as of entry %d with %q, written by entry %d, but the key held %q, written by entry %d.",
			n.id, key, r.Index, r.Value, r.Revision, was.value, was.index)
	}
	n.stale = r.Index
	if n.readOnly {
		w.reached.ReadOnlyReads++
	} else {
		w.reached.StaleReads++
	}
	w.trace.mix(uint64(w.now) ^ r.Index<<8 ^ uint64(n.index))
}
