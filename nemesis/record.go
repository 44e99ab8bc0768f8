package nemesis

import (
	"time"

	"coup/cluster"
)

// An Order records an admin command sent to a node, or a fault that hit it, and the change that the nodes reported.
type Order struct {
	Node   string `json:"node"`           // the node that received the command
	From   string `json:"from,omitempty"` // the previous upstream of a read-only peer
	To     string `json:"to,omitempty"`   // the new leader after a transfer, or the new upstream of a read-only peer
	What   string `json:"what"`           // the value that changed: snapshot, first, term or applied
	Before uint64 `json:"before"`
	After  uint64 `json:"after"`
}

// Damage records a change to the files of a dead node, and the node's reaction.
type Damage struct {
	File   string `json:"file,omitempty"` // the corrupted file; empty if all files were replaced by older ones
	What   string `json:"what"`           // describes the change
	Before string `json:"before"`         // hex SHA-256 of the file, or of all data in the store, before the change
	After  string `json:"after"`          // the same after the change
	Holds  string `json:"holds"`          // describes what the files contain afterward
	Came   string `json:"came,omitempty"` // describes the node's reaction
}

// Sprung is a node's report that it was held at an event.
type Sprung struct {
	Node string `json:"node"`
	cluster.Moment
	// Left is the hold time that remained when the fault was verified. It is negative if the node had already been
	// released.
	Left time.Duration `json:"left_ns"`
}

// JointChanges holds statistics on membership changes sent by concurrent admin clients.
type JointChanges struct {
	Orders    int `json:"orders"`
	Done      int `json:"done"`      // commands that were acknowledged
	Refused   int `json:"refused"`   // commands that were refused and had no effect
	Uncertain int `json:"uncertain"` // commands with no response, resolved from the later membership
	// Entered counts the joint configurations that a leader reported having on disk. Committed counts those that a
	// leader went on to leave, which shows that it knew them to be committed.
	Entered   int `json:"entered"`
	Committed int `json:"committed"`
	// Killed, Cut and Paused count the leaders that were killed, partitioned and paused during a joint change. A fault
	// counts only if it was verified while the leader was still held.
	Killed int `json:"killed"`
	Cut    int `json:"cut"`
	Paused int `json:"paused"`
	// The same leaders, counted by the event at which they were held.
	AtEntered      int `json:"at_entered"`
	AtAcknowledged int `json:"at_acknowledged"`
	AtLeft         int `json:"at_left"`
	Witnessed      int `json:"witnessed"` // those for which another node reported a joint configuration at the time
	Late           int `json:"late"`      // leaders that were released before the fault was verified
	Deposed        int `json:"deposed"`   // the part of Entered where the leader was partitioned and could not commit
}
