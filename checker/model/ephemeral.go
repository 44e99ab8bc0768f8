package model

import (
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Ephemeral checks keys that are tied to a session. Each key belongs to one session, and so to one client. The first
// Write creates the key, and every Write keeps the session alive. The session ends with a Release or by expiring. Until
// then a Read must return the latest value, and afterward it must always find the key absent.
func Ephemeral(ops []history.Op) record.Finding { return ephemeral(ops, nil) }

func ephemeral(ops []history.Op, minimum leaseMinimum) record.Finding {
	return each(ops, "ephemeral keys", "", func(j *objectCheck) { j.checkEphemeral(minimum) })
}

// checkEphemeral relies on the order of a key's values being known, which gives each operation a rank. Write n has rank
// 2n, a read of its value 2n+1, and a read before the first write 1. The release and the reads that find the key
// deleted have the highest rank.
func (j *objectCheck) checkEphemeral(minimum leaseMinimum) {
	var order, finds []hist.Ranked
	places := make(map[history.Value][]int) // possible ranks of a read of each value; nil means absent
	var client *history.Op
	writes, released, ends := 0, false, record.Never
	for _, op := range j.ops {
		switch {
		case op.Outcome == history.Fail || op.F == history.Release && client == nil:
		case op.F == history.Read:
			if op.Outcome == history.OK {
				finds = append(finds, hist.Ranked{Op: op})
			}
		case client != nil && client.Process != op.Process:
			j.undecided = "more than one client wrote it, but each key must belong to one session"
			return
		case released:
			j.undecided = "it was written again after its release, but each key must belong to one session"
			return
		case op.F == history.Release:
			released, ends = op.Outcome == history.OK, min(ends, op.Invoke)
			order = append(order, hist.Ranked{Rank: 0, Op: op})
		default:
			client = op
			writes++
			places[op.In] = append(places[op.In], 2*writes+1)
			order = append(order, hist.Ranked{Rank: 2 * writes, Op: op})
		}
	}
	gone := 2*writes + 2
	places[nil] = []int{1, gone}
	if n := len(order); n > 0 && order[n-1].Op.F == history.Release {
		order[n-1].Rank = gone
	}
	rankFinds(finds, order, places)
	for _, find := range finds {
		if find.Rank == 0 {
			j.addViolation(record.AnomalyUnwrittenValue, find.Op, 0,
				"%s found %s in %s at %s, although no client ever wrote it.", subject(find.Op), hist.Value(find.Op.Out),
				j.key, hist.Time(find.Op.Return))
			return
		}
	}
	if n := len(order); n > 0 && order[n-1].Op.Outcome == history.Info && !slices.ContainsFunc(finds,
		func(f hist.Ranked) bool { return f.Rank == order[n-1].Rank+1 }) {
		order = order[:n-1] // no read observed it, so assume that it never took effect
	}
	if all := hist.Reversals(slices.Concat(order, finds)); len(all) > 0 {
		j.misplaced(all[0])
		return
	}
	for _, find := range finds {
		if find.Rank == gone && find.Op.Return < ends {
			j.early(find.Op, order, minimum)
		}
	}
}

// early reports a read that found the key deleted too soon after a write for the session to have expired.
func (j *objectCheck) early(read *history.Op, order []hist.Ranked, minimum leaseMinimum) {
	for _, r := range slices.Backward(order) {
		if write := r.Op; write.F == history.Write && write.Outcome == history.OK && write.Before(read) {
			if until := minimum.from(write.Invoke); read.Return < until {
				j.addViolation(record.AnomalySessionKeyGone, read, write.Invoke,
					"%s found %s gone at %s, although process %d had written it at %s, and a session must last at least %v.",
					subject(read), j.key, hist.Time(read.Return), write.Process, hist.Time(write.Invoke), minLease)
			}
			return
		}
	}
}

// rankFinds gives each read the lowest possible rank that is consistent with the operations before it, or its highest
// possible rank if none is. A read of a value that was never written keeps rank 0.
func rankFinds(finds, client []hist.Ranked, places map[history.Value][]int) {
	var all []*hist.Ranked
	var ops []*history.Op
	for _, some := range [][]hist.Ranked{client, finds} {
		for i := range some {
			all, ops = append(all, &some[i]), append(ops, some[i].Op)
		}
	}
	least := 0
	own := make(map[int]*hist.Ranked) // each process's latest operation
	for i, e := range hist.Events(ops) {
		r, from := all[i], least
		if !e.Begins {
			least = max(least, r.Rank)
			continue
		}
		if last := own[r.Op.Process]; last != nil && last.Op.Before(r.Op) {
			from = max(from, last.Rank)
		}
		own[r.Op.Process] = r
		if r.Op.F != history.Read {
			continue
		}
		if can := places[r.Op.Out]; len(can) > 0 {
			at, _ := slices.BinarySearch(can, from)
			r.Rank = can[min(at, len(can)-1)]
		}
	}
}

// misplaced reports a reversal as a violation, and explains why the read's result is impossible.
func (j *objectCheck) misplaced(r hist.Reversal) {
	found := func(op *history.Op) string {
		if op.Out == nil {
			return j.key + " gone"
		}
		return hist.Value(op.Out) + " in " + j.key
	}
	switch {
	case r.Earlier.F == history.Release:
		j.addViolation(record.AnomalySessionKeyKept, r.Later, r.Earlier.Return,
			"%s found %s at %s, although process %d had ended its session by %s.", subject(r.Later), j.key,
			hist.Time(r.Later.Return), r.Earlier.Process, hist.Time(r.Earlier.Return))
	case r.Later.F == history.Write && r.Earlier.Out == nil:
		j.addViolation(record.AnomalySessionKeyGone, r.Earlier, 0,
			"%s found %s gone at %s, although its session was still alive: process %d wrote it again at %s.",
			subject(r.Earlier), j.key, hist.Time(r.Earlier.Return), r.Later.Process, hist.Time(r.Later.Return))
	case r.Later.F == history.Write:
		j.addViolation(record.AnomalyUnwrittenValue, r.Earlier, 0, "%s found %s at %s, before its write began.",
			subject(r.Earlier), found(r.Earlier), hist.Time(r.Earlier.Return))
	case r.Earlier.F == history.Write:
		j.addViolation(record.AnomalyMissedWrite, r.Later, r.Earlier.Return,
			"%s found %s at %s, although process %d's write of %s had been acknowledged at %s.", subject(r.Later),
			found(r.Later), hist.Time(r.Later.Return), r.Earlier.Process, hist.Value(r.Earlier.In),
			hist.Time(r.Earlier.Return))
	case r.Earlier.Out == nil:
		j.addViolation(record.AnomalySessionKeyKept, r.Later, r.Earlier.Return,
			"%s found %s at %s, although it was gone for process %d at %s.", subject(r.Later), j.key,
			hist.Time(r.Later.Return), r.Earlier.Process, hist.Time(r.Earlier.Return))
	default:
		j.addViolation(record.AnomalyReadWentBack, r.Later, r.Earlier.Return,
			"%s found %s at %s, although process %d had found %s by %s.", subject(r.Later), found(r.Later),
			hist.Time(r.Later.Return), r.Earlier.Process, hist.Value(r.Earlier.Out), hist.Time(r.Earlier.Return))
	}
}
