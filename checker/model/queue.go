package model

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Queue checks that FIFO queues are linearizable. Enqueue adds an element at the tail, and Dequeue removes the head. A
// successful Dequeue without a value found the queue empty.
//
// It suffices to check three conditions (Henzinger, Sezgin and Vafeiadis, "Aspect-Oriented Linearizability Proofs",
// 2013):
//
//   - Every element is dequeued at most once, and not before it was enqueued.
//   - No element is dequeued before one that was certainly ahead of it.
//   - No queue is found empty while it certainly held an element.
//
// A dequeue of unknown outcome may have removed one element that no other dequeue returned. Queue matches the earliest
// such dequeue with the earliest such element. If that assignment does not explain the history, no other does.
func Queue(ops []history.Op) record.Finding { return checkQueues(ops, conditions{}) }

// A queueEntry is an element's time in a queue, from its enqueue to its dequeue.
type queueEntry struct {
	element history.Value
	in, out *history.Op // out is nil if it was never dequeued
}

func (s queueEntry) dequeueStart() time.Duration {
	if s.out == nil {
		return record.Never
	}
	return s.out.Invoke
}

func checkFIFO(j *objectCheck) { j.withProcessOrder(checkFIFOByTime) }

func checkFIFOByTime(j *objectCheck) {
	added := j.writers(history.Enqueue)
	takers := make(map[history.Value][]*history.Op)
	var empty, lost []*history.Op // dequeues that found the queue empty, and those of unknown outcome
	for _, op := range j.ops {
		switch {
		case op.F != history.Dequeue || op.Outcome == history.Fail:
		case op.Outcome == history.Info:
			lost = append(lost, op)
		case op.Out == nil:
			empty = append(empty, op)
		case len(added.by[op.Out]) == 0:
			j.reportFabricated(op, op.Out, added)
		case len(takers[op.Out]) == len(added.by[op.Out]):
			other := takers[op.Out][0]
			j.addContradiction(record.AnomalyDuplicateWrite, op, other,
				"%s dequeued %s from %s at %s, which process %d had already dequeued by %s.", subject(op),
				hist.Value(op.Out), j.key, hist.Time(op.Return), other.Process, hist.Time(other.Return))
		default:
			takers[op.Out] = append(takers[op.Out], op)
		}
	}
	if len(j.violations) > 0 {
		return
	}
	var all []queueEntry
	sure := true // equal elements can be matched with their dequeues unambiguously
	for element, in := range added.by {
		out := takers[element]
		sure = sure && sortIfSequential(in) && sortIfSequential(out) &&
			(len(in) == 1 || len(in) == len(out) || len(lost) == 0)
		for i, in := range in {
			if i < len(out) {
				all = append(all, queueEntry{element, in, out[i]})
			} else if in.Outcome == history.OK {
				all = append(all, queueEntry{element, in, nil})
			}
		}
	}
	slices.SortFunc(all, func(a, b queueEntry) int {
		return cmp.Or(cmp.Compare(a.in.Return, b.in.Return), cmp.Compare(a.in.Index, b.in.Index))
	})
	slices.SortStableFunc(lost, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	for i := range all {
		if s := &all[i]; s.out == nil && len(lost) > 0 {
			s.out, lost = lost[0], lost[1:]
		} else if s.out != nil && s.in.Invoke > s.out.Return {
			j.addViolation(record.AnomalyUnwrittenValue, s.out, 0,
				"%s dequeued %s from %s at %s, before its enqueue began.", subject(s.out), hist.Value(s.element), j.key,
				hist.Time(s.out.Return))
		}
	}
	if len(j.violations) == 0 {
		j.overtaken(all)
	}
	if len(j.violations) == 0 {
		j.foundEmpty(all, empty)
	}
	if len(j.violations) > 0 && !sure {
		j.violations, j.undecided = nil, "the result depends on which process dequeued which of several equal elements"
	}
}

// sortIfSequential sorts equivalent operations by completion time, and reports whether they were also invoked in that
// order. If so, they can be assumed to have taken effect in that order.
func sortIfSequential(same []*history.Op) bool {
	slices.SortStableFunc(same, func(a, b *history.Op) int {
		return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.Invoke, b.Invoke))
	})
	return slices.IsSortedFunc(same, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
}

// overtaken reports dequeues that returned an element while another element that was certainly ahead of it was still in
// the queue. all must be sorted by the completion of the enqueue.
func (j *objectCheck) overtaken(all []queueEntry) {
	byBegin := slices.Clone(all) // an element is behind all whose enqueue completed before its own began
	slices.SortStableFunc(byBegin, func(a, b queueEntry) int { return cmp.Compare(a.in.Invoke, b.in.Invoke) })
	first := make([]*queueEntry, len(all)+1) // first[i] is the first element of byBegin[i:] to be dequeued
	for i, s := range slices.Backward(byBegin) {
		if first[i] = first[i+1]; s.out != nil && (first[i] == nil || s.out.Return < first[i].out.Return) {
			first[i] = &byBegin[i]
		}
	}
	behind := 0
	for _, ahead := range all {
		for behind < len(byBegin) && byBegin[behind].in.Invoke <= ahead.in.Return {
			behind++
		}
		s := first[behind]
		if s == nil || s.out.Return >= ahead.dequeueStart() {
			continue
		}
		kind, still := record.AnomalyQueueSkipped, " and was never dequeued"
		switch {
		case ahead.out == nil:
		case ahead.out.Outcome == history.Info:
			still = fmt.Sprintf(" and cannot have been dequeued before %s", hist.Time(ahead.dequeueStart()))
		default:
			kind = record.AnomalyQueueOrder
			still = fmt.Sprintf(" and was not dequeued before %s, by process %d", hist.Time(ahead.dequeueStart()),
				ahead.out.Process)
		}
		j.addViolation(kind, s.out, 0, "%s dequeued %s from %s at %s, although %s was ahead of it%s.", subject(s.out),
			hist.Value(s.element), j.key, hist.Time(s.out.Return), hist.Value(ahead.element), still)
	}
}

// foundEmpty reports dequeues that found the queue empty although it held an element throughout the operation.
func (j *objectCheck) foundEmpty(all []queueEntry, empty []*history.Op) {
	var filled []record.Span // sorted, disjoint periods in which the queue was certainly not empty
	for _, s := range all {
		from, to := s.in.Return, s.dequeueStart()
		if to <= from {
			continue
		}
		if n := len(filled); n > 0 && from < filled[n-1].To {
			filled[n-1].To = max(filled[n-1].To, to)
		} else {
			filled = append(filled, record.Span{From: from, To: to})
		}
	}
	for _, op := range empty {
		at, _ := slices.BinarySearchFunc(filled, op.Invoke,
			func(s record.Span, begin time.Duration) int { return cmp.Compare(s.From, begin) })
		if at > 0 && filled[at-1].To > op.Return {
			j.addViolation(record.AnomalyMissedWrite, op, filled[at-1].From,
				"%s found %s empty at %s, although it had been non-empty ever since %s.", subject(op), j.key,
				hist.Time(op.Return), hist.Time(filled[at-1].From))
		}
	}
}
