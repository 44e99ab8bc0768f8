// Package workload generates the operations that clients send to the system under test.
//
// A [Workload], which [Find] looks up by name, creates a [Load]. A Load is a [Generator]: it decides which operation to
// invoke next, and when. A [Client] executes each [Op] and returns its completion, which the caller passes back to the
// generator. At the end of a run, the load's [Final] generator reads every object once more.
//
// Every workload is described by a [Definition]. [Register] adds your own, with its own operations and model.
//
// Generators are deterministic: they do no I/O and read no clock. The package depends on package history, but not on
// any environment, fault or checker.
//
// # Exposing lost writes
//
// In the registers workload, coup does two more things when it injects a fault or writes stop:
//
//   - It stops overwriting the most recently written keys. If one of those writes was lost, no later write can hide the
//     loss.
//   - It sends a write to the first node that serves again. If a deposed leader is still serving reads, those reads are
//     now visibly stale.
//
// Some registers are left out of the reads of old keys until the final reads. In many systems a read repairs other
// replicas or fills a cache, which would hide that a replica has lost the key.
//
// A deleted key stays deleted unless it is active. Values are numbers of up to 31 bits. If the client declares
// large-values, some are padded, also to sizes just around powers of two.
//
// # Unknown outcomes
//
// If a write times out, it may or may not have taken effect, and the checker must allow for both. Each such write
// therefore makes more histories look valid, and can hide a real anomaly. coup limits this in two ways:
//
//   - After a few writes with an unknown outcome, it stops using that register, counter, queue or bank, and starts a
//     new one.
//   - In bank and counter, amounts range up to a million. It is then unlikely that some unknown writes add up to
//     exactly the amount of a lost write.
package workload

import (
	"context"
	"time"

	"coup/history"
	"coup/workload/sqlspec"
)

// An Op is an operation for a [Client] to execute.
type Op struct {
	Process int
	F       history.F
	Key     string
	Value   history.Value // the argument; nil for a read
	Node    string        // the node to send the request to
	Lease   bool          // a read that the leader may serve from its lease
	// FollowerRead marks a read that Node serves itself, even if it is not the leader.
	FollowerRead bool

	Patient bool   // use a long timeout even if the usual one is short; see Timeout
	Last    bool   // the process does nothing afterward, as if its client had crashed
	Class   string // see history.Event.Class
	Form    string // one of history.Event.Forms that the client should use; empty for any
}

// WithLongTimeout returns a copy of o that has a long timeout even if the usual one is short. It sets Patient.
func (o Op) WithLongTimeout() Op {
	o.Patient = true
	return o
}

// longTimeout is the minimum timeout of a Patient operation. It allows for the several requests that acquiring a lock
// takes.
const longTimeout = 1500 * time.Millisecond

// Timeout returns the operation's timeout, given the usual timeout of the run.
func (o Op) Timeout(usual time.Duration) time.Duration {
	if o.Class == sqlspec.Audit || o.Class == sqlspec.Comparison {
		return max(usual, auditTimeout)
	}
	if o.F == history.WatchStream {
		request, _ := history.ParseStreamRequest(o.Value)
		open := request.Pause + request.Duration
		usual = max(usual, open+open/8+longTimeout/2) // the kits give up a tenth early
	}
	if o.Patient {
		return max(usual, longTimeout)
	}
	return usual
}

// Invocation returns the event that records the start of the operation.
func (o Op) Invocation(at time.Duration) history.Event {
	return history.Event{
		Time: at, Process: o.Process, Type: history.Invoke, F: o.F, Key: o.Key, Value: o.Value, Node: o.Node, Lease: o.Lease,
		Class: o.Class,
	}
}

// Never is a time that is never reached.
const Never = history.Never

// A Kind tells the caller of Generator.Next what to do.
type Kind int

// The kinds of Next.
const (
	Invoke Kind = iota // invoke Op now
	Wait               // call Next again at time At, or earlier if an operation completes
	Done               // there are no more operations, though those in flight may still complete
)

// Next is the result of Generator.Next.
type Next struct {
	Kind Kind
	Op   Op            // set for Invoke
	At   time.Duration // set for Wait: time since the run began, or Never to wait for a completion
	Err  error         // may be set for Done: the generator itself has failed, which invalidates the run
}

// A Generator decides which operations to invoke, and when. It is deterministic: its results depend only on its seed
// and on the times and completions that it is given. It is not safe for concurrent use.
type Generator interface {
	// Next returns what to do at time now, which is measured from the start of the run and must not decrease. A
	// returned Op counts as invoked.
	Next(now time.Duration) Next
	// Completed reports the completion of an Op that Next returned.
	Completed(history.Event)
	// Ask replaces the nodes that requests are sent to, after nodes have been added or removed. nodes must not be
	// empty.
	Ask(nodes []string)
}

// Fallible is implemented by a Client that can itself break, independently of the system under test.
type Fallible interface {
	// Failure returns the error that has made the client unusable, or nil. Such an error invalidates the run.
	Failure() error
}

// A Client executes operations, one at a time. Each process gets its own new Client. If the Client is an io.Closer, it
// is closed when its process ends.
type Client interface {
	// Do executes op and returns its completion, without Index and Time. It must not retry, and must return Info unless
	// it is certain of the outcome.
	Do(ctx context.Context, op Op) history.Event
}
