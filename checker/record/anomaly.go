package record

import (
	"fmt"
	"slices"
	"time"
)

// An Anomaly holds the facts behind a [Reason]. Code reads these, and never the reason's text. Every violation and
// every outage has one.
type Anomaly struct {
	Kind AnomalyKind `json:"kind"`
	// Nodes are the nodes involved, the most affected one first: the one that crashed, stopped serving or gave the wrong
	// response. It is empty for an outage of the whole cluster.
	Nodes []string `json:"nodes,omitempty"`
	Key   string   `json:"key,omitempty"`
	// Since is the last good observation and At the first bad one, since the run began. Each is 0 if it is unknown.
	//
	// For a missed write, Since is when the write was acknowledged or seen. For an outage, they are its start and its
	// end, and At is 0 if it outlasted the workload. For a log line whose time is unknown, they enclose it.
	Since time.Duration `json:"since_ns,omitempty"`
	At    time.Duration `json:"at_ns,omitempty"`
	Count int           `json:"count,omitempty"` // number of affected operations or elements; 0 if not counted

	// Rule names the violated invariant, such as I9, or the anomaly of transactions, such as G1c.
	Rule string `json:"rule,omitempty"`
	// Workload is the name of a user's workload, and Operation the type of the operation that went wrong.
	Workload  string `json:"workload,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Message is the text that identifies the anomaly, for the kinds that mention it.
	Message string `json:"message,omitempty"`
	// Code identifies a finding of the SQL client. It determines the first sentence of Message.
	Code string `json:"code,omitempty"`
	// SQL means that the reason's Details end with the statements of the transactions.
	SQL bool `json:"sql,omitempty"`
	// Crash is set for the anomalies of processes. The reason's Details then hold the excerpt of the node's log.
	Crash *Crash `json:"crash,omitempty"`
	// FirstStart lists the crash points that were hit, if the anomaly concerns a cluster that did not survive a crash in
	// its first start. The kind is then AnomalyNoCluster or AnomalyCannotRestart.
	FirstStart []string `json:"first_start,omitempty"`
	// Wording is the sentence from which the former signature is derived, for the kinds that need it. It only keeps
	// known-failure entries matching. [Anomaly.Reason] sets it.
	Wording string `json:"wording,omitempty"`
}

// A Crash holds what a node's process said when it failed. All its strings come from the node or its operating system.
// A line may be truncated, if the reason's Details have the whole line.
type Crash struct {
	Status string `json:"status,omitempty"` // such as "exit status 2"; empty if the node was not seen to exit
	// Line is the log line that matched a pattern for crashes or corrupt state. If there is none, LastLine is the last
	// line that the process logged, and FirstError an earlier one that looks like an error, if any.
	Line       string `json:"line,omitempty"`
	FirstError string `json:"first_error,omitempty"`
	LastLine   string `json:"last_line,omitempty"`
	// Log is the process's recorded output. It is set only if the Details of the reason do not identify the crash.
	Log []string `json:"log,omitempty"`
	// Corrupt holds the lines with which the process reported corrupt state before it exited.
	Corrupt []string `json:"corrupt,omitempty"`
}

// An AnomalyKind identifies what was observed to be wrong. Kinds are stored, so their values never change.
type AnomalyKind string

// The anomalies of processes. Nodes holds the one node, and all but the last have a Crash.
const (
	AnomalyExit          AnomalyKind = "exit"           // it exited unexpectedly
	AnomalyCannotRestart AnomalyKind = "cannot-restart" // it exits at every start
	AnomalyLoggedCrash   AnomalyKind = "logged-crash"   // its log shows a crash, but it was not seen to exit
	AnomalyCorruptState  AnomalyKind = "corrupt-state"  // it logged that its state is corrupt, and kept running
	AnomalyEarlyExit     AnomalyKind = "early-exit"     // it exited as if at its leadership limit, but too early
)

// The anomalies of progress.
const (
	AnomalyNoCluster        AnomalyKind = "no-cluster"         // the cluster did not form
	AnomalyNoProgress       AnomalyKind = "no-progress"        // too few operations succeeded before the first fault
	AnomalyOutage           AnomalyKind = "outage"             // no operation succeeded, or there was no leader
	AnomalyNodeOutage       AnomalyKind = "node-outage"        // one node stopped serving
	AnomalyNotSettled       AnomalyKind = "not-settled"        // the nodes did not converge after the last fault
	AnomalyMaintenance      AnomalyKind = "maintenance-outage" // the maintenance operation in Operation stopped working
	AnomalyOperationOutage  AnomalyKind = "operation-outage"   // one type of operation, or final reads, never succeeded
	AnomalyNodeRefuses      AnomalyKind = "node-refuses"       // one node stopped serving one type of operation
	AnomalyUnfinishedChange AnomalyKind = "unfinished-change"  // a healthy quorum never finished a membership change
	AnomalyMembersDiffer    AnomalyKind = "members-differ"     // voters kept listing different members
	AnomalyUnreliable       AnomalyKind = "unreliable"         // far more requests fail than before the faults
	AnomalySlowStep         AnomalyKind = "slow-step"          // a step of a recipe caused too long an outage
	AnomalyLateNotification AnomalyKind = "late-notification"  // watchers were notified too late
	AnomalyUnexpiredLease   AnomalyKind = "unexpired-lease"    // a session or lock outlasted its silent holder
)

// The anomalies of data.
const (
	AnomalyMissedWrite     AnomalyKind = "missed-write"     // a response does not reflect an earlier write
	AnomalyReadWentBack    AnomalyKind = "read-went-back"   // a counter or session key is older than in an earlier read
	AnomalyLostWrite       AnomalyKind = "lost-write"       // a write is provably gone for good
	AnomalyDivergentReads  AnomalyKind = "divergent-reads"  // two reads fit no single sequence of writes
	AnomalyReorderedWrites AnomalyKind = "reordered-writes" // writes took effect against their real-time order
	AnomalyChangedData     AnomalyKind = "changed-data"     // data changed although no client wrote it
	AnomalyFailedWrite     AnomalyKind = "failed-write"     // a write that failed took effect
	AnomalyUnwrittenValue  AnomalyKind = "unwritten-value"  // a value was read that nobody had written yet
	AnomalyDuplicateWrite  AnomalyKind = "duplicate-write"  // a write took effect twice
	AnomalyNotLinearizable AnomalyKind = "not-linearizable" // no order explains a result, and nothing simpler applies
	AnomalyModel           AnomalyKind = "model"            // the model of Workload rejects a result of Operation
	AnomalyIsolation       AnomalyKind = "isolation"        // transactions show the anomaly in Rule
	AnomalyImpossible      AnomalyKind = "impossible"       // no correct system gives the response in Message
	AnomalyLeaseRead       AnomalyKind = "lease-read"       // not even staleness explains a read from a lease
	AnomalyRevisions       AnomalyKind = "revisions"        // revisions contradict each other
	AnomalyCounterTooHigh  AnomalyKind = "counter-too-high"
	AnomalyWrongTotal      AnomalyKind = "wrong-total"
	AnomalyWrongBalance    AnomalyKind = "wrong-balance"
	AnomalyDuplicateID     AnomalyKind = "duplicate-id"
	AnomalyWatchMissed     AnomalyKind = "watch-missed"
	AnomalyWatchOrder      AnomalyKind = "watch-order"
	AnomalyWatchInvented   AnomalyKind = "watch-invented"
	AnomalyWatchDeletion   AnomalyKind = "watch-deletion" // a watcher saw a deletion that nobody made
	AnomalyLockHeldTwice   AnomalyKind = "lock-held-twice"
	AnomalyMutexHeldTwice  AnomalyKind = "mutex-held-twice" // the same for a lock without fencing tokens
	AnomalyLockNotHeld     AnomalyKind = "lock-not-held"    // a client released a lock that it did not hold
	AnomalyLockNotFree     AnomalyKind = "lock-not-free"    // a free lock was reported as held
	AnomalyTokenOrder      AnomalyKind = "token-order"      // a fencing token did not increase
	AnomalyTokenReset      AnomalyKind = "token-reset"      // the same between two runs on the same data
	AnomalyTokenMissing    AnomalyKind = "token-missing"
	AnomalySessionKeyGone  AnomalyKind = "session-key-gone" // a key was gone while its session was alive
	AnomalySessionKeyKept  AnomalyKind = "session-key-kept" // a key outlived its session
	AnomalyQueueOrder      AnomalyKind = "queue-order"
	AnomalyQueueSkipped    AnomalyKind = "queue-skipped"
)

// The anomalies of guarantees that are weaker than linearizability.
const (
	AnomalyTooStale         AnomalyKind = "too-stale"          // a read is staler than the bound
	AnomalyNonMonotonicRead AnomalyKind = "non-monotonic-read" // a read missed what its session had read
	AnomalyOwnWriteMissed   AnomalyKind = "own-write-missed"   // a read missed a write of its session
	AnomalyNotConverged     AnomalyKind = "not-converged"      // final reads differ
	AnomalyLossNotSuffix    AnomalyKind = "loss-not-suffix"    // a write was lost, but a later one survived
	AnomalyLossTooLong      AnomalyKind = "loss-too-long"      // the lost writes span more than the bound
)

// The anomalies of old versions and their removal.
const (
	AnomalyFalseCompacted  AnomalyKind = "false-compacted"  // a revision at or above the floor was refused
	AnomalyFalseFuture     AnomalyKind = "false-future"     // an acknowledged revision was refused as future
	AnomalyWrongVersion    AnomalyKind = "wrong-version"    // a read at a revision returned another version
	AnomalyWatchEarly      AnomalyKind = "watch-early"      // a watch received a change from before its start
	AnomalyWatchGap        AnomalyKind = "watch-gap"        // a watch skipped compacted changes, and went on
	AnomalyFloorDeletion   AnomalyKind = "floor-deletion"   // a watch missed a deletion at exactly the floor
	AnomalyProgressEarly   AnomalyKind = "progress-early"   // the progress of a watch lies before its start
	AnomalyProgressAhead   AnomalyKind = "progress-ahead"   // a change followed the progress that covers it
	AnomalyRetainedLost    AnomalyKind = "retained-lost"    // an entry is gone that no trim or purge removed
	AnomalyRemovedReturned AnomalyKind = "removed-returned" // an entry was read after its removal
)

// The anomalies of the nodes' own state.
const (
	AnomalyInvariant      AnomalyKind = "invariant"  // the invariant in Rule does not hold
	AnomalyMembership     AnomalyKind = "membership" // membership requests are not linearizable
	AnomalyTwoLeaders     AnomalyKind = "two-leaders"
	AnomalyTermWentBack   AnomalyKind = "term-went-back"
	AnomalyVoteChanged    AnomalyKind = "vote-changed"
	AnomalyDivergentState AnomalyKind = "divergent-state" // replicas differ after the same entry
	AnomalyBreach         AnomalyKind = "breach"          // a fault observed the forbidden behavior in Message
)

// The remaining kinds.
const (
	AnomalyMore         AnomalyKind = "more"          // stands for Count further anomalies of its checker
	AnomalyLostElements AnomalyKind = "lost-elements" // sums up: Count elements are missing from the final reads
	AnomalyOther        AnomalyKind = "other"         // identified by Rule, or else by Message
)

// worded lists the kinds that have a [Anomaly.Wording].
var worded = []AnomalyKind{AnomalyEarlyExit, AnomalyNodeRefuses, AnomalySlowStep, AnomalyReadWentBack, AnomalyLeaseRead,
	AnomalyWrongBalance, AnomalyWatchDeletion, AnomalyMutexHeldTwice, AnomalyLockNotHeld, AnomalyTokenReset,
	AnomalyTokenMissing, AnomalyTwoLeaders, AnomalyTermWentBack, AnomalyVoteChanged, AnomalyDivergentState, AnomalyBreach}

// Reason returns a reason with the anomaly, its time, and a sentence that describes it. It drops empty and repeated
// names from Nodes.
func (a Anomaly) Reason(verdict Verdict, format string, arguments ...any) Reason {
	text := fmt.Sprintf(format, arguments...)
	if a.Wording == "" && slices.Contains(worded, a.Kind) {
		a.Wording = text
	}
	var nodes []string
	for _, node := range a.Nodes {
		if node != "" && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	a.Nodes = nodes
	return Reason{Verdict: verdict, Text: text, Rule: a.Rule, At: a.At, Anomaly: &a}
}
