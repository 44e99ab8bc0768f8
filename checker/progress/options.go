package progress

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/excuses"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// The defaults of the options with the same names.
const (
	MaxGap    = 20 * time.Second
	MinBefore = 20
)

// Options specify how much progress a run must demonstrate. Zero values select the defaults.
type Options struct {
	Model string // data type of the workload's objects; empty for registers
	// Operations are the operation types that the workload generated, and that must succeed; empty for all of the model's.
	Operations []history.F
	MaxGap     time.Duration // longest tolerated outage while a quorum is healthy; default MaxGap
	// Failover is how long it may take for a new leader to start serving. It is 0 if the system declares no bound.
	Failover time.Duration
	// Restart is how long the cluster may take to serve again after losing its quorum, if that is more than a few
	// seconds.
	Restart time.Duration
	// Start is how long a node may take to serve after its process has started. It is 0 if the system declares no bound.
	Start     time.Duration
	MinOps    int      // operations of each type required in a fault type's windows; default 5
	MinBefore int      // successes required before the first fault; default MinBefore
	Members   []string // the members when no fault is active; empty if unknown
	Troubled  bool     // background faults were always active, so progress is required only at the end
	Simulated bool     // the run took place in a simulator, which has compared the states of the nodes directly
	// SelfContained reports that the Members can share data only over their links to each other.
	SelfContained bool
	// Continued reports that the cluster has served in an earlier run, such as the previous window of a soak.
	Continued bool
	// Servers lists, by operation type, the nodes that served beside others in those earlier runs.
	Servers map[history.F][]string
	// ExpectedErrors holds parts of the internal errors that the system may return without a fault.
	ExpectedErrors []string
}

func (o Options) withDefaults() Options {
	o.MaxGap = cmp.Or(max(0, o.MaxGap), MaxGap)
	o.MinOps = cmp.Or(max(0, o.MinOps), 5)
	o.MinBefore = cmp.Or(max(0, o.MinBefore), MinBefore)
	return o
}

// required returns the operation types that must succeed under each fault. Deletes are too rare for that, and count as
// a class of work instead.
func (o Options) required() []history.F {
	return slices.DeleteFunc(model.Does(o.Model), func(f history.F) bool {
		return len(o.Operations) > 0 && !slices.Contains(o.Operations, f)
	})
}

// maxWait returns how long clients may have to wait for a healthy cluster.
func (o Options) maxWait() time.Duration { return cmp.Or(o.Failover, 5*time.Second) }

// excuses returns the excuses of a run.
func (o Options) excuses(e record.Evidence) *excuses.Timeline {
	return excuses.Build(e, excuses.Limits{Members: o.Members, Failover: o.Failover, Restart: o.Restart, Start: o.Start,
		MaxOutage: o.withDefaults().MaxGap, Background: o.Troubled})
}
