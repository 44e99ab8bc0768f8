package checker

import (
	"cmp"
	"slices"

	"coup/history"
)

// Set judges sets into which Add puts elements and that Read returns as a List. They must be linearizable: each read
// returns what had been added by one moment during it. The time grows with the length of all that was read.
func Set(ops []history.Op) Finding { return each(ops, "sets", "set", judgeSet) }

func judgeSet(j *judgement) {
	defer j.decide(history.Add)
	added := j.writers(history.Add)
	reads := j.listings()
	// A read holds all that a smaller one does. So its size is its place.
	slices.SortStableFunc(reads, shorter)
	sizes := make(map[history.Value]int) // of the smallest read that holds an element
	last := make(map[history.Value]int)  // the latest of reads that does
	var order []ranked
	for i, r := range reads {
		for _, element := range r.held {
			if at, known := last[element]; known && at == i {
				j.accuse(r.op, "%s read %s twice in %s at %s.", subject(r.op), shown(element), j.key, clock(r.op.Return))
				return
			}
			last[element] = i
			if _, known := sizes[element]; !known {
				sizes[element] = len(r.held)
			}
			if added.by[element] == nil {
				j.invented(r.op, element, added)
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
			j.contradict(r.op, other, "%s read %s at %s without %s, which process %d found at %s without an element that the first has.",
				subject(r.op), j.key, clock(r.op.Return), shown(lost), other.Process, clock(other.Return))
			return
		}
		order = append(order, ranked{2*len(r.held) + 1, r.op})
	}
	for element, adds := range added.by {
		place := 2*len(sizes) + 2
		if size, seen := sizes[element]; seen {
			place = 2 * size
			order = append(order, ranked{place, soonest(adds)})
		}
		for _, add := range adds {
			if add.Outcome == history.OK { // the element is there by its end, whoever added it first
				there := *add
				there.Invoke = ever
				order = append(order, ranked{place, &there})
			}
		}
	}
	j.reversed(order)
}

// listing is a read of a List.
type listing struct {
	op   *history.Op
	held []history.Value
}

func shorter(a, b listing) int { return cmp.Compare(len(a.held), len(b.held)) }

func (j *judgement) listings() (all []listing) {
	for _, op := range j.ops {
		if op.F == history.Read && op.Outcome == history.OK {
			list, _ := op.Out.(history.List)
			all = append(all, listing{op, list.Elements()})
		}
	}
	return all
}

// soonest stands for the first of several operations that do the same: it begins when any of them does, and nothing
// needs to be after it.
func soonest(same []*history.Op) *history.Op {
	first := *slices.MinFunc(same, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	first.Return = history.Never
	for _, op := range same {
		if op.Invoke == first.Invoke && op.Process != first.Process {
			first.Process = nobody // no process has to do something before all of them
		}
	}
	return &first
}
