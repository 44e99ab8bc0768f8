// Package history defines the record of client operations that the checkers analyze, and reads and writes it.
//
// A history is a sequence of [Event] values, with the same semantics as in Jepsen. Each operation has an [Invoke] event
// and at most one completion: [OK] if it took effect, [Fail] if it did not, or [Info] if the outcome is unknown. [Ops]
// validates a history and pairs the events into [Op] values. [F] identifies the type of an operation, and [Value] holds
// its argument or result.
//
// The native file format is JSON Lines; see [Writer], [Decode] and, for large files, [Scan]. [ScanEDN] and [EncodeEDN]
// handle Jepsen's EDN format.
//
// The only coup package that this one imports is plaintext.
package history

import "time"

// A Type indicates whether an event is an invocation or a completion and, for a completion, gives the outcome.
type Type string

// The event types. An operation has one Invoke event and at most one completion. An operation without a completion is
// treated as Info.
const (
	Invoke Type = "invoke"
	OK     Type = "ok"   // took effect exactly once, between invocation and completion
	Fail   Type = "fail" // did not take effect and never will
	Info   Type = "info" // may have taken effect, or may do so later; its process is never used again
)

// An Event is the invocation or completion of an operation. It is one line of history.jsonl.
type Event struct {
	Index int64         `json:"index"` // position in the history, from 0
	Filed int64         `json:"-"`     // index in the source file, if skipped events make it differ; else 0
	Time  time.Duration `json:"-"`     // since the run began, on a monotonic clock
	// Untimed is true if the event had no timestamp. Only the order is then meaningful, and Time is one second per
	// preceding event.
	Untimed bool   `json:"-"`
	Process int    `json:"-"` // a logical client, with at most one operation in flight
	Type    Type   `json:"type"`
	F       F      `json:"f"`
	Key     string `json:"key"`
	// Value is the operation's argument or result. For a read it is nil, except on OK, where it is the value read (nil
	// if the key was absent).
	Value Value `json:"-"`
	// Held is the value that a failed cas found in the register, or Absent if there was none. It is nil if the node did
	// not report it.
	Held Value  `json:"-"`
	Node string `json:"node"` // the node that the request was sent to; on OK, the node that responded
	// Class, on an invocation, names a class of work within the operation type, such as "large-value write". A run
	// requires every class to succeed after the last fault. It is empty for most operations.
	Class string `json:"work_class"`
	// Lease applies to reads. On Invoke it means that a lease read is allowed, and on OK that the node served one.
	Lease bool `json:"lease"`
	// Attempts, on the completion of a mutation, is how many times the request was sent, or 0 if it was sent only once.
	// A client session ensures that it still takes effect at most once. Repeated is true if the response is the stored
	// result of an earlier attempt that had taken effect.
	Attempts int  `json:"attempts"`
	Repeated bool `json:"repeated"`

	// The remaining fields hold what the node reported about the operation. They are set on OK and, if known, on Fail.
	Revision uint64 `json:"revision"` // log index of the write that produced the value; 0 if absent
	// StoreRevision is the store-wide revision that a mutation created or that a read observed. It is 0 if the node
	// does not report it.
	StoreRevision uint64 `json:"store_revision"`
	Term          uint64 `json:"term"`  // the responding node's term
	Error         string `json:"error"` // on Fail and Info, the error's type and text; on OK, anything suspicious

	// SQL, on a completion, holds the statements that the client sent and their results, one per line. It is for people.
	SQL string `json:"-"`
	// Forms, on a completion, names the forms of statements in which the client expressed the operation: all of them on
	// OK, and otherwise those that failed. They are joined with FormSeparator.
	Forms string `json:"statement_forms"`
	// Findings, on a completion whose Error starts with ErrorImpossible, holds the findings of the SQL client as a JSON
	// array. Each has a code, so that no verdict depends on the wording of Error.
	Findings string `json:"-"`
}

// FormSeparator separates the names in Event.Forms.
const FormSeparator = "; "

// ErrorMismatch is the prefix of the Error of a cas that failed because the register held a different value. Such a cas
// went through the log, so its failure is evidence that the register did not hold the expected value.
const ErrorMismatch = "cas_mismatch"

// ErrorHeld appears in the Error of an acquire that failed because another client holds the lock.
const ErrorHeld = "held"

// ErrorLate is the prefix of the Error of an operation that was still waiting for a change long after the node had
// reported that change to other clients.
const ErrorLate = "told_late"

// ErrorDelayedReplica is the prefix of the Error of a comparison of replicas, one of which is configured to apply
// changes later than the operation may wait.
const ErrorDelayedReplica = "delayed_replica"

// ErrorImpossible is the prefix of the Error of an operation whose response no correct system could give, such as
// "no such table" after the table was created. It makes the history invalid, whatever the operation's outcome.
const ErrorImpossible = "impossible_response"
