// Package runner executes one test run, from starting the cluster to the verdict. It starts the cluster, crashes its
// first start, warms it up, runs the workload under faults, heals them, waits for the nodes to converge, performs final
// reads, and checks the history. Package schedule decides which faults come when. The runner prints nothing,
// and reports its progress to an [Observer].
//
// [Run] executes a single run and stores it in a directory. A [Session] keeps one cluster for several runs. A
// [Trial] is a simulated run that stays in memory.
//
// The core of a run is a single-threaded loop over a [World], and is the same in real and in virtual time. The loop
// itself reads no clock, starts no goroutine and performs no I/O except through the interfaces it is given.
//
// # Overlapping faults
//
// Classes of faults are healed independently. If healing fails twice, no new fault starts until it succeeds. At the end
// of a run, membership faults are healed last, because they need a working majority. The classes have separate queues,
// because a membership change that waits for a quorum would otherwise block the healing of the partition that it is
// waiting on.
//
// Before a fault starts, it reserves the resources that it needs: a node's process or membership, the network links, or
// the set of added nodes. Disk faults and kills both reserve the process, so a node is not killed while its disk is
// slow, but it may be killed while it is partitioned. If a resource is taken, the fault chooses another node, or waits
// and is eventually skipped. Later faults do not overtake it.
package runner

import (
	"context"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/workload"
)

// A World is the environment of a run, and its only clock. Submit, Inject and Observe start an activity and return
// immediately. A later call to Wait calls their done function exactly once, unless the World ends first. A World is
// used by one goroutine.
type World interface {
	// Now returns the time since the run began. It never decreases.
	Now() time.Duration
	// Submit starts a client operation. Each process has at most one in flight.
	Submit(op workload.Op, done func(Completion))
	// Inject acts on the cluster, for example to install a fault. Actions of a lane run one after
	// another. Lanes do not wait for each other, and operations wait for none.
	Inject(lane string, act Action, done func(Injected))
	// Observe requests the status of all nodes concurrently.
	Observe(done func(Round))
	// Wait returns after it has called a done function, or at the given time, or earlier. It
	// returns false if the World has ended. Then no further done function is called.
	Wait(until time.Duration) bool
}

// Completion is the result of an operation. Its Time is taken right after the client returned.
type Completion struct {
	history.Event
	Broken error // the client failed, not the system; this is a harness error
}

// An Action acts on a cluster. Its context is not canceled by an interrupt, so that faults can still be healed.
type Action func(ctx context.Context, c cluster.Cluster, view nemesis.View) error

// Injected is the result of an action.
type Injected struct {
	Start time.Duration // just before the action
	End   time.Duration // just after the action
	Err   error         // the action's error, or its panic
	// Stalled is how long the machine was stalled during the action.
	Stalled time.Duration
}

// excuse describes a machine stall that may explain why the action failed, or returns "" if there was none.
func (i Injected) excuse() string { return record.BlameStall(i.Stalled, i.End-i.Start) }

// A Round is the status of all nodes at one time, together with all exits so far.
type Round struct {
	Nodes []record.Observation // in the order of the nodes
	// Present lists the nodes that clients can use. It is nil if the set of nodes never changes.
	Present []string
	Deaths  []cluster.Death // all unexpected exits so far, unless the cluster reports them itself
	Failure error           // why coup has lost control of the cluster
}
