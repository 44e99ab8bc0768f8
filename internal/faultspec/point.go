package faultspec

import (
	"slices"
	"time"
)

// Point is a failpoint: it blocks a node at an event, so that a fault can be injected at exactly that moment. It
// triggers once. The zero value disables the failpoint.
type Point struct {
	Event string `json:"event,omitempty"` // the system's name for the event
	// Nth selects the occurrence of the event, counted from when the failpoint is set. Zero means 1.
	Nth int `json:"nth,omitempty"`
	// Hold is the longest time for which the node is blocked. Replacing the failpoint releases it earlier. Zero only
	// reports the event.
	Hold time.Duration `json:"hold_ns,omitempty"`
	// Leading counts only events that occur while the node is the leader.
	Leading bool `json:"leading,omitempty"`
}

// Moment records an event at which a failpoint can trigger.
type Moment struct {
	Event string        `json:"event"`
	At    time.Duration `json:"at_ns"` // time since the node started
	Term  uint64        `json:"term"`
	// Index is the log index of the joint configuration, or the last index that the snapshot covers. Zero means unknown.
	Index   uint64 `json:"index,omitempty"`
	Leading bool   `json:"leading,omitempty"`
	// Configuration is the node's active configuration.
	Configuration *Members `json:"configuration,omitempty"`
}

// PointReport reports whether a failpoint has triggered.
type PointReport struct {
	Point   Point         `json:"trap"`
	Seen    int           `json:"seen"`              // matching events since the failpoint was set
	Sprung  *Moment       `json:"sprung,omitempty"`  // the event that triggered it; nil until then
	Holding bool          `json:"holding,omitempty"` // the node is blocked now
	Held    time.Duration `json:"held_ns,omitempty"` // how long it has been, or was, blocked
}

// Members lists the members of a cluster, as one node reports them. Outgoing and LearnersNext are empty except during a
// joint consensus change (Raft thesis, section 4.3).
type Members struct {
	Voters       []string          `json:"voters"`
	Outgoing     []string          `json:"outgoing,omitempty"` // the voters before the joint change
	Learners     []string          `json:"learners,omitempty"`
	LearnersNext []string          `json:"learners_next,omitempty"` // voters that become learners after the change
	Promote      []string          `json:"promote,omitempty"`       // learners that become voters once caught up
	Retire       []string          `json:"retire,omitempty"`        // voters that the promoted learners replace
	ReadOnly     []string          `json:"read_only,omitempty"`     // peers that never count toward a quorum
	Addresses    map[string]string `json:"addresses,omitempty"`
	Cluster      uint64            `json:"cluster,omitempty"` // the cluster ID
}

// Contains reports whether a node belongs to the cluster, with or without a vote.
func (m Members) Contains(node string) bool {
	return slices.ContainsFunc([][]string{m.Voters, m.Outgoing, m.Learners, m.LearnersNext, m.ReadOnly},
		func(some []string) bool { return slices.Contains(some, node) })
}
