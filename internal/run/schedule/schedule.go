// Package schedule decides which fault comes next in a run, and when it is healed. It injects nothing itself.
//
// [New] returns the [Schedule] that a [Spec] asks for:
//
//   - fixed: one fault after another, at times that are derived from the seed or were recorded;
//   - overlapping: a fixed schedule for each class of faults, all at once;
//   - recipe: the steps of a recipe, each after the previous one has ended;
//   - adaptive: episodes of the strategies in strategies.go, timed by how the cluster responds;
//   - replay: the recorded faults of an adaptive run, at their recorded times;
//   - reproduction: recorded faults in their recorded states of the cluster, and then the suspects over and over.
//
// All times are on the run's clock, except those of a [nemesis.Planned], which count from the start of the workload.
//
// # Write bursts
//
// Most systems take a snapshot and compact their log only after a certain number of writes. To make that happen sooner,
// clients write in a burst on two occasions: while coup keeps a node down so that the node falls behind, and while coup
// waits for a crash point. During a burst, clients send almost only writes, at a higher rate. They also do during
// kill-all-syncing, which can lose only the writes of a few milliseconds.
//
// A snapshot can also hide a bug, because it replaces a damaged log. So from a torn-write or fail-fsync until the
// follow-up kill, clients slow down. They also do between a burst and its follow-up.
//
// Only the workload registers changes its rate. It keeps a rate that the user has set.
//
// # Conflicting logs
//
// Some bugs need a former leader whose log ends in many entries that were never committed. So during
// kill-isolated-leader and deposed-candidate, the ordinary clients send only writes, and only to the partitioned
// leader. The read-only clients send a few writes to its successor. The usual load resumes just after the fault is
// healed. This happens only in the workload registers, and only if the nodes report their leader.
//
// Clients also write only to the leader during kill-all-stalled, because a stalled follower may be unable to pass on
// the acknowledgment of a write that is then lost.
package schedule

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/strategy"
	"coup/workload"
)

// A Schedule makes the decisions about the faults of one run. It is used by one goroutine. Next, HealAt and Over are
// called only between Begin and the end of the workload, after which the run heals whatever is still active.
type Schedule interface {
	// Lanes returns the lanes, in the order in which they are healed at the end.
	Lanes() []*Lane
	// Next returns the fault that is due in an idle lane. It keeps returning that fault until it has been Injected. If
	// none is due, it returns nil and the latest time at which to ask again, which may be workload.Never. The run also
	// asks after every event.
	Next(l *Lane, now time.Duration) (due *Step, wake time.Duration)
	// Retry reports whether a fault that had to be skipped will be due again. It was first tried at since.
	Retry(l *Lane, since, now time.Duration) bool
	// HealAt returns when to heal a lane's active fault, given what has been observed so far.
	HealAt(l *Lane, now time.Duration) time.Duration
	// Over reports whether the workload should end. expired means that its duration has passed. A schedule may outlast
	// the duration to finish its faults, and a reproduction ends early once the cluster has stopped recovering.
	Over(now time.Duration, expired bool) bool
	// Summary describes what the schedule covered, or which recorded faults it could not inject.
	Summary() Summary

	Observer
}

// An Observer receives the events of a run on which a schedule bases its decisions.
type Observer interface {
	// Begin reports that the warm-up is over, so that faults may start.
	Begin(Baseline)
	// Injected reports the result of the fault that Next returned. The lane is Active unless there is nothing to heal.
	// waited is the time from the first attempt to the last.
	Injected(l *Lane, e nemesis.Event, waited time.Duration)
	// Healing reports that an attempt to heal the lane's fault begins.
	Healing(l *Lane)
	// Healed reports the result of healing. The lane is idle again.
	Healed(l *Lane, install, heal nemesis.Event)
	// Invoked reports that a client operation starts. The run calls the returned function when it completes.
	Invoked() (completed func(op *history.Op, now time.Duration))
	// Polled reports a round of status responses.
	Polled(Status)
}

// A Step is a fault that is due.
type Step struct {
	Planned nemesis.Planned
	Fault   nemesis.Fault // adjusted for this entry of the schedule
}

// A Baseline describes a run at the end of its warm-up.
type Baseline struct {
	Start time.Duration // when the workload began
	Now   time.Duration
	// Reserved is the part of the duration that the run spends outside its workload. Only adaptive schedules have one.
	Reserved time.Duration
	// OneServer means that only one node at a time has served clients.
	OneServer bool
	// LastID is the highest ID that a fault of the run has had so far. Faults that the schedule adds get higher ones.
	LastID int
}

// A Status is the state of the cluster after a round of status requests.
type Status struct {
	Nodes     []string             // the nodes that clients use
	Responses []record.Observation // one for each node
	Changes   []record.Observation // the responses that differ from the node's previous one
	Agreed    bool                 // all nodes responded and follow one leader
	SelfExits int                  // leaders that have exited at their leadership limit
}

// A Summary is what a schedule adds to the verdict of a run that was not cut short.
type Summary struct {
	Gaps  []string // reasons why the run is inconclusive
	Notes []string // for the scope of the verdict
}

// A Run describes the run that a schedule belongs to.
type Run struct {
	Nodes  []string // the initial nodes
	Traits cluster.Traits
	// Coverage holds the model and the operation types by which the coverage of a fault is checked.
	Coverage checker.Options
	// OpTimeout is the timeout of a client operation, and SettleTimeout is how long nodes may take to catch up.
	OpTimeout, SettleTimeout time.Duration
	// Strategies are the system's own strategies.
	Strategies []strategy.Strategy
	// Team divides the opening of an adaptive schedule among several clusters.
	Team Team
	// Notify changes the load that clients generate.
	Notify func(workload.NoticeKind)
	// Healthy probes the cluster, and reports whether the next fault may begin. It becomes true within a bounded time.
	// Nil means always.
	Healthy func(now time.Duration, state Recovery) bool
	// Stalled returns how long the machine has been stalled so far. Nil means never.
	Stalled func() time.Duration
	// Fail reports a harness error, which ends the run.
	Fail func(format string, args ...any)
}

// New returns the schedule of one run.
func New(spec Spec, run Run) Schedule {
	recipe, err := catalogue.FindRecipe(spec.Recipe)
	switch {
	case spec.Adaptive && spec.Reproduce:
		return newReproduction(spec, run)
	case spec.Adaptive && spec.Recorded != nil:
		return newReplay(spec, run)
	case spec.Adaptive:
		return newAdaptive(spec, run)
	case err == nil:
		return newRecipe(spec, run, recipe)
	case spec.Overlap:
		return newOverlapping(spec, run)
	}
	return newFixed(spec, run, &Lane{plan: slices.Clone(spec.Plan())})
}
