package checker

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"time"

	"coup/history"
)

// MinBefore is how many operations must succeed before the first fault, where Options do not say.
const MinBefore = 20

// Options bound what checking may cost and say what a run must have shown. Zero values stand for the
// defaults.
type Options struct {
	Workers    int           // keys checked at once; default GOMAXPROCS
	KeyTimeout time.Duration // for one key; default 30 s
	Timeout    time.Duration // for all keys; default 5 min
	MaxMemory  int64         // bytes that the searches of all workers may remember; default 1 GiB
	Pages      string        // directory for the drawings of broken keys; empty for none
	Search     bool          // Porcupine alone judges registers
	Once       bool          // Porcupine judges registers only where the fast method finds no linearization
	// Model is what the objects of the history are. Empty: registers in a run; in a history by itself, to be found out for
	// each of them.
	Model string
	// Initial is what registers hold before the first write; nil for nothing. It is for a history by itself.
	Initial history.Value
	// Isolation is the level that transactions were promised, as package txn names them; empty for the strictest.
	Isolation string

	// Operations are the operation types that the workload generated, and that must succeed; empty for all of the model's.
	Operations []history.F

	Client string        // what asked the system, if its user wrote it; empty for a client of coup's
	MaxGap time.Duration // without an ok operation while a quorum is healthy; default 20 s
	// Failover is how long it may take until another leader serves; 0 where the system names no bound.
	Failover time.Duration
	// Restart is how long it may take until a cluster serves that had no quorum, where that is more than a few seconds.
	Restart       time.Duration
	MinOps        int         // operations of each kind that a fault's windows must hold; default 5
	MinBefore     int         // ok operations wanted before the first fault; default is the constant
	AllowNoFaults bool        // a run in which no fault was planned may pass
	Members       []string    // that the cluster has when no fault is in force; empty where that is not known
	Lease         *LeaseBound // what leases rest on; nil where no read is answered by one
	LeaseReads    bool        // some reads were to be answered by one
	Recipe        *Recipe     // that was followed, without its steps; nil for none
	Troubled      bool        // things went wrong all along, so that no time but the end was owed any success
	Simulated     bool        // the nodes settled at the end by themselves, in no time, and were compared from within
	// Telling says that the nodes tell their terms, votes and indexes, and the revision of each change: raftnode's do. So
	// what of it is missing was lost.
	Telling bool
	// SelfContained reports that the Members can share data only over their links to each other: there is no service
	// beside them. Data that crosses a partition then shows that clients bypassed it.
	SelfContained bool

	lasts   lasting       // how long locks and sessions last at least; nil where that is not known
	settled time.Duration // when the last reads began, after all replicas had caught up; 0 where there are none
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

// Check runs every checker on the evidence and concludes. A context that ends stops the search for
// linearizations; what was not searched is then unknown, and the verdict no better than inconclusive.
func Check(ctx context.Context, evidence Evidence, options Options) Report {
	findings := find(ctx, evidence, options)
	findings.Canary = Canary()
	return Conclude(evidence, findings, options)
}

// Judge is Check without the canary, for whoever judges many runs and calls Canary once.
func Judge(ctx context.Context, evidence Evidence, options Options) Report {
	return Conclude(evidence, find(ctx, evidence, options), options)
}

// Findings are what the checkers came to, each on its own.
type Findings struct {
	Canary          error // why the checkers are not to be trusted
	Linearizability LinearizabilityResult
	Objects         *Finding // other than registers; nil where the run has none
	Leaders         Finding
	Votes           Finding
	Indexes         *Finding // nil where the nodes' indexes do not belong together
	Revisions       Finding
	States          Finding
	LeaseReads      LeaseReads
	Availability    Finding
	Coverage        Coverage
	Stats           Stats
}

// find has each checker judge the evidence.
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

// missingReports says what nodes always tell, and a record lacks. What was not judged for that is no part of a pass.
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
		return // what a killed run lacks is told already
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
			"No vote and no term is on record, although the nodes tell them: elections were not checked.")
	}
	for _, node := range options.Members {
		switch {
		case !answered[node]:
			findings.Indexes.Unknown = append(findings.Indexes.Unknown,
				fmt.Sprintf("No word of %s is on record: what it did was not checked.", node))
		case evidence.Timeline.Final > 0 && !applied[node] && !options.Troubled:
			// a member that came and went may have had nothing to tell
			findings.States.Unknown = append(findings.States.Unknown,
				fmt.Sprintf("%s never told its state: it was compared with no other.", node))
		}
	}
}
