package tracecheck

import (
	"slices"
	"strings"

	"coup/raftnode/actionlog"
)

// read is a client's read, with the node's state when it arrived.
type read struct {
	number, commit uint64 // the action's number, and the node's commit index
	kind           string // read mode
	led            bool   // the node was leader
	leased         bool   // the node held a lease, by its own ticks
}

// The read modes.
const (
	linearizable = "read"          // a quorum confirms the leader
	byLease      = "lease read"    // the leader relies on its lease, if valid
	atFollower   = "follower read" // the leader gives the node a read index
)

// readOf parses the read mode and key from a Request or Answer action. For other operations, ok is false.
func readOf(a actionlog.Action) (kind, key string, ok bool) {
	if a.Client != "" {
		return "", "", false // logged by a client, not by the node
	}
	for _, kind := range []string{linearizable, byLease, atFollower} {
		if key, ok := strings.CutPrefix(a.Text, kind+" "); ok {
			return kind, key, true
		}
	}
	return "", "", false
}

// asks handles a client's request.
func (n *node) asks(a actionlog.Action) {
	if kind, key, ok := readOf(a); ok {
		n.reads[key] = append(n.reads[key], read{n.number, n.commit, kind, n.role == leading, n.leased()})
	}
}

// read checks a read that a node serves from its state. The log does not say which of the pending reads of the key it
// is, so read assumes the one with the weakest requirements.
func (c *Checker) read(n *node, a actionlog.Action) {
	if n.applied > 0 && a.Index > n.applied {
		c.accuse(n, "I16", "served a read that must see entry %d from a state applied up to entry %d", a.Index, n.applied)
	}
	waiting := n.reads[a.Text]
	if len(waiting) == 0 {
		return
	}
	first := waiting[0]
	known := first.number > n.forgot // no record that could justify the response was evicted
	if !slices.ContainsFunc(waiting, func(r read) bool { return r.kind != atFollower || r.led }) {
		if known && n.indexes[a.Index] < first.number {
			c.accuse(n, "I16",
				"served a read at entry %d, an index that it did not request from a leader after the read arrived", a.Index)
		}
		return
	}
	if slices.ContainsFunc(waiting, func(r read) bool { return !r.led || r.kind == byLease && n.electionTicks == 0 }) {
		return
	}
	if a.Index < first.commit {
		c.accuse(n, "I16", "served a read at entry %d, but knew that entry %d was committed when the read arrived",
			a.Index, first.commit)
	}
	n.mayCommit() // a sole voter is its own quorum and receives no responses
	// A follower read that arrived while the node was leader may stand for a later one that arrived after it stepped
	// down.
	told := n.indexes[a.Index] >= first.number && slices.ContainsFunc(waiting,
		func(r read) bool { return r.kind == atFollower })
	if known && n.heard < first.number && !told && !slices.ContainsFunc(waiting,
		func(r read) bool { return r.kind == byLease && r.leased }) {
		c.accuse(n, "I16", "served a read of %s before a quorum had confirmed it, and without a lease", a.Text)
	}
	if term := n.log.at(n.commit); n.role == leading && first.number > n.leads && term != 0 && term != n.term {
		c.accuse(n, "I16", "served a read in term %d before any entry of that term was committed", n.term)
	}
}

// answer handles the completion of a client's request. The log does not say which pending read of that mode and key has
// completed, and reads complete out of order: one that waits for an entry to be applied outlasts later ones that are
// rejected. So answer removes the latest read, and weakens the requirements on the previous one to cover either case.
func (n *node) answer(a actionlog.Action) {
	kind, text, ok := readOf(a)
	if !ok {
		return
	}
	key, _, _ := strings.Cut(text, ": ")
	waiting := n.reads[key]
	latest := lastOf(waiting, kind)
	if latest < 0 {
		return
	}
	if before := lastOf(waiting[:latest], kind); before >= 0 {
		waiting[before].leased = waiting[before].leased || waiting[latest].leased
		if kind != atFollower {
			waiting[before].led = waiting[before].led && waiting[latest].led
		}
	}
	n.reads[key] = slices.Delete(waiting, latest, latest+1)
}

// lastOf returns the index of the last read with the given mode, or -1.
func lastOf(reads []read, kind string) int {
	for at, r := range slices.Backward(reads) {
		if r.kind == kind {
			return at
		}
	}
	return -1
}
