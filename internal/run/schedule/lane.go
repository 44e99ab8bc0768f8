package schedule

import (
	"time"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/workload"
)

// A Lane is a sequence of faults that do not overlap. The run keeps its exported fields up to date.
type Lane struct {
	Class  string  // the class of its faults; empty if it is the only lane
	Busy   bool    // an action on the cluster is in progress
	Active *Active // nil if no fault is active

	plan    []nemesis.Planned
	next    int           // index into plan
	retryAt time.Duration // earliest time for the next fault

	current  nemesis.Planned // the entry of the latest fault
	extended time.Duration   // how long that fault was kept past its planned end
}

// An Active is a fault that has been injected and not yet healed.
type Active struct {
	Install nemesis.Event
	Fault   record.Fault // the checkers' view of it so far
	Healing bool         // healing has begun
	// Incomplete is true while a fault that proceeds in steps has yet to reach all of its targets. Stepped is when the
	// latest of those steps ended, or 0.
	Incomplete bool
	Stepped    time.Duration
	// Load is the load that those steps ask for, if any.
	Load strategy.Load
}

// Idle reports whether the lane has no fault, and none is being injected.
func (l *Lane) Idle() bool { return !l.Busy && l.Active == nil }

// exhausted reports whether all entries of the plan have been injected.
func (l *Lane) exhausted() bool { return l.next == len(l.plan) }

// due returns the next entry if its time has come, and otherwise that time. start is when the workload began.
func (l *Lane) due(start, now time.Duration) (entry *nemesis.Planned, at time.Duration) {
	if l.exhausted() {
		return nil, workload.Never
	}
	if at = max(start+l.plan[l.next].At, l.retryAt); now < at {
		return nil, at
	}
	return &l.plan[l.next], at
}

// advance makes the next entry the current one.
func (l *Lane) advance() {
	l.current, l.extended = l.plan[l.next], 0
	l.next, l.retryAt = l.next+1, 0
}

// Serving returns the nodes that must still serve during the active faults of the lanes. It returns nil if those faults
// may leave no healthy majority.
func Serving(nodes []string, lanes []*Lane, faults map[string]nemesis.Fault) []string {
	var active []record.Fault
	for _, l := range lanes {
		if l.Active == nil {
			continue
		}
		if !faults[l.Active.Install.Fault].KeepsQuorum {
			return nil
		}
		active = append(active, l.Active.Fault)
	}
	return progress.Serving(nodes, active)
}
