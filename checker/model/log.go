package model

import (
	"cmp"
	"container/heap"
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Log checks that append-only logs are linearizable. Append adds an entry, and Read returns all entries as a List. Each
// read must return the log as of some moment during the read, and all reads must agree on the order.
func Log(ops []history.Op) record.Finding { return each(ops, "logs", "log", checkLog) }

func checkLog(j *objectCheck) {
	appended := j.writers(history.Append)
	if appended.unique() {
		defer j.decide(history.Append)
	} else {
		defer j.confirm(checkLog) // with duplicate entries, it may matter which append wrote which
	}
	reads := j.listings()
	longest := slices.MaxFunc(append(reads, listing{}), shorter)
	var order []hist.Ranked
	for _, r := range reads {
		for i, entry := range r.held {
			if entry != longest.held[i] {
				j.addContradiction(record.AnomalyDivergentReads, r.op, longest.op,
					"%s read %s as entry %d of %s at %s, and process %d read %s there at %s.", subject(r.op),
					hist.Value(entry), i+1, j.key, hist.Time(r.op.Return), longest.op.Process,
					hist.Value(longest.held[i]), hist.Time(longest.op.Return))
				return
			}
		}
		order = append(order, hist.Ranked{Rank: 2*len(r.held) - 1, Op: r.op})
	}
	times := make(map[history.Value]int)
	for _, entry := range longest.held {
		if times[entry]++; len(appended.by[entry]) == 0 {
			j.reportFabricated(longest.op, entry, appended)
			return
		}
		if most := len(appended.by[entry]); times[entry] > most {
			j.addViolation(record.AnomalyDuplicateWrite, longest.op, 0, "%s read %s %s in %s at %s.",
				subject(longest.op), hist.Value(entry), formatTimes(most+1), j.key, hist.Time(longest.op.Return))
			return
		}
	}
	j.reversed(place(longest.held, order, j.ops, history.Append))
}

// place assigns each write its rank in the only order that the reads allow. entries are the values written by
// operations of type f, in log order. Entry i has rank 2i, and the reads are ranked in between.
//
// Among writes of the same value, place greedily picks the eligible one that completes first, since delaying that one
// never helps. So if the resulting ranks contradict real time, every other assignment does too.
func place(entries []history.Value, reads []hist.Ranked, ops []*history.Op, f history.F) []hist.Ranked {
	order := slices.Clone(reads)
	slices.SortStableFunc(reads, func(a, b hist.Ranked) int { return cmp.Compare(a.Rank, b.Rank) })
	var ending []*history.Op // successful operations, by completion time
	placed := make(map[*history.Op]bool, len(ops))
	waiting := make(map[history.Value][]*history.Op) // writes not yet eligible, by value
	// after maps an operation to its predecessor in the same process, if that completed at the instant of its
	// invocation.
	after := make(map[*history.Op]*history.Op)
	last := make(map[int]*history.Op)
	for _, op := range ops {
		if op.Outcome == history.Fail || op.F != f && op.Outcome != history.OK {
			continue
		}
		if op.F == f {
			waiting[op.In] = append(waiting[op.In], op)
		}
		if earlier := last[op.Process]; earlier != nil && earlier.Return == op.Invoke {
			after[op] = earlier
		}
		if last[op.Process] = op; op.Outcome == history.OK {
			ending = append(ending, op)
		}
	}
	// urgent maps an operation to the lowest rank of a read that its process invokes at the instant of its completion.
	urgent := make(map[*history.Op]int)
	for _, r := range reads {
		for op, earlier := r.Op, after[r.Op]; earlier != nil; op, earlier = earlier, after[earlier] {
			if rank, any := urgent[earlier]; any && rank <= r.Rank || earlier.Return != r.Op.Invoke || op.Return < r.Op.Invoke {
				break
			}
			urgent[earlier] = r.Rank
		}
	}
	slices.SortStableFunc(ending, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	for _, same := range waiting {
		slices.SortStableFunc(same, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	}
	ready := make(map[history.Value]*completionHeap)
	nextRead, nextEnd := 0, 0
	for i, entry := range entries {
		for ; nextRead < len(reads) && reads[nextRead].Rank < 2*i; nextRead++ {
			placed[reads[nextRead].Op] = true
		}
		for nextEnd < len(ending) && placed[ending[nextEnd]] {
			nextEnd++
		}
		able := ready[entry]
		if able == nil {
			able = &completionHeap{urgent: urgent}
			ready[entry] = able
		}
		for left := waiting[entry]; len(left) > 0; left = left[1:] {
			if able.Len() > 0 && nextEnd < len(ending) && left[0].Invoke > ending[nextEnd].Return {
				break
			}
			heap.Push(able, left[0])
			waiting[entry] = left[1:]
		}
		var held []*history.Op // blocked by an earlier operation of the same process
		for able.Len() > 1 && after[able.ops[0]] != nil && !placed[after[able.ops[0]]] {
			held = append(held, heap.Pop(able).(*history.Op))
		}
		op := heap.Pop(able).(*history.Op)
		for _, other := range held {
			heap.Push(able, other)
		}
		placed[op] = true
		order = append(order, hist.Ranked{Rank: 2 * i, Op: op})
	}
	for _, op := range ending {
		if op.F == f && !placed[op] {
			order = append(order, hist.Ranked{Rank: 2 * len(entries), Op: op})
		}
	}
	return order
}

// completionHeap is a heap of operations ordered by completion time, with ties broken by urgency.
type completionHeap struct {
	ops    []*history.Op
	urgent map[*history.Op]int // lower is more urgent
}

func (s completionHeap) Len() int { return len(s.ops) }

func (s completionHeap) Less(i, k int) bool {
	a, b := s.ops[i], s.ops[k]
	if a.Return != b.Return || len(s.urgent) == 0 {
		return a.Return < b.Return
	}
	first, any := s.urgent[a]
	other, both := s.urgent[b]
	return any && (!both || first < other)
}

func (s completionHeap) Swap(i, k int) { s.ops[i], s.ops[k] = s.ops[k], s.ops[i] }

func (s *completionHeap) Push(op any) { s.ops = append(s.ops, op.(*history.Op)) }

func (s *completionHeap) Pop() any {
	last := s.ops[len(s.ops)-1]
	s.ops = s.ops[:len(s.ops)-1]
	return last
}

// formatTimes returns "twice" or "n times".
func formatTimes(n int) string {
	switch n {
	case 2:
		return "twice"
	}
	return fmt.Sprintf("%d times", n)
}
