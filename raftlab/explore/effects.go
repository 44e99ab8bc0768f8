package explore

import "sync"

// effects memoizes the effect of each event on each node state.
type effects struct {
	shards [64]struct {
		sync.RWMutex
		known map[uint64]*effect
	}
}

// recent is a per-worker cache of effects, which avoids locking.
type recent [1 << 15]struct {
	key uint64
	f   *effect
}

// effect returns the effect of an event on a node state, computing it if necessary.
func (w *worker) effect(n uint32, e event) *effect {
	key := uint64(n)<<32 | uint64(e) | 1<<63
	mixed := key * 0x9e3779b97f4a7c15
	slot := &w.recent[mixed>>(64-15)]
	if slot.key == key {
		return slot.f
	}
	shard := &w.world.effects.shards[mixed>>20&63]
	shard.RLock()
	f := shard.known[key]
	shard.RUnlock()
	if f == nil {
		from := w.world.nodes.at(n)
		f = w.world.play(from, e)
		w.world.describe(n, from, e, f)
		shard.Lock()
		if shard.known == nil {
			shard.known = make(map[uint64]*effect)
		}
		shard.known[key] = f
		shard.Unlock()
	}
	slot.key, slot.f = key, f
	return f
}

// describe classifies an effect and computes its rank for the partial-order reduction.
func (x *world) describe(n uint32, from *node, e event, f *effect) {
	still := f.broken == nil && f.next == n && len(f.torn) == 0
	f.idle = still && len(f.out) == 0
	f.refuse = still && len(f.out) == 1 && x.messages.at(f.out[0]).Reject
	f.order = x.orderOf(from, e, f.tells)
}
