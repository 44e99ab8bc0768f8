package register

import "slices"

// failedCAS checks a register with failed cas operations that report only a mismatch, and not the value found. blocks
// ignores these operations, and records here what it learns about the others. A violation that blocks finds without
// them is also a violation with them. If it finds none, two more steps follow:
//
//   - violated looks for a failed cas that cannot be linearized before or after the lifetime of the value that it
//     expected.
//   - ordered constructs an order of all operations and verifies it. If that succeeds, the history is linearizable.
//
// If neither step decides, all states of the register must be tracked; see frontier.
//
// A history may have millions of steps and values, so they refer to each other by their indexes in steps and values.
// Index 0 means none.
type failedCAS struct {
	steps  []step
	values []heldValue
	events []int32 // a step's invocation, or its completion as ^step
}

// A moment is an event's position in the history. Unlike times, moments are unique.
type moment int32

const (
	always moment = -1
	never  moment = 1<<31 - 1
)

// A step is an operation.
type step struct {
	index      int64  // its Index in the history
	begin, end moment // end is never if the outcome is unknown
	value      int32  // the value that it wrote, observed, or expected and did not find
	another    int32  // next step in one of the value's linked lists
	does       does
	done       bool // it has been placed in the order
}

type does uint8

const (
	nothing  does = iota // has no relevant effect
	writes               // writes unconditionally
	replaces             // is a cas
	finds
	misses
)

// firstValue is the index of the register's initial value.
const firstValue = 1

// A heldValue is a value that the register held or may have held. A chain of values, each replaced with the next by a
// cas, is called a row.
type heldValue struct {
	writer        int32 // the step that wrote it
	finds, misses int32 // lists of the steps that observed it, and that expected it but did not find it
	might         int32 // list of the cas operations of unknown outcome that expected it
	from, next    int32 // previous and next value in its row
	row           int32 // the first value of its row
	real          bool  // its write took effect

	earliest moment // it cannot have been written earlier
	first    moment // earliest completion of a step that wrote or observed it; it was present by then
	last     moment // latest invocation of a step that wrote, observed or replaced it; it was still present

	due, until moment // first and last of the whole row; set only for its first value
}

// newFailedCAS returns a refusals with capacity for the given number of operations.
func newFailedCAS(ops int) *failedCAS {
	return &failedCAS{steps: make([]step, 1, 1+ops), events: make([]int32, 0, 2*ops),
		values: append(make([]heldValue, 0, 2+ops), heldValue{}, heldValue{real: true})}
}

func (r *failedCAS) now() moment { return moment(len(r.events)) }

// begin records an invocation, and the value that the operation may write.
func (r *failedCAS) begin(p *pending) {
	p.step = int32(len(r.steps))
	s := step{index: p.index, begin: r.now(), end: never}
	if p.written != nil {
		p.written.number = int32(len(r.values))
		s.does, s.value = writes, p.written.number
		if p.old != nil {
			s.does = replaces
		}
		r.values = append(r.values, heldValue{writer: p.step})
	}
	r.steps = append(r.steps, s)
	r.events = append(r.events, p.step)
}

// end records a completion.
func (r *failedCAS) end(p *pending) {
	r.steps[p.step].end = r.now()
	r.events = append(r.events, ^p.step)
}

// recordObservation records that an operation observed a value, or expected it and did not find it.
func (r *failedCAS) recordObservation(p *pending, does does, value int32) {
	list := &r.values[value].finds
	if does == misses {
		list = &r.values[value].misses
	}
	s := &r.steps[p.step]
	s.does, s.value, s.another = does, value, *list
	*list = p.step
}

// might records that a cas of unknown outcome may have replaced a value.
func (r *failedCAS) might(p *pending, value int32) {
	r.steps[p.step].another, r.values[value].might = r.values[value].might, p.step
}

// took records that a write took effect. For a cas, from is the value that it replaced.
func (r *failedCAS) took(value int32, from *written) {
	r.values[value].real = true
	if from != nil {
		r.values[value].from, r.values[from.number].next = from.number, value
	}
}

// all iterates over a linked list of steps.
func (r *failedCAS) all(first int32) func(func(int32, *step) bool) {
	return func(yield func(int32, *step) bool) {
		for at := first; at != 0 && yield(at, &r.steps[at]); at = r.steps[at].another {
		}
	}
}

// settle computes the period in which each value was certainly present.
func (r *failedCAS) settle() {
	for i := firstValue; i < len(r.values); i++ {
		v := &r.values[i]
		v.earliest, v.first, v.last = r.steps[v.writer].begin, r.steps[v.writer].end, r.steps[v.writer].begin
		if i == firstValue {
			v.earliest, v.first, v.last = always, always, always
		}
		for _, s := range r.all(v.finds) {
			v.first, v.last = min(v.first, s.end), max(v.last, s.begin)
		}
		if v.next != 0 {
			v.last = max(v.last, r.steps[r.values[v.next].writer].begin)
		}
	}
	for i := firstValue; i < len(r.values); i++ {
		row := &r.values[i]
		if row.from != 0 {
			continue
		}
		row.due, row.until = never, always
		for at := int32(i); at != 0; at = r.values[at].next {
			v := &r.values[at]
			v.row, v.earliest = int32(i), max(v.earliest, row.until)
			row.due, row.until = min(row.due, v.first), max(row.until, v.last)
		}
	}
}

// violated returns operations that prove that a failed cas fits neither before nor after the lifetime of the value that
// it expected. It returns nil if every failed cas fits.
//
// The writes of a row are sequential. So a failed cas that completed before its value can have been replaced must
// precede the write of that value, which in turn may leave no room for an earlier failed cas. It suffices to compute
// the earliest positions from the last value back to the first: if those are feasible, so is the whole row.
func (r *failedCAS) violated() []int64 {
	for i := range r.values {
		if last := &r.values[i]; !last.real || last.next != 0 {
			continue
		}
		over := r.values[i].last // the value was not replaced before this moment
		var since []int32        // the steps that prove it
		for at := int32(i); at != 0; at = r.values[at].from {
			v := &r.values[at]
			written := v.earliest
			var by int32
			for n, s := range r.all(v.misses) {
				if s.end < over && s.begin > written {
					written, by = s.begin, n
				}
			}
			if by == 0 {
				over, since = written, nil
				continue
			}
			if len(since) == 0 {
				since = append(since, r.at(over))
			}
			since = append(since, by)
			if v.first == always {
				return r.accused(since)
			}
			if written > v.first {
				return r.accused(append(since, r.at(v.first)))
			}
			over = written
		}
	}
	return nil
}

// at returns the step that is invoked or completes at a moment.
func (r *failedCAS) at(p moment) int32 { return max(r.events[p], ^r.events[p]) }

// accused returns the history Indexes of the steps and of the writes that connect their values.
func (r *failedCAS) accused(steps []int32) []int64 {
	involved := make(map[int32]bool)
	for _, n := range steps {
		involved[r.steps[n].value] = true
	}
	at := r.values[r.steps[steps[0]].value].row
	for !involved[at] {
		at = r.values[at].next
	}
	for left := len(involved); left > 0; at = r.values[at].next {
		if involved[at] {
			left--
		}
		steps = append(steps, r.values[at].writer)
	}
	var indexes []int64
	for _, n := range steps {
		if n != 0 {
			indexes = append(indexes, r.steps[n].index)
		}
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}
