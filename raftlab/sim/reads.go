package sim

import (
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// arrival records a node's state when it received a read.
type arrival struct {
	tick, committed, acknowledged, configuration uint64
	led                                          uint64 // the term that it led; 0 if it was not the leader
}

// judging wraps the callback of a linearizable read that the node is receiving, so that the response is checked.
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

// judgeRead checks the response to a linearizable read, even if no write would expose a stale result. A leader knows
// the commit index only after committing an entry of its own term, and must confirm its leadership with its lease or a
// quorum (thesis, 6.4).
func (w *World) judgeRead(n *node, came arrival, r *replica.Result) {
	w.broken(w.check.AnswerRead(came.acknowledged, r.Index))
	if r.Index < came.committed {
		w.fail("I16", "%s serves a read as of entry %d, but entry %d was committed when the read arrived", n.id, r.Index,
			came.committed)
	}
	c := n.replica.Core()
	if w.options.Unchecked || !c.Leads() || c.Term() != came.led {
		return
	}
	if !settled(c) {
		w.fail("I16", "%s serves a read in term %d before committing an entry of that term", n.id, came.led)
	}
	if c.ConfigurationIndex() != came.configuration {
		return
	}
	if r.Lease {
		w.judgeLease(n, came.tick)
	} else if w.byQuorum(n, answeredAt) < came.tick {
		w.fail("I16", "%s serves a read without a lease, although no quorum has responded since the read arrived", n.id)
	}
}

// judgeLease checks a lease read that arrived at the given tick. A voter withholds its vote for one election timeout by
// its own clock, which may start as soon as the leader sends its request (thesis, 6.4.1). The check is skipped shortly
// after a membership change, when the lease may come from an earlier quorum.
func (w *World) judgeLease(n *node, tick uint64) {
	promised := uint64(w.options.ElectionTicks * (100 - w.ambientFault.drift) / 100)
	if n.configured != n.replica.Core().ConfigurationIndex() || tick < n.reconfigured+promised {
		return
	}
	if asked := w.byQuorum(n, askedAt); tick > asked+promised {
		w.fail("I16", "%s serves a read under its lease, although no quorum has acknowledged a request from the last %d ticks", n.id,
			promised)
	}
}

// judgeReadIndex checks the read index that a leader gives a follower. The leader does not know the commit index until
// it has committed an entry of its own term (thesis, 6.4).
func (w *World) judgeReadIndex(n *node, m *raft.Message) {
	if term, _, found := n.replica.Core().Entry(m.Index); found && !m.Reject && term != m.Term {
		w.fail("I16", "%s leads term %d, but lets %s read as of entry %d, which is from term %d", n.id, m.Term, m.To,
			m.Index, term)
	}
}

// countRead counts a read by the way it was served.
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
