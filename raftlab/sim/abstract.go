package sim

import (
	"iter"
	"math/bits"

	"coup/raftnode/raft"
)

// States is a bit set of abstract node states, used as a coverage measure. An abstract state consists of a node's role,
// its configuration, the activity in progress on it and on the leader, and the active faults. It omits indexes and
// times: most bugs need a rarely reached state, but none needs a particular index or time.
type States [1 << stateBits / 8]byte

// Bit offsets of the fields of an abstract state. The two lowest bits hold the role.
const (
	statePhase    = 2  // 2 bits: the configuration is uncommitted; it is joint
	stateStanding = 4  // 2 bits: the node is a non-voting member; it is not a member
	stateReceives = 6  // the node is receiving a snapshot
	stateTail     = 7  // it has entries that it does not know to be committed
	stateHands    = 8  // it is transferring leadership
	stateLeader   = 9  // 4 bits: statePhase, stateTail and stateHands of the latest leader
	stateRival    = 13 // another node is the leader of an earlier term
	stateCut      = 14 // the link from the leader is down
	stateDown     = 15 // some node is down
	statePaused   = 16 // some node is paused
	stateBits     = 17
)

// All returns an iterator over the states in the set.
func (s *States) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, some := range s {
			for ; some != 0; some &= some - 1 {
				if !yield(i*8 + bits.TrailingZeros8(some)) {
					return
				}
			}
		}
	}
}

// Count returns the number of states in the set.
func (s *States) Count() (n int) {
	for _, some := range s {
		n += bits.OnesCount8(some)
	}
	return n
}

// Add adds the states of another set, given as a byte slice.
func (s *States) Add(others []byte) {
	for i := range min(len(s), len(others)) {
		s[i] |= others[i]
	}
}

// States returns the abstract states that the nodes have reached so far.
func (w *World) States() *States { return &w.states }

func bit(set bool, at int) uint32 {
	if set {
		return 1 << at
	}
	return 0
}

// notice records a node's abstract state after a turn.
func (w *World) notice(n *node) {
	c := n.replica.Core()
	if at := c.ConfigurationIndex(); at+1 != n.known { // cached: it rarely changes and is slow to scan
		now := c.Configuration()
		n.known, n.member = at+1, bit(now.Joint(), statePhase+1)
		if !now.IsVoter(n.id) {
			n.member |= bit(now.Contains(n.id), stateStanding) | bit(!now.Contains(n.id), stateStanding+1)
		}
	}
	leads := c.Leads()
	s := uint32(c.Role()) | n.member | bit(n.known > c.Commit()+1, statePhase)
	s |= bit(!leads && c.ReceivedSnapshot().Next > 0, stateReceives) | bit(c.LastIndex() > c.Commit(), stateTail)
	s |= bit(leads && n.handing != 0 && n.handingIn == c.Term(), stateHands)
	n.abstract = s
	var leader *node
	for _, m := range w.nodes {
		switch {
		case m.replica == nil:
			s |= 1 << stateDown
			continue
		case m.frozen || m.stalled:
			s |= 1 << statePaused
		}
		if raft.Role(m.abstract&3) != raft.Leader {
			continue
		}
		if leader != nil {
			s |= 1 << stateRival
		}
		if leader == nil || m.replica.Core().Term() > leader.replica.Core().Term() {
			leader = m
		}
	}
	w.noteLed(leader != nil)
	if leader != nil {
		of := leader.abstract
		s |= (of>>statePhase&3 | of>>stateTail&1<<2 | of>>stateHands&1<<3) << stateLeader
		s |= bit(leader != n && !w.network.link(leader.index, n.index).open(w.now), stateCut)
	}
	w.states[s/8] |= 1 << (s % 8)
}
