package checker

import (
	"cmp"
	"slices"
)

// order is an order of the operations of a history, while it is drawn up. An operation gets its place as late as
// possible: when it ends, or another that needs it. One that only looks gets it as soon as it fits.
type order struct {
	*refusals
	draft
	now     moment
	choices []draft // as it stood at the latest times at which there were several successors
	revised int     // how often it went back
}

// draft is an order as far as it was drawn up.
type draft struct {
	at       int      // the event
	held     int32    // by the register
	placed   []int32  // steps, in order
	inserted []insert // among them
	write    int      // where the last write stands in placed
	written  moment   // when it got that moment

	open    []int32 // steps that look, and do not fit yet
	waiting []int32 // the first values of rows, which were not there yet
	spare   []int32 // writes of unknown outcome that nobody needs: they can take effect at any time
	used    int     // of spare
	pick    int     // which successor to take: not the first where that led nowhere
}

// insert is a step that comes before another, by its place in draft.placed.
type insert struct {
	before int
	step   int32
}

// ordered reports whether it found an order that explains all operations. There may be one that it does not find.
func (r *refusals) ordered() bool {
	o := order{refusals: r, draft: draft{held: firstValue, write: -1}}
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

// fits reports whether a step can look at what the register holds.
func (o *order) fits(s *step) bool { return (s.value == o.held) == (s.does == finds) }

func (o *order) add(n int32) {
	o.steps[n].done = true
	o.placed = append(o.placed, n)
}

// end reports whether the step has its place by now.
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

// hold has the register take a value.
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

// begins has the first value of a row replace what the register holds, whose own row comes to its end.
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

// busy reports whether a later operation will find what the register holds, or what cas make of it.
func (o *order) busy() bool { return o.values[o.values[o.held].row].until > o.now }

// reach has the register hold a value, or have held it.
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

// next has the next cas of the row take effect.
func (o *order) next() bool {
	v := &o.values[o.held]
	if v.next == 0 || v.last > o.now {
		return false
	}
	o.hold(v.next)
	return true
}

// insert puts a whole row right before the last write, which hides it.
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

// leave has the register hold another value, whichever does least harm.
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

// successors are the values that can replace the one that the register holds, the best first: a row that leaves the
// register free, and else a spare write. Of rows the one that is due first is best. One that another has to precede is
// none.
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

// remember keeps the latest choices.
func (o *order) remember() {
	const most = 64
	if len(o.choices) == 2*most {
		o.choices = append(o.choices[:0], o.choices[most:]...)
	}
	c := o.draft
	c.at, c.open, c.waiting = int(o.now), slices.Clone(c.open), slices.Clone(c.waiting)
	o.choices = append(o.choices, c)
}

// revise goes back to the latest choice, and has the next successor be taken. It returns the event at which that was.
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
	c.placed, c.inserted = o.placed[:len(c.placed)], o.inserted[:len(c.inserted)] // which have room by now
	o.draft, o.choices, o.revised = c, o.choices[:last], o.revised+1
	o.pick++
	return c.at, true
}

// holds goes through the order, and reports whether it explains each operation, and contradicts no time.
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
	take := func(n int32) bool {
		s := &o.steps[n]
		if s.done || s.end < begun { // it had ended before one began that comes before it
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
			if !take(inserted[0].step) {
				return false
			}
		}
		if !take(n) {
			return false
		}
	}
	return missing == 0
}
