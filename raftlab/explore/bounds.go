package explore

import (
	"fmt"
	"strings"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// Bounds say how large a cluster is, and how often what may happen does at most. Any message may be lost, and they may
// arrive in any order. The search begins when the first node leads and all have heard of it.
type Bounds struct {
	Voters   int `json:"voters"`
	Learners int `json:"learners"` // that may be promoted

	// Stranded are commands that only the first leader has when the search begins. One before them has reached the others,
	// and their answers were lost: so others can lead, and the first one does not know how much is committed.
	Stranded int `json:"stranded,omitempty"`

	Elections  int `json:"elections"`  // timeouts of followers, or of leaders that hear nobody
	Requests   int `json:"requests"`   // commands of clients
	Crashes    int `json:"crashes"`    // about any write, or between two steps
	Changes    int `json:"changes"`    // of members: a voter removed, demoted, or replaced by a learner
	Reads      int `json:"reads"`      // at any node
	Heartbeats int `json:"heartbeats"` // broadcast
	Duplicates int `json:"duplicates"` // messages that arrive twice
	// messages of which the sender is told that they are lost; others are lost for nothing
	Losses    int `json:"losses"`
	Snapshots int `json:"snapshots"` // each followed by the truncation of the log

	// Steps is how many there are at most; 0 for as many as there can be.
	Steps int `json:"steps,omitempty"`

	// AppendBytes is how much data an append holds, though always one entry: 1 sends commands one by one. 0 is all at
	// once.
	AppendBytes int `json:"append_bytes"`
}

// The most nodes, and the most of each bound.
const (
	maxNodes = 5
	maxBound = 15
)

// bound is one of those that count down.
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

// boundNames are what each is called, one and several.
var boundNames = [...][2]string{
	{"election", "elections"}, {"request", "requests"}, {"crash", "crashes"}, {"change of members", "changes of members"},
	{"read", "reads"},
	{"heartbeat", "heartbeats"}, {"duplicate", "duplicates"}, {"noticed loss", "noticed losses"},
	{"snapshot", "snapshots"},
}

func (b Bounds) counts() [len(boundNames)]int {
	return [...]int{b.Elections, b.Requests, b.Crashes, b.Changes, b.Reads, b.Heartbeats,
		b.Duplicates, b.Losses, b.Snapshots}
}

// Validate tells what makes no sense.
func (b Bounds) Validate() error {
	if b.Voters < 1 || b.Learners < 0 || b.Voters+b.Learners > maxNodes {
		return fmt.Errorf("%d voters and %d learners: there must be a voter, and at most %d nodes",
			b.Voters, b.Learners, maxNodes)
	}
	for i, n := range b.counts() {
		if n < 0 || n > maxBound {
			return fmt.Errorf("%d %s: the bound is from 0 to %d", n, boundNames[i][1], maxBound)
		}
	}
	if b.Stranded < 0 || b.Stranded > maxBound {
		return fmt.Errorf("%d stranded commands: the bound is from 0 to %d", b.Stranded, maxBound)
	}
	if b.Steps < 0 {
		return fmt.Errorf("%d steps", b.Steps)
	}
	if b.AppendBytes < 0 {
		return fmt.Errorf("appends of %d bytes", b.AppendBytes)
	}
	return nil
}

// String is how a table names them: "3 nodes, 2 elections, 1 crash".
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

// changes are what a leader may be asked for. Whoever is not what a change takes it for has it refused.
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
