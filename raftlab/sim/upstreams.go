package sim

import (
	"slices"

	"coup/raftnode/raft"
)

// upstream is the node that a read-only peer last fetched from.
type upstream struct {
	id    raft.NodeID
	unfed int // requests since the last successful response
}

// noteFetch records a fetch request from a read-only peer. A node that has not heard from a leader must reject it: the
// node may have been removed, and would then keep the peer out of date forever.
func (w *World) noteFetch(n *node, m *raft.Message) {
	b := ballot{id: m.ID}
	if !n.replica.Core().Leads() && w.hearsNoLeader(n) {
		b.law, b.why = "L3", "has no leader, but remains the upstream"
	}
	n.ballots = append(n.ballots, b)
}

// fed records a successful response to a read-only peer's fetch.
func (n *node) fed(m *raft.Message) {
	if m.Type == raft.MsgFetchReply && !m.Reject {
		n.upstream.unfed = 0
	}
}

// judgeFetch checks that a read-only peer switches to another voter when its upstream has served nothing for twice as
// many requests as fit in an election timeout.
func (w *World) judgeFetch(n *node, m *raft.Message) {
	another := func(id raft.NodeID) bool { return id != n.id && id != m.To }
	if m.To != n.upstream.id || !slices.ContainsFunc(n.replica.Core().Configuration().Voters, another) {
		n.upstream = upstream{id: m.To}
	}
	if n.upstream.unfed++; n.upstream.unfed > 2*(1+w.options.ElectionTicks/w.options.HeartbeatTicks) {
		w.fail("L3", "%s has fetched from %s without success %d times in a row, but tries no other member", n.id, m.To, n.upstream.unfed-1)
	}
}
