package history

import "time"

// The prefixes of the Error of an operation that failed because of the revision that it names. The checker verifies
// that the refusal was justified.
const (
	ErrorCompacted = "compacted"       // the store has discarded the revision
	ErrorFuture    = "future_revision" // the store has not reached the revision
)

// A message of a watch is a List of two elements. The first is the revision of a change, or one of these tags.
const (
	// MessageProgress is followed by a revision up to which the watch has received all changes.
	MessageProgress Text = "progress"
	// MessageCompacted ends a watch whose next revision the store has discarded. The second element is not checked.
	MessageCompacted Text = "compacted"
)

// A StreamRequest is the argument of a [WatchStream]. The result has a List of messages for each of its watches.
type StreamRequest struct {
	Starts   []int64       // the first revision of each watch
	Pause    time.Duration // how long the client leaves the stream unread after it has requested the watches
	Duration time.Duration // how long it then reads
	Progress bool          // it requests progress once all watches exist
}

// Value encodes the request as [starts, pause, duration, progress], with times in milliseconds and 0 or 1 for progress.
func (r StreamRequest) Value() Value {
	starts := make([]Value, len(r.Starts))
	for i, start := range r.Starts {
		starts[i] = Int(start)
	}
	var progress Int
	if r.Progress {
		progress = 1
	}
	return ListOf(ListOf(starts...), Int(r.Pause.Milliseconds()), Int(r.Duration.Milliseconds()), progress)
}

// ParseStreamRequest is the inverse of [StreamRequest.Value].
func ParseStreamRequest(v Value) (r StreamRequest, ok bool) {
	list, _ := v.(List)
	parts := list.Elements()
	if len(parts) != 4 {
		return r, false
	}
	starts, _ := parts[0].(List)
	for _, element := range starts.Elements() {
		start, _ := element.(Int)
		r.Starts = append(r.Starts, int64(start))
	}
	pause, _ := parts[1].(Int)
	duration, _ := parts[2].(Int)
	r.Pause, r.Duration = time.Duration(pause)*time.Millisecond, time.Duration(duration)*time.Millisecond
	r.Progress = parts[3] == Int(1)
	return r, r.Value() == v
}

// RevisionArgument returns the revision in the argument of a [ReadAt], [ReadAtAndWrite], [Compact] or [Trim], or 0 if
// there is none. written is the value that a ReadAtAndWrite stores.
func RevisionArgument(v Value) (revision int64, written Value) {
	if list, is := v.(List); is {
		if parts := list.Elements(); len(parts) == 2 {
			v, written = parts[0], parts[1]
		}
	}
	number, _ := v.(Int)
	return int64(number), written
}

// OnRegister returns the part of an operation that concerns the current value of a register, if it has such a part.
func (op *Op) OnRegister() (part Op, ok bool) {
	if part = *op; op.F == ReadAtAndWrite {
		_, part.In = RevisionArgument(op.In)
		part.F, part.Out = Write, nil
	}
	return part, part.F.OfRegister()
}
