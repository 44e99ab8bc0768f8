package consistency

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"coup/checker/record"
)

// checkSet checks a set. Each read must contain what had been added before its start. Unless the set is only eventually
// consistent, the reads must also be prefixes of one order of the adds, which respects real time.
func (c *check) checkSet(v view) *record.Reason {
	byDone := v.byDone()
	// before returns the elements that had been added before a moment.
	before := func(at time.Duration) []*write {
		return byDone[:sort.Search(len(byDone), func(i int) bool { return byDone[i].done.at >= at })]
	}
	type sized struct {
		*read
		size int
	}
	var reads []sized
	for _, r := range v.reads {
		if v.hasRead(r) { // a later read may lack what was lost, but must have no holes either
			if w := v.lacking(r, before(r.start), v.window); w != nil {
				return c.missed(v.object, w, r.op, w.op, w.done.op, r.op)
			}
		}
		var newest *write
		size := 0
		for _, w := range r.elements {
			if v.has(w) {
				newest, size = later(newest, w), size+1
			}
		}
		if newest != nil && !c.Eventual.Allowed {
			if w := v.lacking(r, before(newest.op.Invoke), v.window); w != nil {
				return c.skipped(v.object, r, w, newest)
			}
		}
		if v.hasRead(r) {
			reads = append(reads, sized{r, size})
		}
	}
	slices.SortStableFunc(reads, func(a, b sized) int { return cmp.Compare(a.size, b.size) })
	for i := 1; i < len(reads) && !c.Eventual.Allowed; i++ {
		smaller, larger := reads[i-1].read, reads[i].read
		if w := v.lacking(larger, smaller.elements, v.window); w != nil {
			return forked(v.object, smaller, larger, w, v.lacking(smaller, larger.elements, v.window))
		}
	}
	return c.checkSetSessions(v)
}

// byDone returns the writes of a view in the order in which they are known to have taken effect.
func (v view) byDone() []*write {
	all := slices.DeleteFunc(slices.Clone(v.writes), func(w *write) bool { return !v.has(w) })
	slices.SortStableFunc(all, func(a, b *write) int { return cmp.Compare(a.done.at, b.done.at) })
	return all
}

func (c *check) checkSetSessions(v view) *record.Reason {
	type state struct {
		read  *read
		added []*write
	}
	sessions := map[int]state{}
	for _, s := range v.steps {
		if !v.hasStep(s) {
			continue
		}
		now := sessions[s.session]
		if s.write != nil {
			now.added = append(now.added, s.write)
			sessions[s.session] = now
			continue
		}
		if c.MonotonicReads && now.read != nil {
			window := v.window
			if c.viewOf(now.read.op) == c.viewOf(s.op) { // even a lost write must stay visible until the next window
				window = 0
			}
			if w := v.lacking(s.read, now.read.elements, window); w != nil {
				return brokenSession(v.object, record.AnomalyNonMonotonicRead, now.read.op, s.op, w)
			}
		}
		if c.ReadYourWrites {
			if w := v.lacking(s.read, now.added, v.window); w != nil {
				return brokenSession(v.object, record.AnomalyOwnWriteMissed, w.op, s.op, w)
			}
		}
		now.read = s.read
		sessions[s.session] = now
	}
	return nil
}
