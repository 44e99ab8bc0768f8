// Package liveness connects a fault that requires progress of a cluster with the run that times and records it.
package liveness

import (
	"context"
	"time"
)

// A Goal is the progress that a connected majority owes.
type Goal int

// The goals.
const (
	Write   Goal = iota // it acknowledges a write
	Change              // it finishes a membership change
	CatchUp             // its members apply what the leader has applied
)

// A Referee is a view of a run that holds the cluster to its goals.
type Referee interface {
	// LivenessDeadline starts the run's limit on outages, extended by grace. It returns nil if the run cannot judge the
	// goal, or has already failed.
	LivenessDeadline(goal Goal, grace time.Duration) Deadline
	// ProbeWrite sends a write to a node, unless an earlier one is still in flight.
	ProbeWrite(node string)
}

// A Deadline is the time limit for one goal.
type Deadline interface {
	// Over reports whether the limit has passed. Time in which the machine was stalled does not count.
	Over() bool
	// Miss records that the goal was not reached. nodes are those at fault, if not all are.
	Miss(detail string, nodes []string)
}

// A Writer is a view of a run that sends writes on behalf of a fault. They are not part of the history.
type Writer interface {
	// CanFlood reports whether the run's workload allows such writes.
	CanFlood() bool
	// Flood sends hundreds of writes to a node that cannot commit them. It returns how many the node did not refuse.
	Flood(ctx context.Context, node string) int
	// FloodBytes sends a few large writes to such a node, which together exceed a usual replication message. It
	// returns their number, which is 0 if the run has no large values.
	FloodBytes(ctx context.Context, node string) int
	// Fill sends count writes to a leader, and waits for each. It gives up after a few seconds.
	Fill(ctx context.Context, leader string, count int)
}
