package model

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// retention names the model of logs whose oldest entries clients remove.
//
// The revisions order the entries, so the state of a log is a range of positions: from its head, which is the number of
// removed entries, to its end. A read must return such a range. Its head and its end may be from different moments of
// the read, because most systems deliver a log in pieces.
const retention = "retention"

func checkRetention(ops []history.Op) record.Finding {
	positions := slices.ContainsFunc(ops, func(op history.Op) bool {
		return op.F == history.Read && op.Revision > 0 && len(hist.Elements(op.Out)) == 0
	})
	var skipped []string
	finding := each(ops, "trimmed logs", "", func(j *objectCheck) {
		if !(trimmedLog{versionIndex: newVersionIndex(j), positions: positions}).check() && j.undecided == "" {
			skipped = append(skipped, j.key)
		}
	})
	return withSkipped(finding, skipped)
}

// A headRange bounds the head that a read observed, or that a trim or purge sets.
type headRange struct {
	op        *history.Op
	low, high int
}

type trimmedLog struct {
	*versionIndex
	positions bool            // the client reports the last position even of an empty log, so 0 is a position too
	ends      milestones      // the lowest possible end after each response
	requested []time.Duration // by position: when the last of the entries up to there was requested
}

// check returns false if it could not compare the reads with the entries.
func (l trimmedLog) check() (completed bool) {
	for _, op := range l.ops {
		if op.F == history.Publish {
			l.addWrite(op, op.In)
		}
	}
	if l.undecided != "" {
		return false
	}
	listed := map[*history.Op][]int64{} // the revisions in each read
	for _, op := range l.ops {
		for _, entry := range hist.Elements(op.Out) {
			revision, value, ok := hist.ParseChange(entry)
			if !ok || value == (history.Absent{}) {
				l.undecided = fmt.Sprintf("a read returned %s, which is not a revision and a value", hist.Value(entry))
				return false
			}
			if n := len(listed[op]); n > 0 && revision <= listed[op][n-1] {
				l.report(record.AnomalyReorderedWrites, op, 0, "returned revision %d after %d", revision, listed[op][n-1])
			}
			l.learn(revision, value, op)
			listed[op] = append(listed[op], revision)
		}
	}
	if !l.finish() || !l.checkLastPositions() {
		return false
	}
	l.ends, l.requested = l.indexEnds()
	var reads, removals []headRange
	for _, op := range l.ops {
		switch {
		case op.F == history.Read && op.Outcome == history.OK:
			reads = append(reads, l.checkRead(op, listed[op]))
		case op.F == history.Purge && op.Outcome != history.Fail:
			removals = append(removals, l.endDuring(op))
		case op.F == history.Trim && op.Outcome != history.Fail:
			revision, _ := history.RevisionArgument(op.In)
			end, below := l.endDuring(op), l.countBelow(revision)
			removals = append(removals, headRange{op, min(end.low, below), min(end.high, below)})
		}
	}
	if l.checkExplained(reads, removals); !l.reported[record.AnomalyRetainedLost] {
		l.checkRemoved(reads, slices.Concat(removals, reads))
	}
	return true
}

// checkLastPositions checks the last position of the log, if reads report it, and returns whether that holds. Positions
// that restart after a purge would otherwise show only if the log gets another entry.
func (l trimmedLog) checkLastPositions() bool {
	var witnessed []milestone
	for _, v := range l.sorted {
		witnessed = append(witnessed, milestone{v.witness.Return, v.revision, v.witness})
	}
	reached := rising(witnessed)
	for _, op := range l.ops {
		reported := op.Revision > 0 || l.positions && len(hist.Elements(op.Out)) == 0
		if op.F != history.Read || op.Outcome != history.OK || !reported {
			continue
		}
		if m := reached.before(op.Invoke); int64(op.Revision) < m.revision {
			l.report(record.AnomalyRevisions, op, m.at,
				"reported the last revision %d, although process %d had received revision %d by %s", op.Revision,
				m.op.Process, m.revision, hist.Time(m.at))
			return false
		}
	}
	return true
}

func (l trimmedLog) indexEnds() (ends milestones, requested []time.Duration) {
	for i, v := range l.sorted {
		ends = append(ends, milestone{v.witness.Return, int64(i + 1), v.witness})
		requested = append(requested, v.writer.Invoke)
		requested[i] = max(requested[i], requested[max(0, i-1)])
	}
	return rising(ends), requested
}

// endDuring bounds the end of the log while an operation was in progress.
func (l trimmedLog) endDuring(op *history.Op) headRange {
	return headRange{op, int(l.ends.before(op.Invoke).revision),
		sort.Search(len(l.requested), func(i int) bool { return op.Return < l.requested[i] })}
}

// checkRead checks that a read lacks no entry after its first, and returns the head that it observed.
func (l trimmedLog) checkRead(op *history.Op, revisions []int64) headRange {
	end := l.endDuring(op)
	if len(revisions) == 0 {
		return end
	}
	head, n := l.countBelow(revisions[0]), 0
	for n < len(revisions) && l.sorted[head+n].revision == revisions[n] {
		n++
	}
	if n < len(revisions) || head+n < end.low {
		missed := l.sorted[head+n]
		l.report(record.AnomalyMissedWrite, op, missed.witness.Return, "returned older entries, but not %s, %s", missed,
			missed.evidence())
	}
	return headRange{op, head, head}
}

// checkExplained requires a separate removal for each head that reads observed. One of unknown outcome may take effect
// at any time after its invocation, but only once. On its way, a removal may pass any head below its lowest end, and an
// acknowledged one any that it could end at.
func (l trimmedLog) checkExplained(reads, removals []headRange) {
	slices.SortStableFunc(removals, byInvocation)
	limits := limitsOf(removals, reads)
	byHigh := newKeyIndex(removals, func(r headRange) int64 { return int64(r.high) })
	byLow := newKeyIndex(removals, func(r headRange) int64 { return int64(r.low) })
	byAcknowledgment := newKeyIndex(removals, func(r headRange) int64 {
		if r.op.Outcome != history.OK {
			return math.MinInt64
		}
		return int64(r.op.Return)
	})
	begun := func(read headRange) int { // how many removals a read can have observed
		return sort.Search(len(removals), func(i int) bool { return read.op.Return < removals[i].op.Invoke })
	}
	heads := risingHeads(slices.Concat(removals, reads))
	var obstacles []*history.Op // the other responses that kept a removal from explaining the current one
	explains := func(i int, read headRange) bool {
		if r := removals[i]; read.op.Return < r.op.Invoke || read.high < r.low || r.high < read.low {
			return false
		}
		if gone := heads.before(removals[i].op.Invoke); int64(read.high) < gone.revision { // it came too late
			obstacles = append(obstacles, gone.op)
			return false
		}
		if limits[i].high < read.low {
			obstacles = append(obstacles, limits[i].op)
			return false
		}
		return true
	}
	passes := func(i int, read headRange) bool {
		r := removals[i]
		during := r.op.Outcome == history.OK && read.op.Invoke <= r.op.Return
		return (read.low < r.low || during && read.low <= limits[i].high) && r.op.Invoke <= read.op.Return &&
			heads.before(r.op.Invoke).revision <= int64(read.high)
	}
	used := map[int]headRange{} // a bipartite matching: the read that each removal explains
	var match func(read headRange, tried map[int]bool) bool
	match = func(read headRange, tried map[int]bool) bool {
		for i := range byHigh.atLeast(int64(read.low), begun(read)) {
			if tried[i] || !explains(i, read) {
				continue
			}
			tried[i] = true
			if other, taken := used[i]; !taken || match(other, tried) {
				used[i] = read
				return true
			}
			obstacles = append(obstacles, used[i].op)
		}
		return false
	}
	slices.SortStableFunc(reads, func(a, b headRange) int {
		return cmp.Or(cmp.Compare(a.high, b.high), cmp.Compare(a.op.Return, b.op.Return))
	})
	matched := 0 // a head above this differs from all that have been matched
	for _, read := range reads {
		obstacles = nil
		some := func(candidates iter.Seq[int], test func(int, headRange) bool) bool {
			for i := range candidates {
				if test(i, read) {
					return true
				}
			}
			return false
		}
		if read.low == 0 || some(byLow.atLeast(int64(read.low)+1, begun(read)), passes) ||
			some(byAcknowledgment.atLeast(int64(read.op.Invoke), begun(read)), passes) {
			continue
		}
		explained := some(byHigh.atLeast(int64(read.low), begun(read)), explains)
		if read.low > matched {
			matched, explained = read.high, match(read, map[int]bool{})
		}
		if !explained && l.continuesRemoval(read, used, removals, explains) {
			l.undecided = fmt.Sprintf("the read at %s %s", hist.Time(read.op.Return), gradualRemoval)
		} else if !explained {
			l.reportHead(read, slices.Concat(removals, reads), obstacles)
			return
		}
	}
}

const gradualRemoval = "found more entries gone than an earlier one, so either they are lost, or a removal that had " +
	"timed out was still in progress. Raise --op-timeout until removals succeed"

// continuesRemoval reports whether a read may have seen a later stage of a removal of unknown outcome, which another
// read has seen halfway. That removal had chosen its last entry by the end of the other read.
func (l trimmedLog) continuesRemoval(read headRange, used map[int]headRange, removals []headRange,
	explains func(int, headRange) bool) bool {
	for i, r := range removals {
		if halfway, taken := used[i]; taken && r.op.Outcome == history.Info && read.low <= l.endDuring(halfway.op).high &&
			explains(i, read) {
			return true
		}
	}
	return false
}

func byInvocation(a, b headRange) int { return cmp.Compare(a.op.Invoke, b.op.Invoke) }

// limitsOf returns, for each removal, the later read that returned the oldest entry if that narrows its range, and
// otherwise the removal itself.
func limitsOf(removals, reads []headRange) []headRange {
	byHead := map[int][]headRange{}
	for _, read := range slices.SortedStableFunc(slices.Values(reads), byInvocation) {
		byHead[read.high] = append(byHead[read.high], read)
	}
	limits := slices.Clone(removals)
	for i, removal := range removals {
		for head := removal.low; head < limits[i].high && removal.op.Outcome == history.OK; head++ {
			same := byHead[head]
			if k := sort.Search(len(same), func(k int) bool { return removal.op.Return < same[k].op.Invoke }); k < len(same) {
				limits[i] = same[k]
			}
		}
	}
	return limits
}

// A keyIndex finds the removals whose key reaches a bound. Keys mostly rise over time, so it visits few others.
type keyIndex struct {
	keys    []int64
	greater []int // the nearest earlier position with a greater key, or -1
}

func newKeyIndex(removals []headRange, key func(headRange) int64) (x keyIndex) {
	for i, r := range removals {
		earlier := i - 1
		for earlier >= 0 && x.keys[earlier] <= key(r) {
			earlier = x.greater[earlier]
		}
		x.keys, x.greater = append(x.keys, key(r)), append(x.greater, earlier)
	}
	return x
}

// atLeast yields the positions below end whose key is at least bound, the latest first.
func (x keyIndex) atLeast(bound int64, end int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := end - 1; i >= 0; {
			switch {
			case x.keys[i] < bound:
				i = x.greater[i]
			case yield(i):
				i--
			default:
				return
			}
		}
	}
}

// reportHead reports a read whose head no removal has set.
func (l trimmedLog) reportHead(read headRange, earlier []headRange, obstacles []*history.Op) {
	if l.checkRemoved([]headRange{read}, earlier) { // otherwise a removal did too little
		lost := l.sorted[read.low-1]
		l.report(record.AnomalyRetainedLost, read.op, lost.witness.Return,
			"lacks %s, %s, and no trim or purge can have ended at that entry%s", lost, lost.evidence(), given(obstacles))
	}
}

// risingHeads returns the lowest possible head after each of the operations.
func risingHeads(ranges []headRange) milestones {
	var all []milestone
	for _, r := range ranges {
		all = append(all, milestone{r.op.Return, int64(r.low), r.op})
	}
	return rising(all)
}

// checkRemoved checks that no read returns an entry that was gone before it began, and reports whether that holds.
func (l trimmedLog) checkRemoved(reads, earlier []headRange) bool {
	heads := risingHeads(earlier)
	for _, read := range reads {
		if gone := heads.before(read.op.Invoke); int64(read.high) < gone.revision {
			l.report(record.AnomalyRemovedReturned, read.op, gone.at,
				"returned %s, which was gone when process %d's %s completed at %s", l.sorted[read.high], gone.op.Process,
				gone.op.F, hist.Time(gone.at))
			return false
		}
	}
	return true
}

// mayRetain is mayBecome for a trimmed log.
func mayRetain(was, now history.Value, open []microOp) bool {
	held, holds := hist.Elements(was), hist.Elements(now)
	followsFrom := func(kept []history.Value) bool {
		if len(holds) < len(kept) || !slices.Equal(holds[:len(kept)], kept) {
			return false
		}
		var added []history.Value
		for _, entry := range holds[len(kept):] {
			_, value, _ := hist.ParseChange(entry)
			added = append(added, value)
		}
		return eachOpen(added, slices.DeleteFunc(slices.Clone(open), func(c microOp) bool { return c.f != history.Publish }))
	}
	return followsFrom(held) || slices.ContainsFunc(open, func(c microOp) bool {
		below, _ := history.RevisionArgument(c.value)
		for i, entry := range held {
			if revision, _, _ := hist.ParseChange(entry); c.f == history.Publish || c.f == history.Trim && revision >= below {
				return false
			}
			if followsFrom(held[i+1:]) {
				return true
			}
		}
		return false
	})
}
