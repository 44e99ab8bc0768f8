package checker

import "slices"

// refusals judges a register of which a refused cas did not say what it held, but only that it was not the expected
// value. blocks leaves such a refusal out, and notes here what it finds out about the other operations. What it accuses
// without refusals is a violation with them, too. If it accuses nothing, there are two more steps:
//
//   - violated finds refusals for which there is no place beside the value that they expected.
//   - ordered draws up an order of all operations and then checks it. If it holds, the history is linearizable.
//
// Where neither has an answer, all states of the register have to be followed. Each value that was written has a
// number, which is its moment in values. Steps and values are linked by numbers, and 0 is none, because a history may
// have millions.
type refusals struct {
	steps  []step
	values []heldValue
	events []int32 // the step that begins, or, as ^step, the one that ends
}

// moment is where an event stands in the history, so that no two are equal.
type moment int32

const (
	always moment = -1
	never  moment = 1<<31 - 1
)

// step is an operation.
type step struct {
	index      int64  // in the history
	begin, end moment // end is never where the outcome is unknown
	value      int32  // that it wrote, found, or expected in vain
	another    int32  // the next step in a list of the value's
	does       does
	done       bool // it has its place in the order
}

type does uint8

const (
	nothing  does = iota // that matters
	writes               // whatever the register held
	replaces             // as a cas does
	finds
	misses
)

// firstValue is the number of what the register held before any operation.
const firstValue = 1

// heldValue is a value that the register held, or may have held. Values that were replaced by cas, one after the other,
// make a row.
type heldValue struct {
	writer        int32 // a step
	finds, misses int32 // the last steps that found it and expected it in vain
	might         int32 // the last cas of unknown outcome that expected it
	from, next    int32 // the value that its cas replaced, and the one that a cas made of it
	row           int32 // the first value of its row
	real          bool  // its change took effect

	earliest moment // it cannot have been written before
	first    moment // the first end of a step that wrote or found it: it was there by then
	last     moment // the last beginning of a step that wrote, found or replaced it: it was there still

	due, until moment // first and last of the whole row; set for its first value
}

// newRefusals has room for so many operations.
func newRefusals(ops int) *refusals {
	return &refusals{steps: make([]step, 1, 1+ops), events: make([]int32, 0, 2*ops),
		values: append(make([]heldValue, 0, 2+ops), heldValue{}, heldValue{real: true})}
}

func (r *refusals) now() moment { return moment(len(r.events)) }

// begin enters an operation, and the value that it may write.
func (r *refusals) begin(p *pending) {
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

// end enters that an operation has ended.
func (r *refusals) end(p *pending) {
	r.steps[p.step].end = r.now()
	r.events = append(r.events, ^p.step)
}

// look enters that an operation found a value, or missed it.
func (r *refusals) look(p *pending, does does, value int32) {
	list := &r.values[value].finds
	if does == misses {
		list = &r.values[value].misses
	}
	s := &r.steps[p.step]
	s.does, s.value, s.another = does, value, *list
	*list = p.step
}

// might enters that a cas of unknown outcome may have replaced a value.
func (r *refusals) might(p *pending, value int32) {
	r.steps[p.step].another, r.values[value].might = r.values[value].might, p.step
}

// took enters that a change took effect. from is what a cas replaced.
func (r *refusals) took(value int32, from *written) {
	r.values[value].real = true
	if from != nil {
		r.values[value].from, r.values[from.number].next = from.number, value
	}
}

// all goes through a list of steps.
func (r *refusals) all(first int32) func(func(int32, *step) bool) {
	return func(yield func(int32, *step) bool) {
		for at := first; at != 0 && yield(at, &r.steps[at]); at = r.steps[at].another {
		}
	}
}

// settle finds out when each value was surely there.
func (r *refusals) settle() {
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

// violated returns the operations by which a refusal has no place beside the value that it expected; nil if all have
// one.
//
// A row's changes come one after the other. So a refusal that ended before a value can have been replaced came before
// that value was written, which may leave no place for an earlier refusal. It suffices to look for the earliest places
// from the last value to the first: wherever these are possible, so is the whole.
func (r *refusals) violated() []int64 {
	for i := range r.values {
		if last := &r.values[i]; !last.real || last.next != 0 {
			continue
		}
		over := r.values[i].last // it was not replaced before
		var since []int32        // the steps that show that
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

// at is the step that begins or ends at a moment.
func (r *refusals) at(p moment) int32 { return max(r.events[p], ^r.events[p]) }

// accused are the steps, and the changes that lead from one of their values to the next, by index.
func (r *refusals) accused(steps []int32) []int64 {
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
