// Package startup explains a cluster that has never worked. That is a mistake in the test's setup, such as a wrong
// password or port, and says nothing about the system. The runner records [Facts], and this package judges them.
package startup

import "time"

// Facts describe a cluster that has not worked yet. Durations exclude stalls of the machine.
type Facts struct {
	Waited time.Duration `json:"waited_ns"`
	Ready  time.Duration `json:"ready_ns,omitempty"` // the time that the user has granted for a start; 0 if none
	Port   int           `json:"port"`               // on which the nodes should serve
	Nodes  []Node        `json:"nodes"`
	// Lack says why the cluster has not formed. It is empty once it has.
	Lack       string `json:"lack,omitempty"`
	Operations int    `json:"operations,omitempty"` // how many were tried
	Error      Error  `json:"error,omitzero"`       // their main error
	Crashed    bool   `json:"crashed,omitempty"`    // coup has injected crashes into the first start
	// Grace is how long the nodes may show a mistake that their own initialization can cure, such as a missing user.
	Grace time.Duration `json:"grace_ns,omitempty"`
	// Limit is how long a start may take, whether the user has set that or not. It is 0 if unknown.
	Limit    time.Duration `json:"limit_ns,omitempty"`
	Failover time.Duration `json:"failover_ns,omitempty"` // as declared; 0 if it is not
	// Unchanged is the time since the latest sign of progress: a node began to respond, or the cluster formed.
	Unchanged time.Duration `json:"unchanged_ns,omitempty"`
	Formed    bool          `json:"formed,omitempty"`
	// ReadyRequest is true if the client answers the request ready, so that the nodes need no TCP port.
	ReadyRequest bool `json:"ready_request,omitempty"`
	// Attached is true if the system file does not choose the nodes' arguments, as with a compose file.
	Attached bool `json:"attached,omitempty"`
	// ServesReads is true if only reads have succeeded. Operations and Error then describe the writes.
	ServesReads bool `json:"serves_reads,omitempty"`
}

// A Node holds the facts about one node.
type Node struct {
	ID      string   `json:"id"`
	Error   Error    `json:"error,omitzero"` // of its status requests; zero if it responds
	Sockets []Socket `json:"sockets,omitempty"`
	// Quiet is for how long neither its sockets nor its log have changed. It is 0 if that is unknown.
	Quiet time.Duration `json:"quiet_ns,omitempty"`
	// ServesOn is a port other than Facts.Port on which a read has succeeded, or 0.
	ServesOn int `json:"serves_on,omitempty"`
}
