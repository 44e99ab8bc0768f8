// Package history is the record of what clients asked and what they were answered, with its file formats. Every
// checker works on it. Its semantics are Jepsen's. Of the project it imports only plaintext.
package history

import "time"

// Type says how an operation stands.
type Type string

// The types of an event. An operation has one Invoke and at most one of the others; one without
// is as good as Info.
const (
	Invoke Type = "invoke"
	OK     Type = "ok"   // took effect, once, between invocation and completion
	Fail   Type = "fail" // took no effect and never will
	Info   Type = "info" // may have taken effect, or may yet; its process is never used again
)

// Event is one line of history.jsonl.
type Event struct {
	Index int64         `json:"index"` // position in the history, from 0
	Filed int64         `json:"-"`     // its index in a file that counts other events, too; 0 elsewhere
	Time  time.Duration `json:"-"`     // since the run began, on a monotonic clock
	// Untimed: its line has no time. Only the order counts, and Time is a second for each event before it.
	Untimed bool   `json:"-"`
	Process int    `json:"-"` // a logical client; at most one operation at a time
	Type    Type   `json:"type"`
	F       F      `json:"f"`
	Key     string `json:"key"`
	Value   Value  `json:"-"` // of a read: nil, until its OK carries what it read (nil: the key was absent)
	// Held, of a cas that was refused, is what the register held instead, Absent for nothing. It is nil where the node did
	// not say.
	Held Value  `json:"-"`
	Node string `json:"node"` // the node asked; on an OK, the node that answered
	// Class, of an invocation, names a class of work within the operation type, such as "large-value write". A run
	// requires every class to succeed after the last fault. It is empty for most operations.
	Class string `json:"work_class"`
	// Lease, of a read: on Invoke, the leader's lease may answer it; on OK, it did.
	Lease bool `json:"lease"`
	// Attempts, of the completion of a change, are how often it was sent where that was more than once; in a session it
	// takes effect at most once for all that. Repeated: the answer is that of an earlier attempt, which had taken effect.
	Attempts int  `json:"attempts"`
	Repeated bool `json:"repeated"`

	// What the node said of the operation, on OK, and on Fail where it is known.
	Revision uint64 `json:"revision"` // log index of the write that made the value; 0 when absent
	// StoreRevision, over all keys, is that of a change, or how far the store had come that answered a read; 0 where it
	// does not say.
	StoreRevision uint64 `json:"store_revision"`
	Term          uint64 `json:"term"`  // the answering node's term
	Error         string `json:"error"` // on Fail and Info: the error's type, then its text; on OK: what is odd about it
}

// ErrorMismatch begins the Error of a cas that failed because the register held another value. The
// cas went through the log, so the refusal is itself evidence of what the register did not hold.
const ErrorMismatch = "cas_mismatch"

// ErrorHeld is in the Error of an acquire that failed because another client has the lock.
const ErrorHeld = "held"

// ErrorLate begins the Error of an operation that waited for a change, where the node had long told it to others.
const ErrorLate = "told_late"
