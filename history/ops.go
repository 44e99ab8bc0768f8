package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Never is the time of something that did not happen. It is the Return of an operation with an unknown outcome, which
// may take effect at any time after its invocation.
const Never time.Duration = math.MaxInt64

// An Op is an operation: an invocation paired with its completion.
type Op struct {
	Index   int64 // index of the invocation
	Filed   int64 // Event.Filed of the completion, or of the invocation if there is none
	Process int
	F       F
	Key     string
	In      Value         // the argument; nil for a read
	Out     Value         // the result on OK (see F.HasResult); nil if a read found the key absent
	Held    Value         // see Event.Held
	Invoke  time.Duration // since the run began
	Return  time.Duration // Never when Outcome is Info
	Outcome Type          // OK, Fail or Info; Info if there is no completion
	Node    string        // the node that responded or, if none did, the one in Asked
	Asked   string        // the node that the request was sent to, which may have redirected it
	Class   string        // see Event.Class
	// For a read, AskedLease is true if a lease read was allowed, and ByLease is true if the node reported that it
	// served one.
	AskedLease, ByLease bool
	// Attempts is how many times a mutation was sent within a session, or 0 if it was sent only once. Repeated is true
	// if an earlier attempt had taken effect.
	Repeated bool
	Attempts int
	// Completion is the index of the completion, or 0 if there is none.
	Completion int64

	Revision      uint64
	StoreRevision uint64
	Term          uint64
	Error         string
	SQL           string // see Event.SQL
	Forms         string // see Event.Forms
	Findings      string // see Event.Findings
}

// Before reports whether op completed before other was invoked. If the two times are equal, the operations are
// concurrent, unless they belong to the same process, whose operations are sequential.
func (op *Op) Before(other *Op) bool {
	return op.Return < other.Invoke || op.Process == other.Process && op.Index < other.Index && op.Return == other.Invoke
}

// Validate returns a *FormatError unless the events form a valid history:
//
//   - Indexes count up from 0, and time never decreases.
//   - A process has at most one operation in flight, and invokes none after an Info.
//   - Each completion matches its invocation.
func Validate(events []Event) error {
	_, err := Ops(events)
	return err
}

// Ops validates the events, as [Validate] does, and pairs each invocation with its completion. It returns the
// operations in order of invocation.
func Ops(events []Event) ([]Op, error) {
	all := newPairing(len(events)/2 + 1)
	for i := range events {
		if err := all.add(&events[i]); err != nil {
			return nil, &FormatError{Line: i + 1, What: err.Error()}
		}
	}
	return all.ops, nil
}

// A pairing collects the operations of a history from its events.
type pairing struct {
	ops    []Op
	joiner Joiner
	open   map[int]int // position in ops of each process's latest operation
	// from and to bound the invocations of the operations that are kept.
	from, to time.Duration
}

func newPairing(capacity int) *pairing {
	return &pairing{ops: make([]Op, 0, capacity), open: map[int]int{}, from: math.MinInt64, to: Never}
}

func (p *pairing) add(e *Event) error {
	op, err := p.joiner.Take(e)
	if err != nil || op.Invoke < p.from || op.Invoke > p.to {
		return err
	}
	if e.Type == Invoke {
		p.open[op.Process] = len(p.ops)
		p.ops = append(p.ops, *op)
	} else {
		p.ops[p.open[op.Process]] = *op
	}
	return nil
}

// A Joiner pairs invocations with completions in a stream of events. It keeps only the operations that are in flight.
// The zero value is ready to use.
type Joiner struct {
	next int64
	last time.Duration
	live map[int]*latestOp // by process
	dead map[int]uint64    // bit set of the processes that had an Info, 64 per entry
	idle int               // the entries of live that are not open
	free *latestOp         // of a process that was forgotten; may be nil
}

// latestOp is the latest operation of a process.
type latestOp struct {
	Op
	open bool
}

// maxIdle is the number of idle processes that a Joiner remembers. Some histories use a new one for each operation.
const maxIdle = 1000

// Take processes the next event and returns the operation that it invokes or completes. A completed operation is valid
// only until the next call. Take returns an error if the event is inconsistent with the earlier ones, and the Joiner
// should not be used after that.
func (j *Joiner) Take(e *Event) (*Op, error) {
	if j.live == nil {
		j.live, j.dead = make(map[int]*latestOp), make(map[int]uint64)
	}
	if e.Index != j.next {
		return nil, fmt.Errorf("the index is %d, but should be %d", e.Index, j.next)
	}
	if e.Time < j.last {
		return nil, fmt.Errorf("time goes back from %v to %v", j.last, e.Time)
	}
	j.next, j.last = j.next+1, e.Time
	if again := e.Attempts != 0 || e.Repeated; again && (e.Type == Invoke || !e.F.Changes() || e.Attempts < 2) {
		return nil, fmt.Errorf("a %s event of type %s cannot have %d attempts", e.F, e.Type, e.Attempts)
	}
	latest := j.live[e.Process]
	busy := latest != nil && latest.open
	if e.Type == Invoke {
		switch {
		case busy:
			return nil, fmt.Errorf("process %d invokes an operation before its previous one has completed", e.Process)
		case latest == nil && j.dead[e.Process>>6]>>(e.Process&63)&1 == 1:
			return nil, fmt.Errorf("process %d is reused after an operation that completed as info", e.Process)
		case !fits(e.F, e.Value):
			return nil, fmt.Errorf("a %s cannot have the value %v", e.F, e.Value)
		case e.Lease && e.F != Read:
			return nil, fmt.Errorf("a %s cannot use a lease: only a read can", e.F)
		}
		if latest == nil {
			if latest, j.free = j.free, nil; latest == nil {
				latest = new(latestOp)
			}
			j.live[e.Process] = latest
		} else {
			j.idle--
		}
		latest.open = true
		latest.begin(e)
		return &latest.Op, nil
	}
	if !busy {
		return nil, fmt.Errorf("process %d completes an operation that it never invoked", e.Process)
	}
	if err := latest.end(e); err != nil {
		return nil, err
	}
	latest.open = false
	if e.Type == Info {
		j.dead[e.Process>>6] |= 1 << (e.Process & 63)
	}
	if e.Type == Info || j.idle == maxIdle {
		delete(j.live, e.Process)
		j.free = latest
	} else {
		j.idle++
	}
	return &latest.Op, nil
}

// Open returns the operations that have not completed, in order of invocation.
func (j *Joiner) Open() (open []*Op) {
	for _, latest := range j.live {
		if latest.open {
			open = append(open, &latest.Op)
		}
	}
	slices.SortFunc(open, func(a, b *Op) int { return cmp.Compare(a.Index, b.Index) })
	return open
}

// begin replaces the operation with the one that e invokes. A composite literal would be built first and then copied.
func (op *Op) begin(e *Event) {
	*op = Op{}
	op.Index, op.Filed, op.Process = e.Index, e.Filed, e.Process
	op.F, op.Key, op.In, op.Class = e.F, e.Key, e.Value, e.Class
	op.Invoke, op.Return, op.Outcome = e.Time, Never, Info
	op.Node, op.Asked, op.AskedLease = e.Node, e.Node, e.Lease
}

// end records the completion e in the operation.
func (op *Op) end(e *Event) error {
	if e.F != op.F || e.Key != op.Key {
		return fmt.Errorf("process %d invoked a %s of %s but completes a %s of %s", e.Process, op.F, op.Key, e.F, e.Key)
	}
	switch {
	case e.Lease && (op.F != Read || e.Type != OK):
		return fmt.Errorf("a %s that completes as %s cannot use a lease: only a successful read can", e.F, e.Type)
	case e.Held != nil && (op.F != CAS || e.Type != Fail):
		return fmt.Errorf("a %s that completes as %s cannot report a held value: only a failed cas can", e.F, e.Type)
	case op.F.HasResult() && e.Type == OK:
		switch e.Value.(type) {
		case Pair, Change:
			return fmt.Errorf("a %s cannot return %v", e.F, e.Value)
		}
		op.Out = e.Value
	case e.Type == OK && e.Value != nil && !sameArgument(e.Value, op.In): // a completion may omit the argument
		return fmt.Errorf("process %d invoked a %s of %v but completes one of %v", e.Process, op.F, op.In, e.Value)
	}
	op.Filed, op.SQL, op.Forms, op.Findings = e.Filed, e.SQL, e.Forms, e.Findings
	op.Completion, op.Outcome, op.Revision, op.Term, op.Error, op.ByLease = e.Index, e.Type, e.Revision,
		e.Term, e.Error, e.Lease
	op.Attempts, op.Repeated, op.Held, op.StoreRevision = e.Attempts, e.Repeated, e.Held, e.StoreRevision
	if op.F == Dequeue && e.Type == Fail && ReportsEmpty(e.Error) {
		op.Outcome, op.Error = OK, ""
	}
	if e.Node != "" {
		op.Node = e.Node
	}
	if e.Type != Info {
		op.Return = e.Time
	}
	return nil
}

// ReportsEmpty reports whether the error of a dequeue means that the queue was empty. Jepsen's queue tests record that
// as a failure, but it is an observation of the queue like any other result.
func ReportsEmpty(reason string) bool {
	switch strings.ToLower(strings.Trim(reason, `:"`)) {
	case "empty", "exhausted", "empty-queue", "queue-empty":
		return true
	}
	return false
}
