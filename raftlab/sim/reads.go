package sim

import (
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// arrival is how a node stood when a read came.
type arrival struct {
	tick, committed, acknowledged, configuration uint64
	led                                          uint64 // the term; 0 where it did not lead
}

// judging has the answer judged to a linearizable read that the node takes up now.
func (n *node) judging(done answered) answered {
	c := n.replica.Core()
	came := arrival{tick: c.Ticks(), committed: c.Commit(), acknowledged: n.world.check.BeginRead(),
		configuration: c.ConfigurationIndex()}
	if !n.world.options.Unchecked {
		came.committed = max(came.committed, n.world.check.Committed())
	}
	if c.Leads() {
		came.led = c.Term()
	}
	return func(r replica.Result, err error) {
		if err == nil {
			n.world.judgeRead(n, came, &r)
		}
		done(r, err)
	}
}

// judgeRead judges the answer to a linearizable read, whether or not anybody has written what it misses. A leader knows
// what is committed once an entry of its own term is, and that it leads by its lease or by a quorum (thesis, 6.4).
func (w *World) judgeRead(n *node, came arrival, r *replica.Result) {
	w.broken(w.check.AnswerRead(came.acknowledged, r.Index))
	if r.Index < came.committed {
		w.fail("I16", "%s answers a read as of entry %d, and entry %d was committed when it was asked", n.id, r.Index,
			came.committed)
	}
	c := n.replica.Core()
	if w.options.Unchecked || !c.Leads() || c.Term() != came.led {
		return
	}
	if !settled(c) {
		w.fail("I16", "%s answers a read in term %d, of which it has committed no entry", n.id, came.led)
	}
	if c.ConfigurationIndex() != came.configuration {
		return
	}
	if r.Lease {
		w.judgeLease(n, came.tick)
	} else if w.byQuorum(n, answeredAt) < came.tick {
		w.fail("I16", "%s answers a read without a lease, and no quorum has answered it since it was asked", n.id)
	}
}

// judgeLease judges a read by lease that came at a tick. A voter promises an election timeout by its own clock, and it
// may have heard the leader as soon as that asked (thesis, 6.4.1). Soon after a change of members, the lease may be
// that of an earlier quorum.
func (w *World) judgeLease(n *node, tick uint64) {
	promised := uint64(w.options.ElectionTicks * (100 - w.ambientFault.drift) / 100)
	if n.configured != n.replica.Core().ConfigurationIndex() || tick < n.reconfigured+promised {
		return
	}
	if asked := w.byQuorum(n, askedAt); tick > asked+promised {
		w.fail("I16", "%s answers a read by its lease, and no quorum has answered what it asked in the last %d ticks", n.id,
			promised)
	}
}

// judgeReadIndex judges from which entry on a leader lets a follower read. Until one of its own term is committed, it
// does not know what is (thesis, 6.4).
func (w *World) judgeReadIndex(n *node, m *raft.Message) {
	if term, _, found := n.replica.Core().Entry(m.Index); found && !m.Reject && term != m.Term {
		w.fail("I16", "%s leads term %d, and lets %s read as of entry %d, which is of term %d", n.id, m.Term, m.To,
			m.Index, term)
	}
}

// countRead counts how reads are answered.
func (w *World) countRead(n *node, lease bool) {
	switch c := n.replica.Core(); {
	case lease:
		w.reached.LeaseReads++
	case c.Leads():
		w.reached.IndexReads++
	default:
		w.reached.FollowerReads++
	}
}
