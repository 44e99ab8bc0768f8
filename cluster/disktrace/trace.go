package disktrace

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"coup/cluster"
)

// A Recording is a set of traces that share a size limit, and that end at the same moment. It is safe for concurrent
// use.
type Recording struct {
	// Limit is the size in bytes at which the recording stops.
	Limit int64

	mu        sync.Mutex
	traces    []*Trace
	size      int64
	end       time.Time // zero until it has stopped
	cause     error
	repeating bool
}

type contextKey struct{}

// NewContext returns a context that asks the environment that starts a cluster with it to record the nodes' disks.
func NewContext(ctx context.Context, r *Recording) context.Context {
	return context.WithValue(ctx, contextKey{}, r)
}

// FromContext returns the recording of NewContext, or nil.
func FromContext(ctx context.Context) *Recording {
	r, _ := ctx.Value(contextKey{}).(*Recording)
	return r
}

// Traces returns the traces in the order in which they were added.
func (r *Recording) Traces() []*Trace {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.traces)
}

// Stop ends the recording early, unless it has ended.
func (r *Recording) Stop(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop(time.Now(), cause)
}

// stop notes that changes from a time on are missing.
func (r *Recording) stop(at time.Time, cause error) {
	if r.end.IsZero() || at.Before(r.end) {
		r.end, r.cause = at, cause
	}
}

// Stopped returns the time up to which the traces are complete, and why the recording has ended early. The time is
// zero if it goes on.
func (r *Recording) Stopped() (end time.Time, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.end, r.cause
}

// Finish ends the recording, so that the traces can be read. It returns the result of Stopped.
func (r *Recording) Finish() (end time.Time, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop(time.Now(), nil)
	for _, t := range r.traces {
		t.flush()
		t.buffer = nil
	}
	return r.end, r.cause
}

// Repeating reports whether the cluster is being started over and over on empty disks. The traces keep only the last
// of those starts.
func (r *Recording) Repeating(repeating bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repeating = repeating
}

// A Trace holds the changes of one node's disk. Each entry has a position, which is its offset in the file.
type Trace struct {
	Node string

	recording *Recording
	path      string
	file      *os.File
	size      int64     // of the file
	buffer    []byte    // entries that are not in the file yet
	buffered  time.Time // of the first of them
	marks     []mark
	repeated  int64 // the position of the first Base while the recording was repeating; 0 for none
	lives     []life
}

// A mark is the position and the time of an entry.
type mark struct {
	position int64
	at       time.Time
}

type life struct {
	from   time.Time
	launch *cluster.Launch // nil if the node left the cluster
}

// NewTrace adds a trace that is stored at path. If the file cannot be created, the recording stops.
func (r *Recording) NewTrace(node, path string) *Trace {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	t := &Trace{Node: node, recording: r, path: path, file: file}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.traces = append(r.traces, t); err != nil {
		r.stop(time.Now(), err)
	}
	return t
}

// flushSize is the number of bytes that a trace buffers.
const flushSize = 256 << 10

// Append adds an entry with the present time. It does nothing once the recording has stopped.
func (t *Trace) Append(e Entry) {
	r := t.recording
	r.mu.Lock()
	defer r.mu.Unlock()
	e.At = time.Now()
	before := len(t.buffer)
	if !r.charge(e.At, int64(len(e.Data))) {
		return
	}
	if before == 0 {
		t.buffered = e.At
	}
	t.buffer = e.appendTo(t.buffer)
	if r.size += int64(len(t.buffer) - before - len(e.Data)); len(t.buffer) >= flushSize {
		t.flush()
	}
}

// charge counts bytes toward the limit, and reports whether the recording goes on.
func (r *Recording) charge(now time.Time, bytes int64) bool {
	if r.end.IsZero() && r.size+bytes > r.Limit {
		r.stop(now, fmt.Errorf("the trace has reached its limit of %d MiB", r.Limit>>20))
	}
	if r.end.IsZero() {
		r.size += bytes
	}
	return r.end.IsZero()
}

// checkSpaceEvery is the number of flushes after which a trace checks the free space.
const checkSpaceEvery = 32

func (t *Trace) flush() {
	if len(t.buffer) == 0 {
		return
	}
	var err error
	if len(t.marks)%checkSpaceEvery == 0 {
		err = CheckSpace(t.path)
	}
	if err == nil {
		_, err = t.file.WriteAt(t.buffer, t.size)
	}
	if err != nil {
		t.recording.stop(t.buffered, err)
	} else {
		t.marks, t.size = append(t.marks, mark{t.size, t.buffered}), t.size+int64(len(t.buffer))
	}
	t.buffer = t.buffer[:0]
}

// AppendBase adds an entry of the kind Base. save must copy the disk to a new directory, and return its size.
func (t *Trace) AppendBase(save func(dir string) (bytes int64, err error)) {
	r := t.recording
	r.mu.Lock()
	t.flush()
	switch {
	case !r.repeating || !r.end.IsZero():
	case t.repeated == 0:
		t.repeated = t.size
	default:
		r.size, t.size = r.size-(t.size-t.repeated), t.repeated
		t.marks = slices.DeleteFunc(t.marks, func(m mark) bool { return m.position >= t.size })
	}
	dir, stopped := fmt.Sprint(t.path, ".base-", t.size), !r.end.IsZero()
	r.mu.Unlock()
	if stopped {
		return
	}
	_ = os.RemoveAll(dir) // save fails if it is still there
	bytes, err := save(dir)
	r.mu.Lock()
	if err != nil {
		r.stop(time.Now(), err)
	}
	r.charge(time.Now(), bytes)
	r.mu.Unlock()
	t.Append(Entry{Kind: Base, Name: dir})
}

// Started notes how the node is being started. A nil launch means that it has left the cluster.
func (t *Trace) Started(launch *cluster.Launch) {
	t.recording.mu.Lock()
	defer t.recording.mu.Unlock()
	if launch != nil { // a start on an image is always a restart
		launch = new(*launch)
		launch.First = false
	}
	if t.recording.end.IsZero() {
		t.lives = append(t.lives, life{time.Now(), launch})
	}
}

// LaunchAt returns how the node would be restarted at a time, and how often it had been started by then. The launch is
// nil if the node was not part of the cluster. Like the remaining methods, it must follow Recording.Finish.
func (t *Trace) LaunchAt(at time.Time) (launch *cluster.Launch, starts int) {
	for i, l := range t.lives {
		initial := i == 0 && l.launch != nil &&
			(l.launch.Begins == cluster.Bootstrap || l.launch.Begins == cluster.Auxiliary)
		if !initial && l.from.After(at) {
			break
		}
		if launch = l.launch; launch != nil {
			starts++
		}
	}
	return launch, starts
}

// Size returns the position after the last entry.
func (t *Trace) Size() int64 { return t.size }

// Read returns a reader that starts at a position.
func (t *Trace) Read(position int64) *Reader {
	return &Reader{Position: position, in: bufio.NewReaderSize(io.NewSectionReader(t.file, position, t.size-position),
		64<<10)}
}

// PositionAt returns the position of the first entry that is not earlier than a time.
func (t *Trace) PositionAt(at time.Time) (int64, error) {
	later, _ := slices.BinarySearchFunc(t.marks, at, func(m mark, at time.Time) int { return m.at.Compare(at) })
	if later == 0 {
		return 0, nil
	}
	for r := t.Read(t.marks[later-1].position); ; {
		position := r.Position
		e, err := r.Next()
		if errors.Is(err, io.EOF) || err == nil && !e.At.Before(at) {
			return position, nil
		} else if err != nil {
			return 0, err
		}
	}
}

// Remove deletes the trace's file.
func (t *Trace) Remove() {
	if t.file != nil {
		_, _ = t.file.Close(), os.Remove(t.path) // the cluster's directory is removed in any case
	}
}
