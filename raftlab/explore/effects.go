package explore

import "sync"

// effects are what events do to nodes, as far as that was played.
type effects struct {
	shards [64]struct {
		sync.RWMutex
		known map[uint64]*effect
	}
}

// recent are the effects that one worker has looked at lately. It spares it the locks.
type recent [1 << 15]struct {
	key uint64
	f   *effect
}

// effect looks up what an event does to a node, or plays it.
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

// describe notes what an effect comes to, and its place in the order of steps.
func (x *world) describe(n uint32, from *node, e event, f *effect) {
	still := f.broken == nil && f.next == n && len(f.torn) == 0
	f.idle = still && len(f.out) == 0
	f.refuse = still && len(f.out) == 1 && x.messages.at(f.out[0]).Reject
	f.order = x.orderOf(from, e, f.tells)
}
