package tracecheck

import (
	"slices"
	"strings"

	"coup/raftnode/actionlog"
)

// read is a client's, as it came to a node.
type read struct {
	number, commit uint64 // of the action by which it came, and what the node then knew to be committed
	kind           string // how fresh it must be
	led            bool   // the node led then
	leased         bool   // by its own ticks, the node held a lease then
}

// The kinds of reads.
const (
	linearizable = "read"          // a quorum confirms the leader
	byLease      = "lease read"    // or else its lease lasts
	atFollower   = "follower read" // the leader tells the node how far it must have applied
)

// readOf tells what read is asked for, or ended.
func readOf(a actionlog.Action) (kind, key string, ok bool) {
	if a.Client != "" {
		return "", "", false // what a client says of itself
	}
	for _, kind := range []string{linearizable, byLease, atFollower} {
		if key, ok := strings.CutPrefix(a.Text, kind+" "); ok {
			return kind, key, true
		}
	}
	return "", "", false
}

// asks takes a client's request.
func (n *node) asks(a actionlog.Action) {
	if kind, key, ok := readOf(a); ok {
		n.reads[key] = append(n.reads[key], read{n.number, n.commit, kind, n.role == leading, n.leased()})
	}
}

// read takes an answer that a node may give from its state. Which of the reads that wait for a key it is for is not
// told: it is judged as the one that may be answered most easily.
func (c *Checker) read(n *node, a actionlog.Action) {
	if n.applied > 0 && a.Index > n.applied {
		c.accuse(n, "I16", "answered a read that must see entry %d from a state up to entry %d", a.Index, n.applied)
	}
	waiting := n.reads[a.Text]
	if len(waiting) == 0 {
		return
	}
	first := waiting[0]
	known := first.number > n.forgot // nothing is forgotten that would excuse an answer
	if !slices.ContainsFunc(waiting, func(r read) bool { return r.kind != atFollower || r.led }) {
		if known && n.indexes[a.Index] < first.number {
			c.accuse(n, "I16",
				"answered a read from entry %d on, which no leader had told it that was asked after the read came", a.Index)
		}
		return
	}
	if slices.ContainsFunc(waiting, func(r read) bool { return !r.led || r.kind == byLease && n.electionTicks == 0 }) {
		return
	}
	if a.Index < first.commit {
		c.accuse(n, "I16", "answered a read from entry %d, where it knew entry %d to be committed when the read came",
			a.Index, first.commit)
	}
	n.mayCommit() // the only voter is a quorum by itself, and hears no answer
	// One that any node may answer, and that came to a leader, may be left for a later one that came once it led no more.
	told := n.indexes[a.Index] >= first.number && slices.ContainsFunc(waiting,
		func(r read) bool { return r.kind == atFollower })
	if known && n.heard < first.number && !told && !slices.ContainsFunc(waiting,
		func(r read) bool { return r.kind == byLease && r.leased }) {
		c.accuse(n, "I16", "answered a read of %s before a quorum had confirmed it, and without a lease", a.Text)
	}
	if term := n.log.at(n.commit); n.role == leading && first.number > n.leads && term != 0 && term != n.term {
		c.accuse(n, "I16", "answered a read in term %d, of which nothing was committed", n.term)
	}
}

// answer takes the end of a client's request. Which of the reads of its kind that wait for a key has ended is not told,
// and they do not end in their order: one that waits for an entry to be applied outlives later ones that are refused.
// The latest counts as ended, and the one before it may be that one all the same: of what is left as little is asked as
// of any of them.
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

// lastOf is where the last read of a kind stands; -1 when there is none.
func lastOf(reads []read, kind string) int {
	for at, r := range slices.Backward(reads) {
		if r.kind == kind {
			return at
		}
	}
	return -1
}
