package nemesis

import (
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history"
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

// A QuorumProof shows that a membership change had an effect. The cluster acknowledged a client's change while all
// nodes except Connected were isolated. Those are a majority of Voters, but not of Before.
type QuorumProof struct {
	Before    []string        `json:"before"`
	Voters    []string        `json:"voters"`
	Connected []string        `json:"connected"`
	Probes    []cluster.Probe `json:"probes,omitempty"` // empty if no other node was running
}

// A Period is an interval on the run's clock.
type Period struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
}

// Connections records what a fault did to single TCP connections.
type Connections struct {
	Catches []cluster.Catch `json:"catches"`
	// After is the event that held bytes have waited for, as a clause such as "n3 was elected". It is empty if no bytes
	// were held, or if the event was not observed.
	After string `json:"after,omitempty"`
}

// Reached reports whether the fault disturbed a connection of a client, and one between two nodes.
func (c Connections) Reached() (clients, nodes bool) {
	for _, catch := range c.Catches {
		if HadEffect(catch) {
			clients, nodes = clients || OfClients(catch.Link), nodes || !OfClients(catch.Link)
		}
	}
	return clients, nodes
}

// HadEffect reports whether a catch shows that its connection was disturbed as intended.
func HadEffect(c cluster.Catch) bool {
	switch c.Action {
	case cluster.Hold:
		return c.Withheld > 0
	case cluster.LoseResponse:
		return c.Passed > 0 && c.Withheld > 0 && c.SenderGone
	}
	return c.SenderGone
}

// OfClients reports whether the clients are at one end of a link.
func OfClients(l cluster.Link) bool { return l.From == cluster.Clients || l.To == cluster.Clients }

// ControlPlaneProof holds the probes of a partition from the control plane.
type ControlPlaneProof struct {
	Before cluster.ControlPlaneProbe `json:"before"` // before the injection
	After  cluster.ControlPlaneProbe `json:"after"`  // after the injection, or after healing
}

// Check returns an error unless each route that worked before now behaves as wanted. A network policy may block the
// others anyway.
func (p ControlPlaneProof) Check(want cluster.Passage) error {
	for _, route := range []struct {
		name          string
		before, after cluster.Passage
	}{
		{"to the pod", p.Before.Inbound, p.After.Inbound},
		{"to the API server", p.Before.API, p.After.API},
		{"to the API server's own address", p.Before.Direct, p.After.Direct},
		{"from the pod by a second route", p.Before.Outbound, p.After.Outbound},
	} {
		if route.before == cluster.Carries && route.after != want {
			return fmt.Errorf("the result of a connection %s should be %q, but is %q", route.name, want, route.after)
		}
	}
	return nil
}

// A Lapse is a period in which a fault may not have been active, because a supervisor restarted a node. The fault
// counts as proven only until its first lapse.
type Lapse struct {
	Node  string        `json:"node"`
	From  time.Duration `json:"from"`            // relative to the start of the run
	Until time.Duration `json:"until,omitempty"` // 0 if it outlasted the fault
	Why   string        `json:"why"`
}

// Binary identifies the program that a node runs.
type Binary struct {
	Digest  string `json:"sha256"`            // digest of the process's executable, or of the container image
	Version string `json:"version,omitempty"` // the version that the node reports
}

// A MaintenanceCall records one request for a maintenance operation. Its times are relative to the start of the run.
type MaintenanceCall struct {
	Node    string        `json:"node"`
	Start   time.Duration `json:"start"`
	End     time.Duration `json:"end"`
	Outcome history.Type  `json:"outcome"` // ok, fail or info, as in a history
	Error   string        `json:"error,omitempty"`
	// MayBlock is the timeout of an operation that is declared to block its node, and otherwise 0.
	MayBlock time.Duration `json:"may_block_ns,omitempty"`
	Idle     bool          `json:"idle,omitempty"` // the clients were stopped for it
	// Interrupted means that it had not returned when coup began to kill or pause nodes.
	Interrupted bool `json:"interrupted,omitempty"`
	// Retry means that it repeats a refused operation that had worked before, after the fault was healed and the cluster
	// had acknowledged a new write.
	Retry  bool `json:"retry,omitempty"`
	Unsent bool `json:"unsent,omitempty"` // it failed with ErrNothingToMaintain
	// Effect is what coup has seen the operation do on this cluster, such as a file operation. NoEffect means that it
	// has looked, and seen nothing. Both are set only on successful calls.
	Effect   string `json:"effect,omitempty"`
	NoEffect bool   `json:"no_effect,omitempty"`
}

// AnySucceeded reports whether one of the calls succeeded.
func AnySucceeded(calls []MaintenanceCall) bool {
	return slices.ContainsFunc(calls, func(c MaintenanceCall) bool { return c.Outcome == history.OK })
}

// Kind holds the properties of a fault that checkers need. A run records it for custom faults, because the program that
// checks the run may not know the system that defines them.
type Kind struct {
	Class    string     `json:"class"`
	Halts    bool       `json:"halts,omitempty"`
	Evidence []Evidence `json:"evidence,omitempty"`
	Role     Role       `json:"role,omitzero"`
}

// Custom reports whether the event is that of a system's custom fault, even if a built-in fault has its name.
func (e Event) Custom() bool { return e.Kind != nil || e.Shown != nil }
