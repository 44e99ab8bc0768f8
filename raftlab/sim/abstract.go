package sim

import (
	"iter"
	"math/bits"

	"coup/raftnode/raft"
)

// States are a set of abstract states: what a node is, what it goes by, what is under way on it and at the leader, and
// what is wrong. Most bugs need a state that is seldom reached, and none needs a particular index or time.
type States [1 << stateBits / 8]byte

// The parts of a state, from the lowest bit on.
const (
	statePhase    = 2  // the configuration: committed, not yet, joint, and joint and committed
	stateStanding = 4  // in it: a voter, a learner, and neither
	stateReceives = 6  // a snapshot
	stateTail     = 7  // entries that it does not know to be committed
	stateHands    = 8  // leadership over
	stateLeader   = 9  // the latest: its phase, its tail, whether it hands over
	stateRival    = 13 // another node leads an earlier term
	stateCut      = 14 // no message comes from the leader
	stateDown     = 15 // a node is down
	statePaused   = 16 // a node stands still
	stateBits     = 17
)

// All are the states in it.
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

// Count is how many there are.
func (s *States) Count() (n int) {
	for _, some := range s {
		n += bits.OnesCount8(some)
	}
	return n
}

// Add adds others, which are a set as a slice.
func (s *States) Add(others []byte) {
	for i := range min(len(s), len(others)) {
		s[i] |= others[i]
	}
}

// States are the abstract states that nodes were in so far.
func (w *World) States() *States { return &w.states }

func bit(set bool, at int) uint32 {
	if set {
		return 1 << at
	}
	return 0
}

// notice notes the state that a node is in after a turn.
func (w *World) notice(n *node) {
	c := n.replica.Core()
	if at := c.ConfigurationIndex(); at+1 != n.known { // it seldom changes, and takes time to look through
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
