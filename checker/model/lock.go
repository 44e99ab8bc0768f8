package model

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Lock checks the mutual exclusion of Acquire and Release operations. A client whose release succeeds has held the lock
// until then, so no other client can have acquired it in between. Without a successful release, the client's lease may
// have expired at any time.
//
// If a successful Acquire returns a number, that is a fencing token, and every later Acquire must return a higher one.
// A lock without tokens does not expire: it is held at least until its holder tries to release it.
func Lock(ops []history.Op) record.Finding { return lock(ops, nil) }

func lock(ops []history.Op, minimum leaseMinimum) record.Finding {
	// In a run, a lock with handles may expire, so only the order of its tokens exposes a counter that was reset.
	handles, counted := false, minimum != nil && !scattered(ops)
	found := each(ops, "locks", "", func(j *objectCheck) { handles = j.checkLock(minimum, counted) || handles })
	if handles {
		found.Notes = append(found.Notes, "The strings that acquire returned do not increase, so they were taken for "+
			"handles. If they are fencing tokens, return them as numbers.")
	}
	if minimum != nil && !outlived(ops) {
		found.Summary += " No client went silent while holding a lock, so lock expiry was not tested."
	}
	return found
}

// outlived reports whether a lock was acquired again although its previous holder never tried to release it.
func outlived(ops []history.Op) bool {
	type hold struct {
		key   string
		token history.Value
	}
	back, latest := make(map[hold]bool), make(map[string]hold)
	for _, op := range ops {
		back[hold{op.Key, op.In}] = op.F == history.Release
	}
	for _, op := range ops {
		if op.F != history.Acquire || op.Outcome != history.OK || op.Out == nil {
			continue
		}
		if before, taken := latest[op.Key]; taken && !back[before] {
			return true
		}
		latest[op.Key] = hold{op.Key, op.Out}
	}
	return false
}

// A leaseMinimum function returns the earliest time at which a lock or session that was acquired or used at time since
// can expire. It is nil if nothing is known about leases.
type leaseMinimum func(since time.Duration) time.Duration

func (l leaseMinimum) from(since time.Duration) time.Duration {
	if l == nil {
		return since
	}
	return l(since)
}

// minLease is the shortest lease that would be useful to the holder of a lock or session.
const minLease = time.Second

// leases returns a lasting function for which a lease lasts at least minLease, unless a clock fault overlaps it.
// Nodes may have measured the lease with the faulty clock.
func leases(faults []record.Fault) leaseMinimum {
	return func(since time.Duration) time.Duration {
		until := since + minLease
		if slices.ContainsFunc(faults, func(f record.Fault) bool {
			return len(f.Clocks) > 0 && f.Attempt != record.Skipped && f.Begun <= until && f.Cleared >= since
		}) {
			return since
		}
		return until
	}
}

// A hold is one successful acquire and what followed it.
type hold struct {
	taken *history.Op
	back  *history.Op   // the successful release, or nil
	tried bool          // a release failed or has an unknown outcome
	first time.Duration // when the first such release began
	until time.Duration // the lock was certainly held until then; at most taken.Invoke if unknown
}

// checkLock reports whether it took strings of digits for handles instead of fencing tokens. It never does if
// counted is set.
func (j *objectCheck) checkLock(minimum leaseMinimum, counted bool) (handles bool) {
	var tokens, without *history.Op
	for _, op := range j.ops {
		if op.F != history.Acquire || op.Outcome != history.OK {
			continue
		}
		if _, number := history.CompareIntegers(op.Out, op.Out); number {
			tokens = op
		} else if without == nil {
			without = op
		}
	}
	if without != nil && !slices.ContainsFunc(j.ops, func(op *history.Op) bool {
		_, text := op.Out.(history.Text)
		return op.F == history.Acquire && op.Outcome == history.OK && !text
	}) {
		tokens = nil // the lock returns opaque strings, of which some may happen to consist of digits
	}
	if tokens != nil && without != nil {
		j.addViolation(record.AnomalyTokenMissing, without, 0,
			"%s acquired %s at %s without a fencing token, although other acquisitions returned one.", subject(without),
			j.key, hist.Time(without.Return))
		return false
	}
	j.checkHolds(tokens != nil, minimum)
	if tokens == nil || len(j.violations) == 0 || counted || !mayBeHandles(j.copies()) {
		return false
	}
	opaque := objectCheck{key: j.key, ops: j.ops}
	if opaque.checkHolds(false, minimum); len(opaque.violations) >= len(j.violations) {
		return false
	}
	j.violations, j.undecided = opaque.violations, opaque.undecided
	return true
}

// mayBeHandles reports whether the results of acquires may be random handles that merely consist of digits: they are
// strings that are long enough to be unique, and do not increase often enough to rule out chance.
func mayBeHandles(ops []history.Op) bool {
	const shortestHandle, increasesPerException = 4, 12
	longest, increases, exceptions, last := 0, 0, 0, map[string]history.Value{}
	for _, op := range ops {
		if op.F != history.Acquire || op.Outcome != history.OK {
			continue
		}
		handle, text := op.Out.(history.Text)
		if !text {
			return false
		}
		longest = max(longest, len(handle))
		if order, _ := history.CompareIntegers(op.Out, last[op.Key]); order > 0 {
			increases++
		} else if last[op.Key] != nil {
			exceptions++
		}
		last[op.Key] = op.Out
	}
	return longest >= shortestHandle && increases < increasesPerException*max(1, exceptions)
}

// scattered reports whether the results of acquires look random. Unlike the values of a counter or a clock, they are
// long, and most of them begin differently than the previous one from the same node for the same lock.
func scattered(ops []history.Op) bool {
	const shortest, prefix = 4, 2
	balance, last := 0, map[[2]string]history.Text{}
	for _, op := range ops {
		if op.F != history.Acquire || op.Outcome != history.OK {
			continue
		}
		handle, _ := op.Out.(history.Text)
		source := [2]string{op.Node, op.Key}
		before, seen := last[source]
		if min(len(handle), len(before)) >= shortest && handle[:prefix] != before[:prefix] {
			balance++
		} else if seen {
			balance--
		}
		last[source] = handle
	}
	return balance >= 0 && mayBeHandles(ops)
}

func (j *objectCheck) checkHolds(tokens bool, minimum leaseMinimum) {
	holds := j.holds(tokens, minimum)
	if len(j.violations) > 0 {
		return
	}
	if tokens {
		j.checkTokens(holds)
	} else {
		j.checkMutex(holds)
	}
	if len(j.violations) == 0 {
		j.checkRefusals(holds)
	}
}

// holds returns the holds of the lock, in the order of their acquires. It reports a release by a client that did not
// hold the lock.
func (j *objectCheck) holds(tokens bool, minimum leaseMinimum) (all []*hold) {
	latest := make(map[int]*hold)     // each process's latest hold
	byToken := make(map[string]*hold) // by its digits, so that a token may be quoted
	for _, op := range j.ops {
		h := latest[op.Process]
		if op.F == history.Acquire {
			if op.Outcome != history.OK {
				continue
			}
			if !tokens && h != nil && h.back == nil && !h.tried {
				j.addViolation(record.AnomalyMutexHeldTwice, op, h.taken.Return,
					"%s acquired %s at %s, although it had already acquired it by %s and never released it.",
					subject(op), j.key, hist.Time(op.Return), hist.Time(h.taken.Return))
				return nil
			}
			h = &hold{taken: op, until: minimum.from(op.Invoke)}
			latest[op.Process], byToken[fmt.Sprint(op.Out)] = h, h
			all = append(all, h)
			continue
		}
		if tokens && op.In != nil {
			h = byToken[fmt.Sprint(op.In)]
		}
		switch {
		case op.Outcome == history.OK && (h == nil || h.back != nil):
			j.addViolation(record.AnomalyLockNotHeld, op, 0, "%s released %s at %s, although it did not hold it.",
				subject(op), j.key, hist.Time(op.Return))
			return nil
		case op.Outcome == history.OK:
			h.back, h.until = op, op.Invoke
		case h != nil && h.back == nil:
			if !h.tried {
				h.first = op.Invoke
			}
			if h.tried = true; op.Outcome == history.Info {
				h.until = min(h.until, op.Invoke)
			}
		}
	}
	for _, h := range all {
		// In a run, a lock with a handle may expire too: the workload abandons it while handles look like tokens.
		lease := tokens || minimum != nil && h.taken.Out != nil
		if !lease && h.back == nil && !h.tried {
			h.until = record.Never
		} else if !lease && h.back == nil {
			h.until = h.first
		}
	}
	return all
}

func (j *objectCheck) checkTokens(holds []*hold) {
	slices.SortStableFunc(holds, func(a, b *hold) int {
		order, _ := history.CompareIntegers(a.taken.Out, b.taken.Out)
		return order
	})
	var order []hist.Ranked
	ends := make(map[*history.Op]*hold) // by the operation that ended the hold
	for i, h := range holds {
		op := h.taken
		if i > 0 && holds[i-1].taken.Out == op.Out {
			first := holds[i-1].taken
			j.addContradiction(record.AnomalyTokenOrder, op, first,
				"%s acquired %s at %s with token %s, which process %d also received at %s.", subject(op), j.key,
				hist.Time(op.Return), hist.Value(op.Out), first.Process, hist.Time(first.Return))
		}
		order = append(order, hist.Ranked{Rank: 2 * i, Op: op})
		end := h.back
		if end == nil { // its lease expired
			end = &history.Op{Process: hist.NoProcess, Invoke: h.until, Return: record.Never}
		}
		if h.until > op.Invoke {
			ends[end] = h
			order = append(order, hist.Ranked{Rank: 2*i + 1, Op: end})
		}
	}
	for _, r := range hist.Reversals(order) {
		if h := ends[r.Later]; h != nil {
			j.reportOverlap(r.Earlier, h)
			continue
		}
		j.addViolation(record.AnomalyTokenOrder, r.Later, r.Earlier.Return,
			"%s acquired %s at %s with token %s, although process %d had received the higher token %s by %s.",
			subject(r.Later), j.key, hist.Time(r.Later.Return), hist.Value(r.Later.Out), r.Earlier.Process,
			hist.Value(r.Earlier.Out), hist.Time(r.Earlier.Return))
	}
}

// reportOverlap reports an operation that acquired the lock while another process certainly held it.
func (j *objectCheck) reportOverlap(op *history.Op, from *hold) {
	until := "never released it"
	switch {
	case from.back != nil:
		until = fmt.Sprintf("did not begin its successful release until %s", hist.Time(from.until))
	case from.tried && from.until == from.first:
		until = fmt.Sprintf("did not try to release it until %s", hist.Time(from.until))
	case from.until != record.Never:
		until = fmt.Sprintf("a lease must last at least %v", minLease)
	}
	kind, held := record.AnomalyMutexHeldTwice, from.taken.Return
	by, since := "", "since "+hist.Time(from.taken.Return)
	if op.Out != nil { // the response with the lower token may have arrived later
		kind, held = record.AnomalyLockHeldTwice, 0
		by, since = " with token "+hist.Value(op.Out), "with the lower token "+hist.Value(from.taken.Out)
	}
	j.addViolation(kind, op, held, "%s acquired %s at %s%s, although process %d had held it %s and %s.", subject(op),
		j.key, hist.Time(op.Return), by, from.taken.Process, since, until)
}

// checkMutex finds pairs of overlapping holds: each acquired the lock before the other released it, so neither can have
// come first.
func (j *objectCheck) checkMutex(all []*hold) {
	if !slices.ContainsFunc(all, func(h *hold) bool { return h.back == nil && h.until != record.Never }) {
		j.model = "mutex" // this model has no leases
	}
	slices.SortStableFunc(all, func(a, b *hold) int { return cmp.Compare(a.taken.Return, b.taken.Return) })
	last := longest(len(all), func(i int) time.Duration { return all[i].until })
	for i, h := range all {
		before := sort.Search(len(all), func(k int) bool { return all[k].taken.Return >= h.until })
		if other := last(before, i); other >= 0 && other <= i && all[other].until > h.taken.Return {
			j.reportOverlap(h.taken, all[other])
		} // otherwise there is no overlap, or it is reported for the other hold
	}
}

// longest returns a function that finds the index with the highest until among the first n, excluding the index but.
// The function returns -1 if there is none.
func longest(count int, until func(int) time.Duration) func(n, but int) int {
	top := make([][2]int, count+1) // top[n] holds the two highest among the first n
	top[0] = [2]int{-1, -1}
	for i := range count {
		switch t := top[i]; {
		case t[0] < 0 || until(i) > until(t[0]):
			top[i+1] = [2]int{i, t[0]}
		case t[1] < 0 || until(i) > until(t[1]):
			top[i+1] = [2]int{t[0], i}
		default:
			top[i+1] = t
		}
	}
	return func(n, but int) int {
		if top[n][0] == but {
			return top[n][1]
		}
		return top[n][0]
	}
}

// checkRefusals reports an acquire that failed because the lock was held, although no client can have held it. That
// means that a release had no effect. A client whose acquire failed counts as a possible holder, because it may have
// held the lock briefly before giving up.
func (j *objectCheck) checkRefusals(holds []*hold) {
	type span struct {
		op       *history.Op
		from, to time.Duration
	}
	backs := make(map[*history.Op]*history.Op)
	var taken []*history.Op // a hold that was never released ends with the next acquire at the latest
	for _, h := range holds {
		backs[h.taken] = h.back
		taken = append(taken, h.taken)
	}
	slices.SortFunc(taken, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	next := make([]time.Duration, len(taken)+1) // next[i] is the earliest completion in taken[i:]
	next[len(taken)] = record.Never
	for i, op := range slices.Backward(taken) {
		next[i] = min(next[i+1], op.Return)
	}
	var could []span // periods in which a client may have held the lock
	for _, op := range j.ops {
		s := span{op, op.Invoke, op.Return}
		if op.F != history.Acquire {
			continue
		} else if back := backs[op]; back != nil {
			s.to = back.Return
		} else if op.Outcome == history.OK {
			s.to = next[sort.Search(len(taken), func(i int) bool { return taken[i].Invoke > op.Return })]
		}
		could = append(could, s)
	}
	slices.SortStableFunc(could, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	last := longest(len(could), func(i int) time.Duration { return could[i].to })
	for i, s := range could {
		if !failedAsHeld(s.op) {
			continue
		}
		begun := sort.Search(len(could), func(k int) bool { return could[k].from > s.to })
		if other := last(begun, i); other >= 0 && could[other].to < s.from {
			j.addViolation(record.AnomalyLockNotFree, s.op, could[other].to,
				"%s failed at %s to acquire %s because it was reported as held, although no client can have held it since %s.",
				subject(s.op), hist.Time(s.to), j.key, hist.Time(could[other].to))
		}
	}
}

// failedAsHeld reports whether an acquire failed with an error that says that another client holds the lock.
func failedAsHeld(op *history.Op) bool {
	return op.F == history.Acquire && op.Outcome == history.Fail && heldText.MatchString(op.Error)
}

// heldText matches the ways in which stores report a held lock. It must not match "the lock could not be taken" or
// "database is locked".
var heldText = regexp.MustCompile(
	`(?i)^(held|locked|taken|owned)\b|\b(already|is) (held|taken|owned)\b|\balready locked\b|\b(held|locked|taken|owned) by\b`)
