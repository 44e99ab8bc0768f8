package history

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// Never marks what did not happen. An operation without a known end may take effect at any later time.
const Never time.Duration = math.MaxInt64

// Op is an operation from its invocation to its end.
type Op struct {
	Index   int64 // of its invocation
	Filed   int64 // of its completion, or of its invocation without one: see Event.Filed
	Process int
	F       F
	Key     string
	In      Value         // what was asked: nil of a read
	Out     Value         // what an OK read found: nil when the key was absent; see F.Answers
	Held    Value         // see Event.Held
	Invoke  time.Duration // since the run began
	Return  time.Duration // Never when Outcome is Info
	Outcome Type          // OK, Fail or Info; Info when nothing was heard of it
	Node    string        // that answered; that was asked, when none did
	Asked   string        // the node that was asked, which may have sent the client to another
	Class   string        // see Event.Class
	// Asked and ByLease, of a read: the leader's lease was to answer it if there was one, and did, by the node's word.
	AskedLease, ByLease bool
	// Completion is the Index of its completion; 0 without one.
	Completion int64
	// Attempts, of a change, are how often it was sent where that was more than once, in a session. Repeated: an earlier
	// attempt had taken effect.
	Attempts int
	Repeated bool

	Revision      uint64
	StoreRevision uint64
	Term          uint64
	Error         string
}

// Before reports whether the operation had ended when another began. What touches is concurrent, but a process does one
// thing after the other, also at one time.
func (op *Op) Before(other *Op) bool {
	return op.Return < other.Invoke || op.Process == other.Process && op.Index < other.Index && op.Return == other.Invoke
}

// Validate reports whether the events make a history: indexes count from 0, time never goes back, a
// process has one operation at a time and none after an Info, and a completion repeats what its
// invocation asked. The error is a *FormatError.
func Validate(events []Event) error {
	_, err := Ops(events)
	return err
}

// Ops validates the events, as Validate does, and joins invocations with completions. Operations
// are in the order of their invocations.
func Ops(events []Event) ([]Op, error) {
	ops := make([]Op, 0, len(events)/2+1)
	var joiner Joiner
	open := make(map[int]int) // process to its operation in ops
	for i := range events {
		op, err := joiner.Take(&events[i])
		if err != nil {
			return nil, &FormatError{Line: i + 1, What: err.Error()}
		}
		if events[i].Type == Invoke {
			open[op.Process] = len(ops)
			ops = append(ops, *op)
		} else {
			ops[open[op.Process]] = *op
		}
	}
	return ops, nil
}

// Joiner joins invocations with completions as events come in. It remembers only what is open.
type Joiner struct {
	next int64
	last time.Duration
	open map[int]*Op
	dead map[int]uint64 // processes that had an Info, 64 in each set
	free []*Op
}

// Take returns the operation that an event begins, or ends, in which case it is valid until the next Take. An error
// says why the event does not fit those before it; none should follow.
func (j *Joiner) Take(e *Event) (*Op, error) {
	if j.open == nil {
		j.open, j.dead = make(map[int]*Op), make(map[int]uint64)
	}
	if e.Index != j.next {
		return nil, fmt.Errorf("index %d, where %d should stand", e.Index, j.next)
	}
	if e.Time < j.last {
		return nil, fmt.Errorf("time goes back from %v to %v", j.last, e.Time)
	}
	j.next, j.last = j.next+1, e.Time
	if again := e.Attempts != 0 || e.Repeated; again && (e.Type == Invoke || !e.F.Changes() || e.Attempts < 2) {
		return nil, fmt.Errorf("a %s %s that was sent %d times", e.F, e.Type, e.Attempts)
	}
	op, busy := j.open[e.Process]
	if e.Type == Invoke {
		switch {
		case busy:
			return nil, fmt.Errorf("process %d invokes while its last operation is open", e.Process)
		case j.dead[e.Process>>6]>>(e.Process&63)&1 == 1:
			return nil, fmt.Errorf("process %d is used again after an info", e.Process)
		case !fits(e.F, e.Value):
			return nil, fmt.Errorf("a %s of value %v", e.F, e.Value)
		case e.Lease && e.F != Read:
			return nil, fmt.Errorf("a %s by lease", e.F)
		}
		if last := len(j.free) - 1; last >= 0 {
			op, j.free = j.free[last], j.free[:last]
		} else {
			op = new(Op)
		}
		*op = Op{
			Index: e.Index, Filed: e.Filed, Process: e.Process, F: e.F, Key: e.Key, In: e.Value,
			Invoke: e.Time, Return: Never, Outcome: Info, Node: e.Node, Asked: e.Node,
			AskedLease: e.Lease, Class: e.Class,
		}
		j.open[e.Process] = op
		return op, nil
	}
	if !busy {
		return nil, fmt.Errorf("process %d completes what it never invoked", e.Process)
	}
	if err := op.end(e); err != nil {
		return nil, err
	}
	delete(j.open, e.Process)
	j.free = append(j.free, op)
	if e.Type == Info {
		j.dead[e.Process>>6] |= 1 << (e.Process & 63)
	}
	return op, nil
}

// Open are the operations that have not ended, by invocation.
func (j *Joiner) Open() []*Op {
	return slices.SortedFunc(maps.Values(j.open), func(a, b *Op) int { return cmp.Compare(a.Index, b.Index) })
}

// end completes the operation.
func (op *Op) end(e *Event) error {
	if e.F != op.F || e.Key != op.Key {
		return fmt.Errorf("process %d invoked a %s of %s and completes a %s of %s", e.Process, op.F, op.Key, e.F, e.Key)
	}
	switch {
	case e.Lease && (op.F != Read || e.Type != OK):
		return fmt.Errorf("a %s %s by lease", e.F, e.Type)
	case e.Held != nil && (op.F != CAS || e.Type != Fail):
		return fmt.Errorf("a %s %s that says what the register held instead", e.F, e.Type)
	case op.F.Answers() && e.Type == OK:
		switch e.Value.(type) {
		case Pair, Change:
			return fmt.Errorf("a %s that found %v", e.F, e.Value)
		}
		op.Out = e.Value
	case e.Type == OK && e.Value != op.In && e.Value != nil: // a completion need not repeat what was asked
		return fmt.Errorf("process %d invoked a %s of %v and completes one of %v", e.Process, op.F, op.In, e.Value)
	}
	op.Filed = e.Filed
	op.Completion, op.Outcome, op.Revision, op.Term, op.Error, op.ByLease = e.Index, e.Type, e.Revision,
		e.Term, e.Error, e.Lease
	op.Attempts, op.Repeated, op.Held, op.StoreRevision = e.Attempts, e.Repeated, e.Held, e.StoreRevision
	if e.Node != "" {
		op.Node = e.Node
	}
	if e.Type != Info {
		op.Return = e.Time
	}
	return nil
}
