package checker

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"time"

	"coup/history"
)

// Lock judges locks that Acquire takes and Release gives back. Whoever gives a lock back with success held it until
// then, and nobody else can have got it before. Otherwise its lease may have run out at any time.
//
// If an OK of Acquire carries a number, it is a fencing token, and whoever takes the lock later must get a higher one.
// Without tokens a lock that its holder never tried to give back is held for good.
func Lock(ops []history.Op) Finding { return lock(ops, nil) }

func lock(ops []history.Op, lasts lasting) Finding {
	found := each(ops, "locks", "", func(j *judgement) { j.judgeLock(lasts) })
	if lasts != nil && !outlived(ops) {
		found.Summary += " No client fell silent that had one: whether others can take it then was not shown."
	}
	return found
}

// outlived reports whether a lock was taken again that nobody had tried to give back.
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

// lasting tells until when a lock or a session lasts at least that was taken or used at a time. If it is nil, nothing
// is known of leases.
type lasting func(since time.Duration) time.Duration

func (l lasting) from(since time.Duration) time.Duration {
	if l == nil {
		return since
	}
	return l(since)
}

// leastLease is the shortest lease of a lock or a session that is of any use to its holder.
const leastLease = time.Second

// leases are as long as that, unless a clock was wrong meanwhile, by which nodes may have measured them.
func leases(faults []Fault) lasting {
	return func(since time.Duration) time.Duration {
		until := since + leastLease
		if slices.ContainsFunc(faults, func(f Fault) bool {
			return len(f.Clocks) > 0 && f.Attempt != Skipped && f.Begun <= until && f.Cleared >= since
		}) {
			return since
		}
		return until
	}
}

// hold is how a process took a lock, and what became of that.
type hold struct {
	taken *history.Op
	back  *history.Op   // the release that succeeded; nil for none
	tried bool          // another release failed, or its outcome is unknown
	until time.Duration // it surely held the lock; not after the lock was taken where nothing is known
}

func (j *judgement) judgeLock(lasts lasting) {
	var tokens, without *history.Op
	for _, op := range j.ops {
		if op.F != history.Acquire || op.Outcome != history.OK {
			continue
		}
		if _, number := op.Out.(history.Int); number {
			tokens = op
		} else if without == nil {
			without = op
		}
	}
	if tokens != nil && without != nil {
		j.accuse(without, "%s took %s at %s and got no fencing token, as others do.", subject(without), j.key,
			clock(without.Return))
		return
	}
	holds := j.holds(tokens != nil, lasts)
	if len(j.broken) > 0 {
		return
	}
	if tokens != nil {
		j.judgeTokens(holds)
	} else {
		j.judgeMutex(holds)
	}
	if len(j.broken) == 0 {
		j.judgeRefusals(holds)
	}
}

// holds finds out who held the lock, in the order of the acquires. It accuses releases without a hold.
func (j *judgement) holds(tokens bool, lasts lasting) (all []*hold) {
	latest := make(map[int]*hold) // of each process
	byToken := make(map[history.Value]*hold)
	for _, op := range j.ops {
		h := latest[op.Process]
		if op.F == history.Acquire {
			if op.Outcome != history.OK {
				continue
			}
			if !tokens && h != nil && h.back == nil && !h.tried {
				j.accuse(op, "%s took %s at %s, which it had taken by %s and never released.", subject(op), j.key,
					clock(op.Return), clock(h.taken.Return))
				return nil
			}
			h = &hold{taken: op, until: lasts.from(op.Invoke)}
			latest[op.Process], byToken[op.Out] = h, h
			all = append(all, h)
			continue
		}
		if tokens && op.In != nil {
			h = byToken[op.In]
		}
		switch {
		case op.Outcome == history.OK && (h == nil || h.back != nil):
			j.accuse(op, "%s released %s at %s and did not hold it.", subject(op), j.key, clock(op.Return))
			return nil
		case op.Outcome == history.OK:
			h.back, h.until = op, op.Invoke
		case h != nil && h.back == nil:
			if h.tried = true; op.Outcome == history.Info {
				h.until = min(h.until, op.Invoke)
			}
		}
	}
	for _, h := range all {
		if !tokens && h.back == nil && !h.tried {
			h.until = Never
		}
	}
	return all
}

func (j *judgement) judgeTokens(holds []*hold) {
	slices.SortStableFunc(holds, func(a, b *hold) int {
		return cmp.Compare(a.taken.Out.(history.Int), b.taken.Out.(history.Int))
	})
	var order []ranked
	ends := make(map[*history.Op]*hold) // by what ended it
	for i, h := range holds {
		op := h.taken
		if i > 0 && holds[i-1].taken.Out == op.Out {
			first := holds[i-1].taken
			j.contradict(op, first, "%s took %s at %s with token %s, which process %d got, too, at %s.",
				subject(op), j.key, clock(op.Return), shown(op.Out), first.Process, clock(first.Return))
		}
		order = append(order, ranked{2 * i, op})
		end := h.back
		if end == nil { // its lease ran out
			end = &history.Op{Process: nobody, Invoke: h.until, Return: Never}
		}
		if h.until > op.Invoke {
			ends[end] = h
			order = append(order, ranked{2*i + 1, end})
		}
	}
	for _, r := range reversals(order) {
		if h := ends[r.later]; h != nil {
			j.taken(r.earlier, h)
			continue
		}
		j.accuse(r.later, "%s took %s at %s with token %s, although process %d had got the higher token %s by %s.",
			subject(r.later), j.key, clock(r.later.Return), shown(r.later.Out), r.earlier.Process, shown(r.earlier.Out),
			clock(r.earlier.Return))
	}
}

// taken accuses an operation that took the lock while another process surely held it.
func (j *judgement) taken(op *history.Op, from *hold) {
	until := "never released it"
	switch {
	case from.back != nil:
		until = fmt.Sprintf("gave it back with success only from %s on", clock(from.until))
	case from.until != Never:
		until = fmt.Sprintf("no lease ends within %v", leastLease)
	}
	by, since := "", "since "+clock(from.taken.Return)
	if op.Out != nil { // the answer with the lower token may have come later
		by, since = " with token "+shown(op.Out), "by the lower token "+shown(from.taken.Out)
	}
	j.accuse(op, "%s took %s at %s%s, although process %d had it %s and %s.",
		subject(op), j.key, clock(op.Return), by, from.taken.Process, since, until)
}

// judgeMutex finds holds that contradict each other: each had the lock before the other let it go, so that neither can
// have come first.
func (j *judgement) judgeMutex(all []*hold) {
	if !slices.ContainsFunc(all, func(h *hold) bool { return h.tried && h.back == nil }) {
		j.model = "mutex" // which has no leases
	}
	slices.SortStableFunc(all, func(a, b *hold) int { return cmp.Compare(a.taken.Return, b.taken.Return) })
	last := longest(len(all), func(i int) time.Duration { return all[i].until })
	for i, h := range all {
		before := sort.Search(len(all), func(k int) bool { return all[k].taken.Return >= h.until })
		if other := last(before, i); other >= 0 && other <= i && all[other].until > h.taken.Return {
			j.taken(h.taken, all[other])
		} // else none, or it is told of the other
	}
}

// longest returns a function that finds which of the first n lasts longest, but for one; -1 for none.
func longest(count int, until func(int) time.Duration) func(n, but int) int {
	top := make([][2]int, count+1) // of the first n, the two that last longest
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

// judgeRefusals accuses a lock that is refused as held although nobody can have it: so its release did nothing.
// Whoever waits for a lock may have it for a moment, and give up all the same.
func (j *judgement) judgeRefusals(holds []*hold) {
	type span struct {
		op       *history.Op
		from, to time.Duration
	}
	backs := make(map[*history.Op]*history.Op)
	var taken []*history.Op // that were not given back: the next to take the lock ended these at the latest
	for _, h := range holds {
		backs[h.taken] = h.back
		taken = append(taken, h.taken)
	}
	slices.SortFunc(taken, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	next := make([]time.Duration, len(taken)+1) // the first end among those from there on
	next[len(taken)] = Never
	for i, op := range slices.Backward(taken) {
		next[i] = min(next[i+1], op.Return)
	}
	var could []span // have had the lock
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
		if !saysHeld(s.op) {
			continue
		}
		begun := sort.Search(len(could), func(k int) bool { return could[k].from > s.to })
		if other := last(begun, i); other >= 0 && could[other].to < s.from {
			j.accuse(s.op, "%s was told at %s that %s is held, although nobody can have had it since %s.", subject(s.op),
				clock(s.to), j.key, clock(could[other].to))
		}
	}
}

// saysHeld reports whether an acquire was refused because another client has the lock, by the answer's own word.
func saysHeld(op *history.Op) bool {
	return op.F == history.Acquire && op.Outcome == history.Fail && heldText.MatchString(op.Error)
}

// heldText is how stores put it. "The lock could not be taken" is none of it, and neither is "database is locked".
var heldText = regexp.MustCompile(
	`(?i)^(held|locked|taken|owned)\b|\b(already|is) (held|taken|owned)\b|\balready locked\b|\b(held|locked|taken|owned) by\b`)
