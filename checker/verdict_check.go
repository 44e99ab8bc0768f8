package checker

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"time"

	"coup/history"
)

// MinBefore is the default of Options.MinBefore.
const MinBefore = 20

// Options limit the cost of checking, and specify what a run must demonstrate. Zero values select the defaults.
type Options struct {
	Workers    int           // number of keys checked concurrently; default GOMAXPROCS
	KeyTimeout time.Duration // time limit per key; default 30 s
	Timeout    time.Duration // time limit for all keys; default 5 min
	MaxMemory  int64         // bytes that the searches of all workers may cache; default 1 GiB
	Pages      string        // directory for visualizations of non-linearizable keys; empty for none
	Search     bool          // check registers with Porcupine only
	Once       bool          // skip the Porcupine cross-check where the fast algorithm finds a linearization
	// Model is the data type of the history's objects. If it is empty, a run's objects are registers, and CheckHistory
	// infers the type of each object.
	Model string
	// Initial is the value of every register before its first write, or nil if it is absent. It applies only to a
	// history that is checked by itself.
	Initial history.Value
	// Isolation is the isolation level that the system guarantees, as named in package txn. Empty means the strictest.
	Isolation string

	// Operations are the operation types that the workload generated, and that must succeed; empty for all of the model's.
	Operations []history.F

	Client string        // describes a user-written client; empty for coup's own clients
	MaxGap time.Duration // longest tolerated outage while a quorum is healthy; default 20 s
	// Failover is how long it may take for a new leader to start serving. It is 0 if the system declares no bound.
	Failover time.Duration
	// Restart is how long the cluster may take to serve again after losing its quorum, if that is more than a few
	// seconds.
	Restart       time.Duration
	MinOps        int         // operations of each type required in a fault type's windows; default 5
	MinBefore     int         // successes required before the first fault; default MinBefore
	AllowNoFaults bool        // a run in which no fault was planned may pass
	Members       []string    // the members when no fault is active; empty if unknown
	Lease         *LeaseBound // timing assumptions of leases; nil if there are no lease reads
	LeaseReads    bool        // the workload requested lease reads
	Recipe        *Recipe     // the recipe that the run followed, without its steps; nil if none
	Troubled      bool        // background faults were always active, so progress is required only at the end
	Simulated     bool        // the simulator let the nodes converge at the end and compared their states directly
	// Telling is true if the nodes report their terms, votes and indexes and the revision of each write, as raftnode
	// does. A record that lacks these is then incomplete.
	Telling bool
	// SelfContained reports that the Members can share data only over their links to each other: there is no service
	// beside them. Data that crosses a partition then shows that clients bypassed it.
	SelfContained bool

	lasts   lasting       // minimum lifetime of locks and sessions; nil if unknown
	settled time.Duration // start of the final reads, when all replicas had caught up; 0 if there are none
}

// MaxGap is the default of Options.MaxGap.
const MaxGap = 20 * time.Second

func (o Options) withDefaults() Options {
	o.Workers = cmp.Or(max(0, o.Workers), runtime.GOMAXPROCS(0))
	o.KeyTimeout = cmp.Or(max(0, o.KeyTimeout), 30*time.Second)
	o.Timeout = cmp.Or(max(0, o.Timeout), 5*time.Minute)
	o.MaxMemory = cmp.Or(max(0, o.MaxMemory), 1<<30)
	o.MaxGap = cmp.Or(max(0, o.MaxGap), MaxGap)
	o.MinOps = cmp.Or(max(0, o.MinOps), 5)
	o.MinBefore = cmp.Or(max(0, o.MinBefore), MinBefore)
	return o
}

// Check runs every checker on the evidence and returns the verdict. If ctx ends, the search for linearizations stops.
// The remaining keys are then unknown, and the verdict is at best Inconclusive.
func Check(ctx context.Context, evidence Evidence, options Options) Report {
	findings := find(ctx, evidence, options)
	findings.Canary = Canary()
	return Conclude(evidence, findings, options)
}

// Judge is like [Check], but skips the self-test. Use it to check many runs, and call [Canary] once yourself.
func Judge(ctx context.Context, evidence Evidence, options Options) Report {
	return Conclude(evidence, find(ctx, evidence, options), options)
}

// Findings holds the individual results of the checkers, which [Conclude] combines.
type Findings struct {
	Canary          error // a failed self-test, which means that the checkers cannot be trusted
	Linearizability LinearizabilityResult
	Objects         *Finding // for objects other than registers; nil if the run has none
	Leaders         Finding
	Votes           Finding
	Indexes         *Finding // nil if the nodes do not report comparable indexes
	Revisions       Finding
	States          Finding
	LeaseReads      LeaseReads
	Availability    Finding
	Coverage        Coverage
	Stats           Stats
}

// find runs each checker on the evidence.
func find(ctx context.Context, evidence Evidence, options Options) Findings {
	evidence.split = byKey(evidence.Ops)
	j := judged{evidence: evidence, options: options}
	j.strict, j.excused = excuse(evidence, options)
	j.registers = j.strict
	if model := cmp.Or(options.Model, Register); model != Register {
		j.kinds = byModel(j.strict.Ops, model)
		j.registers.Ops, j.registers.split = j.kinds[Register], nil
	}
	for _, c := range checkers {
		if c.judge != nil {
			c.judge(ctx, &j)
		}
	}
	j.findings.Stats = Summarise(evidence)
	if options.Telling {
		missingReports(&j.findings, evidence, options)
	}
	return j.findings
}

// missingReports adds an unknown result wherever the record lacks data that the nodes always report, so that a check
// that had no data cannot contribute to a pass.
func missingReports(findings *Findings, evidence Evidence, options Options) {
	changes, bare := 0, 0
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && (op.F == history.Write || op.F == history.CAS) {
			changes++
			if op.Revision == 0 || op.Term == 0 {
				bare++
			}
		}
	}
	if bare > 0 {
		findings.Revisions.Unknown = append(findings.Revisions.Unknown, fmt.Sprintf(
			"%d of %d acknowledged writes have no revision or no term, although the nodes report them, so their order was not checked.",
			bare, changes))
	}
	if !evidence.whole() {
		return // an incomplete record is already reported
	}
	votes, applied := false, map[string]bool{}
	answered := map[string]bool{}
	for _, o := range evidence.Observations {
		if o.Error == "" {
			answered[o.Node] = true
			votes = votes || o.Vote != ""
			applied[o.Node] = applied[o.Node] || o.Applied > 0 && o.State != 0
		}
	}
	if len(answered) > 0 && (!votes || termless(evidence.Observations)) {
		findings.Votes.Unknown = append(findings.Votes.Unknown,
			"No vote or term was recorded, although the nodes report them: elections were not checked.")
	}
	for _, node := range options.Members {
		switch {
		case !answered[node]:
			findings.Indexes.Unknown = append(findings.Indexes.Unknown,
				fmt.Sprintf("No status of %s was recorded, so its behavior was not checked.", node))
		case evidence.Timeline.Final > 0 && !applied[node] && !options.Troubled:
			// With background faults, a short-lived member may have had no state to report.
			findings.States.Unknown = append(findings.States.Unknown,
				fmt.Sprintf("%s never reported its state, so it was not compared with other nodes.", node))
		}
	}
}
