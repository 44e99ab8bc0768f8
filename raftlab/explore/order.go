package explore

// Two steps of different nodes, of which neither needs what the other sends, lead to the same state in either order.
// Only one order is tried: a step is left out right after one that comes behind it by a number, if it could have come
// before.
//
// No state is missed, nor found later than it can be. Take any state, and of the last steps of the shortest ways to it
// the one with the highest number. It is not left out: the step before it would have a higher number, and be the last
// of another way, as short. For this the number must not depend on who is called what, since a state stands for all
// that differ in nothing else. So it is made from hashes in the same way as that of a state.

// orderOf is the number of a step; 0 for one that may depend on other nodes, or has no number that is the same under
// any name. Whether a sender can be told of a loss depends on the receiver, for which the message may be spent.
func (x *world) orderOf(n *node, e event, tells bool) uint64 {
	h := e.action()
	if h == lose || h == timeout || h == change || h == read || tells || x.anyOrder {
		return 0
	}
	least := ^uint64(0)
	for i, hash := range n.hashes {
		with := uint64(e) * 0xff51afd7ed558ccd
		if h == deliver {
			with = x.messages.at(e.argument()).hashes[i]
		}
		mixed := (hash ^ with*0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9
		least = min(least, mixed^mixed>>29)
	}
	return least
}

// The variants of a step are steps of their own.
const (
	whole = iota
	doubled
	firstTorn
)

// stepOf is a step as a state remembers it.
func stepOf(m move, f *effect) step {
	if f.order == 0 || m.event.action() == timeout { // its pre-votes are of other nodes
		return step{node: m.place}
	}
	return step{order: max(1, uint32(f.order>>32)+uint32(m.variant)*0x9e3779b9), node: m.place}
}

// earlier reports whether next, right after s's last step, is left out. fresh: it takes what that has sent.
func (s *state) earlier(next step, fresh bool) bool {
	return !fresh && next.order != 0 && next.node != s.last.node && next.order < s.last.order
}
