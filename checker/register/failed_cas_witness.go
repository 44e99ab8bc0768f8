package register

import (
	"cmp"
	"slices"
)

// An order is a linearization under construction. A write is placed as late as possible: when it completes, or when an
// operation that depends on it completes. An operation that only observes the register is placed as soon as it fits.
type order struct {
	*failedCAS
	draft
	now     moment
	choices []draft // backtracking stack: the states at the latest points with several successors
	revised int     // number of backtracks
}

// A draft is a partial linearization.
type draft struct {
	at       int      // index of the current event
	held     int32    // the register's current value
	placed   []int32  // linearized steps, in order
	inserted []insert // steps inserted among them afterward
	write    int      // position of the last write in placed
	written  moment   // when that write was placed

	open    []int32 // in-flight observing steps that do not fit yet
	waiting []int32 // first values of rows that have been invoked but not placed
	spare   []int32 // unobserved writes of unknown outcome, which can take effect at any time
	used    int     // number of spare writes used
	pick    int     // index of the successor to try; above 0 after backtracking
}

// An insert is a step to be linearized before the step at a position in draft.placed.
type insert struct {
	before int
	step   int32
}

// ordered reports whether it found a linearization. The search is incomplete, so false does not prove a violation.
func (r *failedCAS) ordered() bool {
	o := order{failedCAS: r, held: firstValue, write: -1}
	for at := 0; at < len(r.events); at++ {
		o.now = moment(at)
		if event := r.events[at]; event >= 0 {
			o.begin(event)
		} else if !o.end(^event) {
			last, any := o.revise()
			if !any {
				return false
			}
			at = last - 1
		}
	}
	return o.holds()
}

func (o *order) begin(n int32) {
	s := &o.steps[n]
	v := &o.values[s.value]
	switch s.does {
	case finds, misses:
		if o.fits(s) {
			o.add(n)
		} else {
			o.open = append(o.open, n)
		}
	case writes:
		if v.real {
			o.waiting = append(o.waiting, s.value)
		} else if v.misses == 0 {
			o.spare = append(o.spare, n)
		}
	}
}

// fits reports whether an observing step is consistent with the register's current value.
func (o *order) fits(s *step) bool { return (s.value == o.held) == (s.does == finds) }

func (o *order) add(n int32) {
	o.steps[n].done = true
	o.placed = append(o.placed, n)
}

// end processes a step's completion, and reports whether the step could be placed.
func (o *order) end(n int32) bool {
	s := &o.steps[n]
	switch {
	case s.done || s.does == nothing:
		return true
	case s.does == misses:
		return o.leave() && s.done
	}
	return o.reach(s.value) && s.done
}

// hold places the write of a value, and then the in-flight steps that fit that value.
func (o *order) hold(value int32) {
	o.add(o.values[value].writer)
	o.held = value
	o.open = slices.DeleteFunc(o.open, func(n int32) bool {
		s := &o.steps[n]
		if !s.done && o.fits(s) {
			o.add(n)
		}
		return s.done
	})
}

// begins finishes the current row, and then overwrites the register with the first value of another.
func (o *order) begins(row int32) {
	for o.values[o.held].next != 0 {
		o.hold(o.values[o.held].next)
	}
	if at := slices.Index(o.waiting, row); at >= 0 {
		o.waiting = slices.Delete(o.waiting, at, at+1)
	}
	o.write, o.written = len(o.placed), o.now
	o.hold(row)
}

// busy reports whether a later operation will observe the current value, or a value that cas operations derive from it.
func (o *order) busy() bool { return o.values[o.values[o.held].row].until > o.now }

// reach extends the order so that the register holds the value, or held it earlier.
func (o *order) reach(value int32) bool {
	if row := o.values[value].row; row != o.values[o.held].row {
		if o.busy() {
			return o.insert(row)
		}
		o.begins(row)
	}
	for o.held != value {
		if !o.next() {
			return false
		}
	}
	return true
}

// next places the next cas of the current row.
func (o *order) next() bool {
	v := &o.values[o.held]
	if v.next == 0 || v.last > o.now {
		return false
	}
	o.hold(v.next)
	return true
}

// insert places a whole row directly before the last write, which then hides it.
func (o *order) insert(row int32) bool {
	if o.write < 0 || o.values[row].until > o.written {
		return false
	}
	add := func(n int32) {
		o.steps[n].done = true
		o.inserted = append(o.inserted, insert{o.write, n})
	}
	for at := row; at != 0; at = o.values[at].next {
		add(o.values[at].writer)
		for n := range o.all(o.values[at].finds) {
			add(n)
		}
	}
	o.waiting = slices.DeleteFunc(o.waiting, func(other int32) bool { return other == row })
	return true
}

// leave changes the register to a different value, choosing the one that least constrains later steps.
func (o *order) leave() bool {
	if o.values[o.held].next != 0 {
		return o.next()
	}
	if o.busy() {
		return false
	}
	rows := o.successors()
	if o.pick >= len(rows) {
		return false
	}
	if o.pick+1 < len(rows) {
		o.remember()
	}
	row := rows[o.pick]
	o.pick = 0
	switch v := &o.values[row]; {
	case !v.real && o.steps[v.writer].does == replaces:
		v.from = o.held
		o.hold(row)
		return true
	case !v.real:
		o.used++
	}
	o.begins(row)
	return true
}

// successors returns the values that can replace the current one, best first. A row that no later operation observes is
// best, followed by a spare write. Rows are ordered by when they are due. A row that another waiting row must precede
// is excluded.
func (o *order) successors() (rows []int32) {
	for _, row := range o.waiting {
		until := o.values[row].until
		precedes := func(other int32) bool { return other != row && o.values[other].due < until }
		if until < o.now || !slices.ContainsFunc(o.waiting, precedes) {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b int32) int { return cmp.Compare(o.values[a].due, o.values[b].due) })
	at := 0
	if len(rows) > 0 && o.values[rows[0]].until < o.now {
		at = 1
	}
	if o.used < len(o.spare) {
		rows = slices.Insert(rows, at, o.steps[o.spare[o.used]].value)
	}
	for n, s := range o.all(o.values[o.held].might) {
		if v := &o.values[s.value]; !s.done && !v.real && s.begin < o.now && v.writer == n {
			return slices.Insert(rows, at, s.value)
		}
	}
	return rows
}

// remember pushes the current state for backtracking. Only the most recent states are kept.
func (o *order) remember() {
	const most = 64
	if len(o.choices) == 2*most {
		o.choices = append(o.choices[:0], o.choices[most:]...)
	}
	c := o.draft
	c.at, c.open, c.waiting = int(o.now), slices.Clone(c.open), slices.Clone(c.waiting)
	o.choices = append(o.choices, c)
}

// revise backtracks to the latest choice and selects its next successor. It returns the index of the event at which
// that choice was made.
func (o *order) revise() (at int, any bool) {
	last := len(o.choices) - 1
	if last < 0 || o.revised == len(o.events)/100+1000 {
		return 0, false
	}
	c := o.choices[last]
	for _, n := range o.placed[len(c.placed):] {
		o.steps[n].done = false
	}
	for _, i := range o.inserted[len(c.inserted):] {
		o.steps[i.step].done = false
	}
	c.placed, c.inserted = o.placed[:len(c.placed)], o.inserted[:len(c.inserted)] // reuse the larger arrays
	o.draft, o.choices, o.revised = c, o.choices[:last], o.revised+1
	o.pick++
	return c.at, true
}

// holds verifies the finished order: it must explain every operation and respect real time.
func (o *order) holds() bool {
	missing := 0
	for i := range o.steps {
		s := &o.steps[i]
		s.done = false
		if s.does == finds || s.does == misses || s.does != nothing && s.end != never {
			missing++
		}
	}
	held, begun := int32(firstValue), moment(0)
	apply := func(n int32) bool {
		s := &o.steps[n]
		if s.done || s.end < begun { // it completed before an operation earlier in the order was invoked
			return false
		}
		s.done, begun = true, max(begun, s.begin)
		if s.end != never {
			missing--
		}
		switch s.does {
		case finds:
			return held == s.value
		case misses:
			return held != s.value
		case replaces:
			if held != o.values[s.value].from {
				return false
			}
		}
		held = s.value
		return true
	}
	inserted := o.inserted
	for i, n := range o.placed {
		for ; len(inserted) > 0 && inserted[0].before == i; inserted = inserted[1:] {
			if !apply(inserted[0].step) {
				return false
			}
		}
		if !apply(n) {
			return false
		}
	}
	return missing == 0
}
