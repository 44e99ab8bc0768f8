package model

import (
	"cmp"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Set checks that grow-only sets are linearizable. Add inserts an element, and Read returns all elements as a List.
// Each read must return the set as of some moment during the read. The running time grows with the total size of all
// reads.
func Set(ops []history.Op) record.Finding { return each(ops, "sets", "set", checkSet) }

func checkSet(j *objectCheck) {
	defer j.decide(history.Add)
	added := j.writers(history.Add)
	reads := j.listings()
	// Each read must contain every smaller read, so its size determines its rank.
	slices.SortStableFunc(reads, shorter)
	sizes := make(map[history.Value]int) // size of the smallest read that contains each element
	last := make(map[history.Value]int)  // index of the latest read that contains each element
	var order []hist.Ranked
	for i, r := range reads {
		for _, element := range r.held {
			if at, known := last[element]; known && at == i {
				j.addViolation(record.AnomalyDuplicateWrite, r.op, 0, "%s read %s twice in %s at %s.", subject(r.op),
					hist.Value(element), j.key, hist.Time(r.op.Return))
				return
			}
			last[element] = i
			if _, known := sizes[element]; !known {
				sizes[element] = len(r.held)
			}
			if added.by[element] == nil {
				j.reportFabricated(r.op, element, added)
				return
			}
		}
		if len(sizes) > len(r.held) {
			var lost history.Value
			for element, at := range last {
				if at != i && (lost == nil || added.by[element][0].Index < added.by[lost][0].Index) {
					lost = element
				}
			}
			other := reads[last[lost]].op
			j.addContradiction(record.AnomalyDivergentReads, r.op, other,
				"%s read %s at %s without %s, while process %d saw that element at %s but missed one that the first read saw: the two reads diverge.",
				subject(r.op), j.key, hist.Time(r.op.Return), hist.Value(lost), other.Process, hist.Time(other.Return))
			return
		}
		order = append(order, hist.Ranked{Rank: 2*len(r.held) + 1, Op: r.op})
	}
	for element, adds := range added.by {
		place := 2*len(sizes) + 2
		if size, seen := sizes[element]; seen {
			place = 2 * size
			order = append(order, hist.Ranked{Rank: place, Op: earliest(adds)})
		}
		for _, add := range adds {
			if add.Outcome == history.OK { // the element is present by its completion, whichever add was first
				there := *add
				there.Invoke = hist.Earliest
				order = append(order, hist.Ranked{Rank: place, Op: &there})
			}
		}
	}
	j.reversed(order)
}

// A listing is a successful read that returned a List.
type listing struct {
	op   *history.Op
	held []history.Value
}

func shorter(a, b listing) int { return cmp.Compare(len(a.held), len(b.held)) }

func (j *objectCheck) listings() (all []listing) {
	for _, op := range j.ops {
		if op.F == history.Read && op.Outcome == history.OK {
			list, _ := op.Out.(history.List)
			all = append(all, listing{op, list.Elements()})
		}
	}
	return all
}

// earliest returns a synthetic operation that represents the first of several equivalent ones. It begins with the
// earliest of them and never completes, so nothing has to follow it.
func earliest(same []*history.Op) *history.Op {
	first := *slices.MinFunc(same, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	first.Return = history.Never
	for _, op := range same {
		if op.Invoke == first.Invoke && op.Process != first.Process {
			first.Process = hist.NoProcess // the order within one process does not constrain it
		}
	}
	return &first
}
