package explore

// This file implements partial-order reduction. Two steps of different nodes are independent if neither consumes a
// message that the other sends. They lead to the same state in either order, so only one order is tried: each step has
// a rank, and a step is skipped immediately after an independent step of higher rank.
//
// The reduction misses no state, and finds each one at its minimum depth. Take any state, and among the last steps of
// all shortest paths to it, take the one with the highest rank. That step is not skipped: if it were, the step before
// it would have a higher rank, and would be the last step of another path of the same length. The argument requires
// ranks to be independent of node names, because a state represents all its renamings. Ranks are therefore derived from
// hashes in the same way as a state's hash.

// orderOf returns the rank of a step. It returns 0, which exempts the step from the reduction, if the step may depend
// on other nodes or has no name-independent rank. For example, whether a loss can be reported to the sender depends on
// the receiver, for which the message may be spent.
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

// The variants of a step: unchanged, with the message duplicated, or with a crash (firstTorn plus an index into
// effect.torn). Each variant is ranked as a separate step.
const (
	whole = iota
	doubled
	firstTorn
)

// stepOf returns the summary of a move that is stored in the resulting state.
func stepOf(m move, f *effect) step {
	if f.order == 0 || m.event.action() == timeout { // its pre-votes involve other nodes
		return step{node: m.place}
	}
	return step{order: max(1, uint32(f.order>>32)+uint32(m.variant)*0x9e3779b9), node: m.place}
}

// earlier reports whether the reduction skips next after s's last step. The argument fresh says that next consumes a
// message sent by that step.
func (s *state) earlier(next step, fresh bool) bool {
	return !fresh && next.order != 0 && next.node != s.last.node && next.order < s.last.order
}
