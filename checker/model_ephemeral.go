package checker

import (
	"slices"

	"coup/history"
)

// Ephemeral checks keys that are tied to a session. Each key belongs to one session, and so to one client. The first
// Write creates the key, and every Write keeps the session alive. The session ends with a Release or by expiring. Until
// then a Read must return the latest value, and afterward it must always find the key absent.
func Ephemeral(ops []history.Op) Finding { return ephemeral(ops, nil) }

func ephemeral(ops []history.Op, lasts lasting) Finding {
	return each(ops, "keys that live with a session", "", func(j *judgement) { j.judgeEphemeral(lasts) })
}

// judgeEphemeral relies on the order of a key's values being known, which gives each operation a rank. Write n has rank
// 2n, a read of its value 2n+1, and a read before the first write 1. The release and the reads that find the key
// deleted have the highest rank.
func (j *judgement) judgeEphemeral(lasts lasting) {
	var order, finds []ranked
	places := make(map[history.Value][]int) // possible ranks of a read of each value; nil means absent
	var client *history.Op
	writes, released, ends := 0, false, Never
	for _, op := range j.ops {
		switch {
		case op.Outcome == history.Fail || op.F == history.Release && client == nil:
		case op.F == history.Read:
			if op.Outcome == history.OK {
				finds = append(finds, ranked{op: op})
			}
		case client != nil && client.Process != op.Process:
			j.unsure = "more than one client wrote it, but each key must belong to one session"
			return
		case released:
			j.unsure = "it was written again after its release, but each key must belong to one session"
			return
		case op.F == history.Release:
			released, ends = op.Outcome == history.OK, min(ends, op.Invoke)
			order = append(order, ranked{0, op})
		default:
			client = op
			writes++
			places[op.In] = append(places[op.In], 2*writes+1)
			order = append(order, ranked{2 * writes, op})
		}
	}
	gone := 2*writes + 2
	places[nil] = []int{1, gone}
	if n := len(order); n > 0 && order[n-1].op.F == history.Release {
		order[n-1].rank = gone
	}
	rankFinds(finds, order, places)
	for _, find := range finds {
		if find.rank == 0 {
			j.accuse(find.op, "%s found %s in %s at %s, although nobody ever wrote it.", subject(find.op), shown(find.op.Out),
				j.key, clock(find.op.Return))
			return
		}
	}
	if n := len(order); n > 0 && order[n-1].op.Outcome == history.Info && !slices.ContainsFunc(finds,
		func(f ranked) bool { return f.rank == order[n-1].rank+1 }) {
		order = order[:n-1] // no read observed it, so assume that it never took effect
	}
	if all := reversals(slices.Concat(order, finds)); len(all) > 0 {
		j.misplaced(all[0])
		return
	}
	for _, find := range finds {
		if find.rank == gone && find.op.Return < ends {
			j.early(find.op, order, lasts)
		}
	}
}

// early reports a read that found the key deleted too soon after a write for the session to have expired.
func (j *judgement) early(read *history.Op, order []ranked, lasts lasting) {
	for _, r := range slices.Backward(order) {
		if write := r.op; write.F == history.Write && write.Outcome == history.OK && write.Before(read) {
			if until := lasts.from(write.Invoke); read.Return < until {
				j.accuse(read, "%s found %s gone at %s, although process %d had written it at %s: no session ends within %v.",
					subject(read), j.key, clock(read.Return), write.Process, clock(write.Invoke), leastLease)
			}
			return
		}
	}
}

// rankFinds gives each read the lowest possible rank that is consistent with the operations before it, or its highest
// possible rank if none is. A read of a value that was never written keeps rank 0.
func rankFinds(finds, client []ranked, places map[history.Value][]int) {
	var all []*ranked
	var ops []*history.Op
	for _, some := range [][]ranked{client, finds} {
		for i := range some {
			all, ops = append(all, &some[i]), append(ops, some[i].op)
		}
	}
	least := 0
	own := make(map[int]*ranked) // each process's latest operation
	for i, e := range events(ops) {
		r, from := all[i], least
		if !e.begins {
			least = max(least, r.rank)
			continue
		}
		if last := own[r.op.Process]; last != nil && last.op.Before(r.op) {
			from = max(from, last.rank)
		}
		own[r.op.Process] = r
		if r.op.F != history.Read {
			continue
		}
		if can := places[r.op.Out]; len(can) > 0 {
			at, _ := slices.BinarySearch(can, from)
			r.rank = can[min(at, len(can)-1)]
		}
	}
}

// misplaced reports a reversal as a violation, and explains why the read's result is impossible.
func (j *judgement) misplaced(r reversal) {
	found := func(op *history.Op) string {
		if op.Out == nil {
			return j.key + " gone"
		}
		return shown(op.Out) + " in " + j.key
	}
	switch {
	case r.earlier.F == history.Release:
		j.accuse(r.later, "%s found %s at %s, although process %d had ended its session by %s.",
			subject(r.later), j.key, clock(r.later.Return), r.earlier.Process, clock(r.earlier.Return))
	case r.later.F == history.Write && r.earlier.Out == nil:
		j.accuse(r.earlier, "%s found %s gone at %s, although its session was still alive: process %d wrote it again at %s.",
			subject(r.earlier), j.key, clock(r.earlier.Return), r.later.Process, clock(r.later.Return))
	case r.later.F == history.Write:
		j.accuse(r.earlier, "%s found %s at %s, before its write began.", subject(r.earlier), found(r.earlier),
			clock(r.earlier.Return))
	case r.earlier.F == history.Write:
		j.accuse(r.later, "%s found %s at %s, although process %d's write of %s had been acknowledged at %s.",
			subject(r.later), found(r.later), clock(r.later.Return), r.earlier.Process, shown(r.earlier.In),
			clock(r.earlier.Return))
	case r.earlier.Out == nil:
		j.accuse(r.later, "%s found %s at %s, although it was gone for process %d at %s.",
			subject(r.later), j.key, clock(r.later.Return), r.earlier.Process, clock(r.earlier.Return))
	default:
		j.accuse(r.later, "%s found %s at %s, although process %d had found %s by %s.",
			subject(r.later), found(r.later), clock(r.later.Return), r.earlier.Process, shown(r.earlier.Out),
			clock(r.earlier.Return))
	}
}
