package sim

import (
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// staleReads are what each key held as of each entry that anybody applied, and a client that asks any node for what it
// has applied, however old that is: the answer must be just what the log says as of the entry that it names.
type staleReads struct {
	dice    dice
	every   time.Duration // between two reads, on average; 0 for none
	last    uint64        // the latest entry that anybody applied
	since   uint64        // before it, or where a key was not written since, nothing is known; 0 when all is
	unknown bool          // what keys hold is not followed any more
	keys    []string      // in order of their first write
	values  map[string][]version
}

// version is what a key holds from an entry on.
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
		w.after(p.dice.between(0, 2*p.every), w.askStale)
	}
}

// writes is what an entry that nobody was seen to apply does to a key; no key when it does nothing to any.
func (p *staleReads) writes(e *raft.Entry, r *fsm.Result) (key string, v version) {
	if e.Index <= p.last || e.Type != raft.EntryCommand || r.Code != fsm.OK || r.Repeated {
		return "", version{}
	}
	c, err := fsm.Decode(e.Data)
	if err != nil || c.Op == fsm.Enlist || c.Op == fsm.Delist {
		return "", version{} // a list is no key
	}
	return c.Key, version{e.Index, c.Value, c.Op != fsm.Delete}
}

// note takes in what the first node to apply an entry is seen to make of it. That the others make the same of it is I5.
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

// skip takes in that a node has come to an entry by a snapshot. Who took that may have died before anybody saw it
// apply what it covers.
func (p *staleReads) skip(to uint64) {
	if to <= p.last {
		return
	}
	p.last, p.since, p.keys = to, to+1, p.keys[:0]
	clear(p.values)
}

// as is what a key held as of an entry.
func (p *staleReads) as(key string, index uint64) (v version) {
	versions := p.values[key]
	for i := len(versions) - 1; i >= 0; i-- {
		if versions[i].index <= index {
			return versions[i]
		}
	}
	return version{}
}

// next is the first entry after another that is known to have changed a key; 0 for none.
func (p *staleReads) next(key string, after uint64) uint64 {
	for _, v := range p.values[key] {
		if v.index > after && after >= p.since {
			return v.index
		}
	}
	return 0
}

// askStale sends a stale read to some node, whatever it is to the cluster.
func (w *World) askStale() {
	p := &w.staleReads
	if p.every == 0 {
		return
	}
	w.after(p.dice.between(0, 2*p.every), w.askStale)
	n := w.nodes[p.dice.below(len(w.nodes))]
	w.ask(n, func() { w.readStale(n) })
}

// readStale reads what a node has applied, however old. It is committed, never gets older, and is what the key held.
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

// watchOn has a node tell of a key's next change after a read.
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
			w.fail("stale", "%s tells a watch of %s after entry %d of %v, and entry %d has changed it.",
				n.id, key, after, found.Events, next)
		}
	})
	n.replica.Watch(fsm.Span{From: key, To: key + "\x00"}, after, wait, told)
}

// judgeStale judges the answer to a stale read.
func (w *World) judgeStale(n *node, key string, r replica.Result) {
	p := &w.staleReads
	was := p.as(key, r.Index)
	known := !p.unknown && (p.since == 0 || was.index > 0)
	switch {
	case r.Index < n.stale:
		w.fail("stale", "%s answers a read as of entry %d, and had answered as of %d.", n.id, r.Index, n.stale)
	case !w.options.Unchecked && r.Index > w.check.Committed():
		w.fail("stale", "%s answers a read as of entry %d, and nobody committed more than %d.", n.id,
			r.Index, w.check.Committed())
	case known && was.found != (r.Code == fsm.OK) || known && was.found &&
		(r.Value != was.value || r.Revision != was.index):
		w.fail("stale", "%s answers a read of %s as of entry %d with %q, written by entry %d, and it held %q, by entry %d.",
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
