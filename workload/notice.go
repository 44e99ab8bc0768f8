package workload

import "time"

// A Notice informs a load of an event in the cluster or the run.
type Notice struct {
	Kind  NoticeKind
	Nodes []string // the nodes that the event concerns
}

// NoticeKind identifies the type of a notice.
type NoticeKind int

// The kinds of Notice.
const (
	FaultInjected NoticeKind = iota // Nodes are the fault's targets
	FaultHealed                     // Nodes are the fault's targets
	NodeDown                        // the node has stopped responding to status requests
	NodeUp                          // the node responds to status requests again
	LeaderElected                   // the node reports that it is the new leader
	// Recovered means that all faults are healed and no more will be injected. The load continues only to show that
	// each class of work succeeds.
	Recovered
	// BurstBegan asks the load to write as much as it can, up to burstFactor times its rate, so that the system compacts
	// its log soon. BurstEnded restores the usual rate and mix. Not every load has bursts.
	BurstBegan
	BurstEnded
	// FocusBegan asks the load to send only writes, and all of them to the current leader, which is about to be
	// partitioned. Its log then grows longer than its successor's, with entries that are never committed. FocusEnded
	// restores the usual load. Only the register load with readers has a focus, because they write at the successor.
	FocusBegan
	FocusEnded
	// LullBegan asks the load to divide its rate by lullFactor, so that the system does not compact its log soon.
	// LullEnded and Recovered restore the usual rate. Only the register load has lulls.
	LullBegan
	LullEnded
	// Quiescing means that the clients are about to be stopped for a maintenance operation.
	Quiescing
	// FallingBehind means that a follower is about to be partitioned until it has missed many writes.
	FallingBehind
	// LeadersChanged gives all nodes that now report being the leader. More than one may mean a split brain.
	LeadersChanged
	// LightBegan asks all clients, including the readers, to divide their rate by up to lightFactor, so that a cluster
	// costs little. LightEnded and Recovered restore the usual rate. Only the register load has light phases.
	LightBegan
	LightEnded
)

// burstFactor is the rate of a load during a burst, as a multiple of Options.Rate.
const burstFactor = 4

// lullFactor is the ratio of Options.Rate to the rate of a load during a lull.
const lullFactor = 4

// lightFactor is the same ratio for a light phase.
const lightFactor = 8

// Listener is a Load that adapts to events in the cluster. It is called from the goroutine that calls Next.
type Listener interface {
	// Notify delivers a notice. now is the time since the run began, and never decreases.
	Notify(now time.Duration, n Notice)
}
