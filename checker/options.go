package checker

import (
	"time"

	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// MinBefore is the default of Options.MinBefore.
const MinBefore = progress.MinBefore

// Options limit the cost of checking, and specify what a run must demonstrate. Zero values select the defaults.
type Options struct {
	Workers    int           // number of keys checked concurrently; default GOMAXPROCS
	KeyTimeout time.Duration // time limit per key; default 30 s
	Timeout    time.Duration // time limit for all keys; default 5 min
	MaxMemory  int64         // bytes that the searches of all workers may cache; default 1 GiB
	Pages      string        // directory for visualizations of non-linearizable keys; empty for none
	Search     bool          // check registers with Porcupine only
	// SkipCrossCheck skips the Porcupine cross-check of a register for which the fast algorithm finds a linearization.
	SkipCrossCheck bool
	// Model is the data type of the history's objects. If it is empty, a run's objects are registers, and CheckHistory
	// infers the type of each object.
	Model string
	// Initial is the value of every register before its first write, or nil if it is absent. It applies only to a
	// history that is checked by itself.
	Initial history.Value
	// Isolation is the isolation level that the system guarantees, as named in package txn. Empty means the strictest.
	Isolation string
	// Consistency is what registers and sets guarantee, such as "stale-reads=5s". Empty means linearizability, and so
	// does an invalid one.
	Consistency string
	// LossWindows are the periods in which a failover or power loss happened, if Consistency allows a loss then. If it
	// is nil, they are taken from the faults and observations of a run.
	LossWindows []record.Span
	// Queue is what the system's queues guarantee.
	Queue model.QueueGuarantee
	// AutoCompacts declares that the store discards old revisions by itself.
	AutoCompacts bool
	// ExpectedErrors holds parts of the internal errors that the system may return without a fault.
	ExpectedErrors []string

	// Operations are the operation types that the workload generated, and that must succeed; empty for all of the model's.
	Operations []history.F

	Client string        // describes a user-written client; empty for coup's own clients
	MaxGap time.Duration // longest tolerated outage while a quorum is healthy; default 20 s
	// Failover is how long it may take for a new leader to start serving. It is 0 if the system declares no bound.
	Failover time.Duration
	// Restart is how long the cluster may take to serve again after losing its quorum, if that is more than a few
	// seconds.
	Restart time.Duration
	// Start is how long a node may take to serve after its process has started. It is 0 if the system declares no bound.
	Start         time.Duration
	MinOps        int                  // operations of each type required in a fault type's windows; default 5
	MinBefore     int                  // successes required before the first fault; default MinBefore
	AllowNoFaults bool                 // a run in which no fault was planned may pass
	Members       []string             // the members when no fault is active; empty if unknown
	Lease         *register.LeaseBound // timing assumptions of leases; nil if there are no lease reads
	LeaseReads    bool                 // the workload requested lease reads
	Recipe        *progress.Recipe     // the recipe that the run followed, without its steps; nil if none
	Troubled      bool                 // background faults were always active, so progress is required only at the end
	Simulated     bool                 // the simulator let the nodes converge at the end and compared their states directly
	// ReportsRaftState is true if the nodes report their terms, votes and indexes and the revision of each write, as
	// raftnode does. A record that lacks these is then incomplete.
	ReportsRaftState bool
	// SelfContained reports that the Members can share data only over their links to each other: there is no service
	// beside them. Data that crosses a partition then shows that clients bypassed it.
	SelfContained bool
	// Continued reports that the cluster has served in an earlier run, such as the previous window of a soak.
	Continued bool
	// Servers lists, by operation type, the nodes that served beside others in those earlier runs.
	Servers map[history.F][]string
}

// MaxGap is the default of Options.MaxGap.
const MaxGap = progress.MaxGap

// guarantees returns the options that package model uses.
func (o Options) guarantees() model.Guarantees {
	return model.Guarantees{Isolation: o.Isolation, Queue: o.Queue, AutoCompacts: o.AutoCompacts}
}

// forRegister returns the options that package register uses.
func (o Options) forRegister() register.Options {
	return register.Options{
		Workers: o.Workers, KeyTimeout: o.KeyTimeout, Timeout: o.Timeout, MaxMemory: o.MaxMemory, Pages: o.Pages,
		Search: o.Search, SkipCrossCheck: o.SkipCrossCheck, Initial: o.Initial, Lease: o.Lease,
	}
}

// forProgress returns the options that package progress uses.
func (o Options) forProgress() progress.Options {
	return progress.Options{
		Model: o.Model, Operations: o.Operations, MaxGap: o.MaxGap, Failover: o.Failover, Restart: o.Restart,
		MinOps: o.MinOps, MinBefore: o.MinBefore, Members: o.Members, Troubled: o.Troubled,
		SelfContained: o.SelfContained, Continued: o.Continued, Start: o.Start, Simulated: o.Simulated,
		Servers: o.Servers, ExpectedErrors: o.ExpectedErrors,
	}
}

// forRaftState returns the options that package raftstate uses.
func (o Options) forRaftState() raftstate.Options {
	return raftstate.Options{Members: o.Members, Troubled: o.Troubled, Simulated: o.Simulated}
}
