package node

import (
	"slices"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// This file holds the bugs that need a late message. The correct node ignores such a message, or leaves it to Raft.

const (
	// forwardTicks is how long ForwardTimeoutFails waits for a forwarded command.
	forwardTicks = 20
	// shortRetryWindow is the number of entries for which RetryWindowTooShort remembers a result.
	shortRetryWindow = 10
)

// mishandleOldTerm acts on a message from an earlier term, which Raft will drop.
func (n *node) mishandleOldTerm(m *raftpb.Message) {
	switch {
	case m.GetTerm() == 0 || m.GetTerm() >= n.raft.BasicStatus().GetTerm():
	case m.GetType() == raftpb.MsgApp && n.bug.Has(LateAppendLogged):
		var records []byte
		for _, e := range m.GetEntries() {
			records = appendRecord(records, recordEntry, e)
		}
		_, err := n.storage.wal.Write(records)
		n.check(err)
	case m.GetType() == raftpb.MsgAppResp && n.bug.Has(LateAckPanics) && !n.leads() && n.leader != 0:
		panic("an append response arrived at a follower")
	}
}

// adoptReadIndex is LateReadIndexAccepted: a response for which no read waits any more confirms all that do wait.
func (n *node) adoptReadIndex(s raft.ReadState) {
	if !n.bug.Has(LateReadIndexAccepted) ||
		slices.ContainsFunc(n.reads, func(r *read) bool { return r.id == string(s.RequestCtx) }) {
		return
	}
	for _, r := range n.reads {
		if r.index == 0 {
			r.index = s.Index
		}
	}
}

// recipient returns the ID of the write that gets the result of a command which is about to be applied. With
// LateResultMisdelivered, the result of an abandoned write of this process goes to the next write in line.
func (n *node) recipient(id string) string {
	if !n.bug.Has(LateResultMisdelivered) || len(n.writes) == 0 || !strings.HasPrefix(id, n.idPrefix()) {
		return id
	}
	_, repeated := n.state.Results[id]
	if repeated || slices.ContainsFunc(n.writes, func(w *write) bool { return w.command.ID == id }) {
		return id
	}
	return n.writes[0].command.ID
}

// forwardTimedOut is ForwardTimeoutFails: it reports whether a follower gives up on a leader that has not changed.
func (n *node) forwardTimedOut(w *write) bool {
	return n.bug.Has(ForwardTimeoutFails) && w.forwardedIn == n.term && n.ticks >= w.arrived+forwardTicks
}

// memory returns the number of entries for which the state recognizes a repeated command.
func (n *node) memory() uint64 {
	switch {
	case n.bug.Has(RetryNotDeduplicated):
		return 0
	case n.bug.Has(RetryWindowTooShort):
		return shortRetryWindow
	}
	return retryWindow
}
