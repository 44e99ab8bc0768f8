package model

import (
	"cmp"
	"container/heap"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Watch checks the changes that watchers of registers received.
//
// A Watch operation's In is the first revision requested, or nil for any. Its result is a List of changes, each a List
// of a revision and a value (nil for a deletion). Its Revision is the last one that the response covers, and defaults
// to that of the last change.
//
// Revisions must increase in the order in which changes take effect. A response must contain every change in the range
// that it covers, exactly once and in order, and no change that had not yet been made. The revisions that reads report
// are checked too.
func Watch(ops []history.Op) record.Finding { return each(ops, "watched registers", "", checkWatch) }

// A change is one version of a register.
type change struct {
	value history.Value
	by    *history.Op // the write, or else the first operation that observed it
}

// A report is one response to a watcher.
type report struct {
	op          *history.Op
	first, last int64 // range of revisions that it covers
	received    []int64
}

type watched struct {
	*objectCheck
	changes map[int64]change // by revision
	reports []report
	unknown map[[2]history.Value][]*history.Op   // writes without a revision, by expected and written value
	kinds   map[history.Value][][2]history.Value // the keys of unknown that belong to a cas, by written value
	values  map[history.Value]bool               // values that were or may have been written
}

func checkWatch(j *objectCheck) {
	w := &watched{
		objectCheck: j, changes: make(map[int64]change), values: make(map[history.Value]bool),
		unknown: make(map[[2]history.Value][]*history.Op), kinds: make(map[history.Value][][2]history.Value),
	}
	for _, op := range j.ops {
		if op.F != history.Write && op.F != history.CAS || op.Outcome == history.Fail {
			continue
		}
		old, wanted := hist.Arguments(op)
		w.values[wanted] = true
		if op.Outcome == history.OK && op.Revision > 0 {
			w.learn(int64(op.Revision), wanted, op)
		} else {
			kind := [2]history.Value{old, wanted}
			if w.unknown[kind] == nil && old != nil {
				w.kinds[wanted] = append(w.kinds[wanted], kind)
			}
			w.unknown[kind] = append(w.unknown[kind], op)
		}
	}
	for _, op := range j.ops {
		switch {
		case op.Outcome != history.OK:
		case op.F == history.Watch:
			w.report(op)
		case op.F == history.Read && op.Revision > 0 && w.values[op.Out]:
			w.learn(int64(op.Revision), op.Out, op)
		}
	}
	if len(j.violations) > 0 || j.undecided != "" {
		return
	}
	revisions := slices.Sorted(maps.Keys(w.changes))
	w.complete(revisions)
	if len(j.violations) == 0 {
		w.ordered(revisions)
	}
}

// learn records the value at a revision, and reports a violation if that contradicts an earlier operation.
func (w *watched) learn(revision int64, value history.Value, op *history.Op) {
	known, any := w.changes[revision]
	switch makes := op.F == history.Write || op.F == history.CAS; {
	case !any:
		w.changes[revision] = change{value, op}
	case makes:
		w.addViolation(record.AnomalyRevisions, op, 0,
			"%s had its %s of %s in %s acknowledged at %s with revision %d, which process %d's %s also has.",
			subject(op), op.F, hist.Value(value), w.key, hist.Time(op.Return), revision, known.by.Process, known.by.F)
	case known.value != value:
		saw := "was notified"
		if op.F == history.Read {
			saw = "read"
		}
		w.addViolation(record.AnomalyRevisions, op, 0,
			"%s %s by %s that revision %d of %s is %s; for process %d it was %s.", subject(op), saw,
			hist.Time(op.Return), revision, w.key, hist.Value(value), known.by.Process, hist.Value(known.value))
	}
}

// report records and validates a watch response.
func (w *watched) report(op *history.Op) {
	list, _ := op.Out.(history.List)
	from, _ := op.In.(history.Int)
	r := report{op: op, first: int64(from)}
	before := int64(from) - 1
	for i, element := range list.Elements() {
		revision, value, ok := hist.ParseChange(element)
		if !ok {
			w.undecided = fmt.Sprintf("a watcher received %s, which is not a revision and a value", hist.Value(element))
			return
		}
		if i == 0 && from == 0 {
			r.first = revision
		}
		switch {
		case revision <= before:
			w.addViolation(record.AnomalyWatchOrder, op, 0,
				"%s was notified of revision %d of %s after revision %d, by %s.", subject(op), revision, w.key, before,
				hist.Time(op.Return))
			return
		case value == history.Absent{}:
			w.addViolation(record.AnomalyWatchDeletion, op, 0,
				"%s was notified by %s that %s was deleted, but no client deleted it.", subject(op),
				hist.Time(op.Return), w.key)
			return
		case !w.values[value]:
			w.addViolation(record.AnomalyUnwrittenValue, op, 0,
				"%s was notified by %s that %s became %s, which no client ever wrote.", subject(op),
				hist.Time(op.Return), w.key, hist.Value(value))
			return
		}
		w.learn(revision, value, op)
		before, r.last, r.received = revision, revision, append(r.received, revision)
	}
	if r.last = max(r.last, int64(op.Revision)); from == 0 && len(r.received) == 0 {
		r.first = r.last + 1 // the start of its range is unknown, so it covers nothing
	}
	w.reports = append(w.reports, r)
}

// complete reports responses that omit a change in their range.
func (w *watched) complete(revisions []int64) {
	for _, r := range w.reports {
		from, _ := slices.BinarySearch(revisions, r.first)
		to, _ := slices.BinarySearch(revisions, r.last+1)
		if to-from <= len(r.received) {
			continue
		}
		missed := revisions[from]
		for i := 0; i < len(r.received) && r.received[i] == missed; i++ {
			missed = revisions[from+i+1]
		}
		change := w.changes[missed]
		did := "wrote"
		switch change.by.F {
		case history.Watch:
			did = "was notified of"
		case history.Read:
			did = "read"
		}
		w.addViolation(record.AnomalyWatchMissed, r.op, 0,
			"%s missed revision %d of %s (value %s, which process %d %s), although it had received the surrounding revisions by %s.",
			subject(r.op), missed, w.key, hist.Value(change.value), change.by.Process, did, hist.Time(r.op.Return))
	}
}

// ordered matches the observed changes with the writes that have no revision, and checks that revisions are consistent
// with real time.
func (w *watched) ordered(revisions []int64) {
	order := make([]hist.Ranked, 0, len(w.ops))
	see := func(revision int64, op *history.Op) { // op completes after that change, possibly much later
		seen := *op
		seen.Invoke = hist.Earliest
		order = append(order, hist.Ranked{Rank: int(2*revision + 1), Op: &seen})
	}
	for _, r := range w.reports {
		see(r.last, r.op)
	}
	for _, op := range w.ops {
		if op.F == history.Read && op.Outcome == history.OK && op.Revision > 0 {
			see(int64(op.Revision), op)
		}
	}
	for _, revision := range revisions {
		if by := w.changes[revision].by; by.F == history.Write || by.F == history.CAS {
			order = append(order, hist.Ranked{Rank: int(2 * revision), Op: by})
		}
	}
	// A write was invoked before the completion of every operation that does not precede it.
	slices.SortStableFunc(order, func(a, b hist.Ranked) int { return cmp.Compare(b.Rank, a.Rank) })
	until := make(map[int64]time.Duration, len(revisions))
	next, earliest := 0, record.Never
	for _, revision := range slices.Backward(revisions) {
		for ; next < len(order) && order[next].Rank >= int(2*revision); next++ {
			earliest = min(earliest, order[next].Op.Return)
		}
		until[revision] = earliest
	}
	after := w.after(order)
	covered := w.covered()
	ready := make(map[[2]history.Value]*completionHeap)
	var before change // the previous version, if it is known
	for i, revision := range revisions {
		this := w.changes[revision]
		known := i > 0 && covered(revisions[i-1]+1, revision-1)
		if before.value = nil; known {
			before = w.changes[revisions[i-1]]
		}
		if this.by.F == history.Write || this.by.F == history.CAS {
			if old, _ := hist.Arguments(this.by); known && old != nil && old != before.value {
				w.addViolation(record.AnomalyRevisions, this.by, 0,
					"%s changed %s from %s to %s at %s, although it had become %s right before that.", subject(this.by),
					w.key, hist.Value(old), hist.Value(this.value), hist.Time(this.by.Return), hist.Value(before.value))
				return
			}
			continue
		}
		takeWriter := w.takeWriter(ready, before.value, this.value, func(op *history.Op) bool {
			return op.Invoke <= until[revision] && after[op] < int(2*revision)
		})
		if takeWriter == nil && len(w.kinds[this.value]) > 1 {
			w.undecided = fmt.Sprintf("the result depends on which of several indeterminate cas operations wrote %s, and when",
				hist.Value(this.value))
			return
		}
		if takeWriter == nil {
			w.addViolation(record.AnomalyWatchInvented, this.by, 0,
				"%s was notified by %s that %s became %s at revision %d, but no write of that value can have taken effect then.",
				subject(this.by), hist.Time(this.by.Return), w.key, hist.Value(this.value), revision)
			return
		}
		order = append(order, hist.Ranked{Rank: int(2 * revision), Op: takeWriter})
	}
	if all := hist.Reversals(order); len(all) > 0 {
		r := all[0]
		if r.Earlier.F == history.Watch || r.Earlier.F == history.Read {
			_, value := hist.Arguments(r.Later)
			w.addViolation(record.AnomalyUnwrittenValue, r.Earlier, 0,
				"%s was notified of %s in %s by %s, before its %s began.", subject(r.Earlier), hist.Value(value), w.key,
				hist.Time(r.Earlier.Return), r.Later.F)
			return
		}
		w.addViolation(record.AnomalyRevisions, r.Later, r.Earlier.Return,
			"The revision of %s decreased: %s, and afterward %s, with a lower revision.", w.key,
			hist.Describe(*r.Earlier), hist.Describe(*r.Later))
		return
	}
}

// after returns, for each operation, the rank of the operation that its process completed at the instant of its
// invocation. A write of unknown revision must rank higher.
func (w *watched) after(order []hist.Ranked) map[*history.Op]int {
	ranks := make(map[int64]int)
	for _, r := range order {
		ranks[r.Op.Index] = r.Rank
	}
	after := make(map[*history.Op]int)
	last := make(map[int]*history.Op)
	for _, op := range w.ops {
		if earlier := last[op.Process]; earlier != nil && earlier.Return == op.Invoke {
			after[op] = max(ranks[earlier.Index], after[earlier])
		}
		last[op.Process] = op
	}
	return after
}

// takeWriter picks and consumes a write of unknown revision that can have changed the register from before to value,
// and for which began is true. before is nil if the previous value is unknown. A cas is preferred, because a plain
// write can also explain other changes. maker returns nil if there is no such write.
func (w *watched) takeWriter(ready map[[2]history.Value]*completionHeap, before, value history.Value,
	began func(*history.Op) bool) *history.Op {
	for _, kind := range append(slices.Clip(w.kinds[value]), [2]history.Value{nil, value}) {
		if before != nil && kind[0] != before && kind[0] != nil {
			continue
		}
		able := ready[kind]
		if able == nil {
			able = new(completionHeap)
			ready[kind] = able
		}
		for left := w.unknown[kind]; len(left) > 0 && began(left[0]); left = left[1:] {
			heap.Push(able, left[0])
			w.unknown[kind] = left[1:]
		}
		if able.Len() > 0 {
			return heap.Pop(able).(*history.Op)
		}
	}
	return nil
}

// covered returns a function that reports whether the responses together cover an inclusive range of revisions.
func (w *watched) covered() func(from, to int64) bool {
	slices.SortFunc(w.reports, func(a, b report) int { return cmp.Compare(a.first, b.first) })
	var spans [][2]int64
	for _, r := range w.reports {
		if n := len(spans); r.last < r.first {
			continue
		} else if n > 0 && r.first <= spans[n-1][1]+1 {
			spans[n-1][1] = max(spans[n-1][1], r.last)
		} else {
			spans = append(spans, [2]int64{r.first, r.last})
		}
	}
	return func(from, to int64) bool {
		if from > to {
			return true
		}
		at, _ := slices.BinarySearchFunc(spans, from+1, func(s [2]int64, from int64) int { return cmp.Compare(s[0], from) })
		return at > 0 && spans[at-1][1] >= to
	}
}
