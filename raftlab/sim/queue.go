package sim

import (
	"math"
	"slices"
	"time"
)

// never is a time that is never reached.
const never time.Duration = math.MaxInt64

// An event is scheduled work. Events with the same time run in the order in which they were scheduled.
type event struct {
	at  time.Duration
	seq uint64
	work
}

func (e *event) before(f *event) bool { return e.at < f.at || e.at == f.at && e.seq < f.seq }

// queue is a 4-ary min-heap of events.
type queue struct {
	events []event
	seq    uint64
}

// at returns the time of the first event, or never if the queue is empty.
func (q *queue) at() time.Duration {
	if len(q.events) == 0 {
		return never
	}
	return q.events[0].at
}

func (q *queue) push(at time.Duration, x work) {
	q.seq++
	e := event{at, q.seq, x}
	q.events = append(q.events, e)
	h := q.events
	i := len(h) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if !e.before(&h[parent]) {
			break
		}
		h[i] = h[parent]
		i = parent
	}
	h[i] = e
}

func (q *queue) pop() event {
	h := q.events
	first := h[0]
	n := len(h) - 1
	last := h[n]
	q.events = h[:n]
	h = q.events
	i := 0
	for {
		child := 4*i + 1
		if child >= n {
			break
		}
		least := child
		for c := child + 1; c < min(child+4, n); c++ {
			if h[c].before(&h[least]) {
				least = c
			}
		}
		if !h[least].before(&last) {
			break
		}
		h[i] = h[least]
		i = least
	}
	if n > 0 {
		h[i] = last
	}
	return first
}

// deadlines is a FIFO queue of timeouts of one kind. They all have the same duration, so they expire in insertion order
// and need no heap. Items that have already finished are skipped.
type deadlines[T interface{ isOver() bool }] struct {
	all  []deadline[T]
	head int
}

type deadline[T any] struct {
	at time.Duration
	of T
}

func (d *deadlines[T]) push(at time.Duration, of T) {
	if d.head > 1024 && d.head > len(d.all)/2 {
		d.all = slices.Delete(d.all, 0, d.head)
		d.head = 0
	}
	d.all = append(d.all, deadline[T]{at, of})
}

// at returns the time of the first pending deadline, or never.
func (d *deadlines[T]) at() time.Duration {
	for ; d.head < len(d.all); d.head++ {
		if next := &d.all[d.head]; !next.of.isOver() {
			return next.at
		}
	}
	return never
}

// pop removes the first deadline and returns its item.
func (d *deadlines[T]) pop() T {
	d.head++
	return d.all[d.head-1].of
}
