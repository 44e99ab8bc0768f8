// Package workload generates what clients ask, and sends it. A generator says which operation comes next. A client
// carries it out and says how it ended. The package imports only histories, and no environment, fault or checker.
package workload

import (
	"context"
	"time"

	"coup/history"
)

// Op is one operation to ask for.
type Op struct {
	Process int
	F       history.F
	Key     string
	Value   history.Value // nil of a read
	Node    string        // to ask
	Lease   bool          // of a read: the leader's lease may answer it
	Here    bool          // of a read: Node answers it, whoever leads
	Patient bool          // it waits for long, however impatient clients are: see Timeout
	Last    bool          // its client falls silent afterwards, as one that crashes: the process does nothing more
	Class   string        // see history.Event.Class
}

// patience is how long a patient operation waits at least. A lock takes several requests.
const patience = 1500 * time.Millisecond

// Timeout is how long the operation waits for its end, where clients wait for so long.
func (o Op) Timeout(usual time.Duration) time.Duration {
	if o.Patient {
		return max(usual, patience)
	}
	return usual
}

// Invocation is the event that records the start of the operation.
func (o Op) Invocation(at time.Duration) history.Event {
	return history.Event{
		Time: at, Process: o.Process, Type: history.Invoke, F: o.F, Key: o.Key, Value: o.Value, Node: o.Node, Lease: o.Lease,
		Class: o.Class,
	}
}

// Never is a time that does not come.
const Never = history.Never

// Kind says what a generator wants.
type Kind int

// The kinds of Next.
const (
	Invoke Kind = iota // start Op now
	Wait               // nothing before At; a completion may change that, so ask again after one
	Done               // nothing more, ever; what is in flight may still complete
)

// Next is what a generator answers.
type Next struct {
	Kind Kind
	Op   Op            // of Invoke
	At   time.Duration // of Wait: since the run began; Never when only a completion can help
}

// Generator decides what is asked and when. It is pure: what it answers depends on its seed, on the
// times it is given and on what completed. It is used by one goroutine.
type Generator interface {
	// Next takes the time since the run began, which never goes back. An Op that it returns counts
	// as invoked.
	Next(now time.Duration) Next
	// Completed tells the completion of an Op that Next returned.
	Completed(history.Event)
	// Ask gives it other nodes to ask from now on, at least one: some have come, or some have left.
	Ask(nodes []string)
}

// Fallible is a Client that may itself fail, whatever the system does.
type Fallible interface {
	// Failure is why it can do nothing more; nil while it can. A run that meets one is void.
	Failure() error
}

// Client carries out operations, one at a time. A process has a client of its own, made afresh. One that is an
// io.Closer is closed when its process has ended.
type Client interface {
	// Do returns the completion of op, without Index and Time. It never retries, and classes what it
	// cannot prove definite as Info.
	Do(ctx context.Context, op Op) history.Event
}
