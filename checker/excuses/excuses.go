// Package excuses holds the table of excuses: the rules that say when a node may exit, log a crash or not serve. Every
// excuse has an end, and is a pure function of a run's record. A checker puts the excuses that it applied into its
// finding, so that the verdict lists them.
package excuses

import (
	"slices"
	"time"

	"coup/checker/record"
)

// A Duty is something that a node or the cluster must do unless it has an excuse. Its value completes "need not".
type Duty string

// The duties.
const (
	StayUp     Duty = "stay up"
	Restart    Duty = "start again"
	LogNoCrash Duty = "keep its log free of crashes"
	Serve      Duty = "serve"
)

// A Rule is a row of the table.
type Rule struct {
	ID     string // stored in verdicts, so it never changes
	Duties []Duty // what it waives
	// When and Until describe the start and the end of its excuses in Markdown, for the reference.
	When, Until string
	// Grants returns the rule's excuses in a run. It need not set their Rule.
	Grants func(*Timeline) []record.Excuse
	// Covers reports whether an excuse from StayUp or LogNoCrash extends to a symptom within its span. The fault is the
	// excuse's, if it has one.
	Covers func(Symptom, record.Fault) bool
}

// Rules returns the table. If several rules excuse the same thing, the first one applies.
func Rules() []Rule {
	return slices.Concat(
		serviceRules(),
		requestRules(),
		processRules(),
		failoverRules(),
	)
}

// Limits hold what a system declares about itself, and how it was run.
type Limits struct {
	// Leadership is the time after which leaders exit, and ClockOffset the error of its clock beyond which a node may
	// stop. Each is 0 if there is no such limit.
	Leadership, ClockOffset time.Duration
	Continued               bool // the nodes have served in an earlier run

	Members []string // the members when no fault is active; empty if unknown
	// Failover, Restart and Start are how long it may take to serve after the loss of the leader, after the loss of the
	// quorum, and after the start of a process. Each is 0 if the system declares no bound.
	Failover, Restart, Start time.Duration
	MaxOutage                time.Duration // longest tolerated outage while a quorum is healthy
	Background               bool          // a simulator caused faults throughout the workload
}
