package invariant

import "slices"

// peer is a leader's progress record for a peer, as of the last check.
type peer struct {
	id                 NodeID
	match, next, epoch uint64
	seen               uint64 // the last round of checks in which the peer was present
}

// checkPeers checks I9 for a leader's progress records.
func (c *Checker) checkPeers(s *member) error {
	c.leader, c.visits, c.unfit = s, 0, nil
	c.round++
	s.node.Peers(c.visit)
	c.leader = nil
	if c.unfit != nil {
		return c.unfit
	}
	if c.visits != len(s.peers) {
		s.peers = slices.DeleteFunc(s.peers, func(p peer) bool { return p.seen != c.round })
	}
	return nil
}

// visitPeer checks one progress record. Peers may be visited in any order, but it is fastest if the order is the same
// as last time.
func (c *Checker) visitPeer(id NodeID, match, next, epoch uint64) {
	s, at := c.leader, c.visits
	c.visits++
	if at >= len(s.peers) || s.peers[at].id != id {
		at = slices.IndexFunc(s.peers, func(p peer) bool { return p.id == id })
	}
	if at < 0 {
		at = len(s.peers)
		s.peers = append(s.peers, peer{id: id, epoch: epoch})
	}
	p := &s.peers[at]
	p.seen = c.round
	if p.match == match && p.next == next && p.epoch == epoch {
		return
	}
	now := peer{id, match, next, epoch, c.round}
	// Of several violations, report the one that sorts first, so that the result does not depend on the visiting order.
	if err := c.judgePeer(s, *p, now); err != nil && (c.unfit == nil || err.Error() < c.unfit.Error()) {
		c.unfit = err
	}
	*p = now
}

func (c *Checker) judgePeer(s *member, was, now peer) error {
	term := s.was.term
	if now.next <= now.match {
		return s.broke("I9", "%s leads term %d, and its match index for %s, %d, is not below its next index, %d.",
			s.id, term, now.id, now.match, now.next)
	}
	if was.epoch == now.epoch && now.match < was.match {
		return s.broke("I9", "%s leads term %d, and its match index for %s, a member since %d, went back from %d to %d.",
			s.id, term, now.id, now.epoch, was.match, now.match)
	}
	if now.match == 0 || was.epoch == now.epoch && now.match == was.match {
		return nil
	}
	f := c.of(now.id)
	// The leader of a later term may have overwritten the peer's entries, or removed the peer and had its disk wiped,
	// while the peer's acknowledgment to this leader was still in flight.
	if f != nil && (f.wiped > term || f.disk != nil && f.disk.Term() > term) {
		return nil
	}
	mine, ok := c.at(s.node, now.match)
	if !ok {
		return s.broke("I9", "%s leads term %d and assumes that %s matches up to %d, which is not in its own log.",
			s.id, term, now.id, now.match)
	}
	if f == nil || f.disk == nil {
		return s.broke("I9", "%s leads term %d and assumes that %s matches up to %d, but that node has no disk.",
			s.id, term, now.id, now.match)
	}
	theirs, ok := c.at(f.disk, now.match)
	if !ok {
		return s.broke("I9", "%s leads term %d and assumes that %s matches up to %d, but that node's durable log is (%d, %d].",
			s.id, term, now.id, now.match, f.disk.BaseIndex(), f.disk.LastIndex())
	}
	if mine != theirs {
		return s.broke("I9", "%s leads term %d and assumes that %s matches up to entry %s, but that node's durable entry is %s.",
			s.id, term, now.id, mine, theirs)
	}
	return nil
}

// at returns the entry at an index of a log, or the committed one if a snapshot covers it.
func (c *Checker) at(l logged, index uint64) (Mark, bool) {
	if index < l.BaseIndex() {
		if index >= uint64(len(c.committed)) || !c.committed[index].known {
			return Mark{}, false
		}
		return c.committed[index].mark(index), true
	}
	return markAt(l, index)
}
