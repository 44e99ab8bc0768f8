package explore

import (
	"fmt"
	"strings"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// Bounds sets the size of the cluster and the maximum number of events of each kind. Regardless of the bounds, any
// message may be lost or reordered. The search starts with the first node as leader, known to all the others.
type Bounds struct {
	Voters   int `json:"voters"`
	Learners int `json:"learners"` // number of learners, which may be promoted

	// Stranded is the number of commands that only the first leader has when the search starts. One earlier command has
	// reached the other nodes, but their responses were lost. As a result another node can be elected, and the first
	// leader does not know how much is committed.
	Stranded int `json:"stranded,omitempty"`

	Elections  int `json:"elections"`  // election timeouts, including those of an isolated leader
	Requests   int `json:"requests"`   // client commands
	Crashes    int `json:"crashes"`    // around any write, or between steps
	Changes    int `json:"changes"`    // a voter is removed, demoted, or replaced by a learner
	Reads      int `json:"reads"`      // at any node
	Heartbeats int `json:"heartbeats"` // heartbeat broadcasts
	Duplicates int `json:"duplicates"` // messages delivered twice
	// Losses limits the message losses that are reported to the sender. Silent losses are unlimited.
	Losses    int `json:"losses"`
	Snapshots int `json:"snapshots"` // each followed by log compaction

	// Steps is the maximum length of a schedule, or 0 for no limit.
	Steps int `json:"steps,omitempty"`

	// AppendBytes is the maximum data size of an append, which can always hold one entry. Use 1 to send commands one at
	// a time, or 0 to send them all at once.
	AppendBytes int `json:"append_bytes"`
}

// Upper limits on the number of nodes and on each event count.
const (
	maxNodes = 5
	maxBound = 15
)

// A bound identifies one of the event budgets that the search counts down.
type bound uint8

const (
	elections bound = iota
	requests
	crashes
	changes
	reads
	heartbeats
	duplicates
	losses
	snapshots
)

// boundNames holds the singular and plural name of each bound.
var boundNames = [...][2]string{
	{"election", "elections"}, {"request", "requests"}, {"crash", "crashes"}, {"membership change", "membership changes"},
	{"read", "reads"},
	{"heartbeat", "heartbeats"}, {"duplicate", "duplicates"}, {"noticed loss", "noticed losses"},
	{"snapshot", "snapshots"},
}

func (b Bounds) counts() [len(boundNames)]int {
	return [...]int{b.Elections, b.Requests, b.Crashes, b.Changes, b.Reads, b.Heartbeats,
		b.Duplicates, b.Losses, b.Snapshots}
}

// Validate returns an error if a bound is out of range.
func (b Bounds) Validate() error {
	if b.Voters < 1 || b.Learners < 0 || b.Voters+b.Learners > maxNodes {
		return fmt.Errorf("%d voters and %d learners: use at least one voter and at most %d nodes",
			b.Voters, b.Learners, maxNodes)
	}
	for i, n := range b.counts() {
		if n < 0 || n > maxBound {
			return fmt.Errorf("%d %s: the bound must be from 0 to %d", n, boundNames[i][1], maxBound)
		}
	}
	if b.Stranded < 0 || b.Stranded > maxBound {
		return fmt.Errorf("%d stranded commands: the bound must be from 0 to %d", b.Stranded, maxBound)
	}
	if b.Steps < 0 {
		return fmt.Errorf("%d steps", b.Steps)
	}
	if b.AppendBytes < 0 {
		return fmt.Errorf("appends of %d bytes", b.AppendBytes)
	}
	return nil
}

// String formats the bounds, as in "3 nodes, 2 elections, 1 crash".
func (b Bounds) String() string {
	parts := []string{fmt.Sprintf("%d nodes", b.Voters)}
	if b.Learners > 0 {
		parts = []string{fmt.Sprintf("%d voters", b.Voters),
			fmt.Sprintf("%d learner%s", b.Learners, strings.Repeat("s", min(1, b.Learners-1)))}
	}
	if b.Stranded > 0 {
		parts = append(parts, fmt.Sprintf("%d stranded command%s", b.Stranded, strings.Repeat("s", min(1, b.Stranded-1))))
	}
	for i, n := range b.counts() {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, boundNames[i][min(1, n-1)]))
		}
	}
	if b.Steps > 0 {
		parts = append(parts, fmt.Sprintf("up to %d steps", b.Steps))
	}
	return strings.Join(parts, ", ")
}

// changes returns the membership changes that the search may request. The leader rejects those that do not match a
// node's current role.
func (b Bounds) changes(names []raft.NodeID) (all [][]confchange.Change) {
	for _, v := range names[:b.Voters] {
		all = append(all, []confchange.Change{{Op: confchange.Remove, Node: v}},
			[]confchange.Change{{Op: confchange.Demote, Node: v}})
		for _, l := range names[b.Voters:] {
			all = append(all, []confchange.Change{{Op: confchange.Promote, Node: l}, {Op: confchange.Remove, Node: v}})
		}
	}
	return all
}
