package model

import (
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// expandDrains replaces each drain by the dequeues that it consists of: one for each element, and one that finds the
// queue empty. They all span the whole drain, so their order is lost; drainOrder checks that separately.
//
// A drain of unknown outcome may have removed any number of elements. It becomes one dequeue of unknown outcome for
// each element that nobody received, or for every element if elements may be delivered again. expandDrains returns the
// successful drains, and whether an unknown one may hide the loss of an element.
func (j *objectCheck) expandDrains(g QueueGuarantee) (drains []*history.Op, unknown bool) {
	if !slices.ContainsFunc(j.ops, func(op *history.Op) bool { return op.F == history.Drain }) {
		return nil, false
	}
	j.model = "" // the dequeues of a drain are too concurrent for a search
	var expanded []*history.Op
	dequeue := func(drain *history.Op, element history.Value) {
		one := *drain
		one.F, one.Out = history.Dequeue, element
		expanded = append(expanded, &one)
	}
	left := make(map[history.Value]int) // how often each element was enqueued and not received
	var first *history.Op               // the earliest drain of unknown outcome, which can do all that a later one can
	for _, op := range j.ops {
		switch {
		case op.Outcome == history.Fail && op.F == history.Drain:
		case op.F != history.Drain:
			expanded = append(expanded, op)
		case op.Outcome == history.OK:
			drains = append(drains, op)
			for _, element := range hist.Elements(op.Out) {
				dequeue(op, element)
			}
			dequeue(op, nil)
		case first == nil:
			first = op
		}
	}
	for _, op := range expanded {
		if op.F == history.Enqueue && op.Outcome == history.OK {
			left[op.In]++
		} else if op.F == history.Dequeue && op.Outcome == history.OK {
			left[op.Out]--
			if first != nil && op.Out != nil && g.Delivery == AtLeastOnce {
				dequeue(first, nil)
			}
		}
	}
	for _, n := range left {
		for ; n > 0 && first != nil; n-- {
			dequeue(first, nil)
			unknown = true
		}
	}
	j.ops = expanded
	return drains, unknown
}

// drainOrder reports a drain that returned an element before another one that was certainly ahead of it. It ignores
// elements that were enqueued or delivered more than once. If elements may be delivered again, each dequeue of unknown
// outcome excuses one late element, whose first delivery it may have received.
func (j *objectCheck) drainOrder(drains []*history.Op, g QueueGuarantee) {
	added, delivered := j.writers(history.Enqueue), j.deliveries()
	for _, drain := range drains {
		excused := 0
		for _, op := range j.ops {
			if g.Delivery == AtLeastOnce && op.F == history.Dequeue && op.Outcome == history.Info &&
				op.Invoke <= drain.Return {
				excused++
			}
		}
		latest := make(map[int]*history.Op) // by lane, the enqueue that began last among the elements so far
		for _, element := range hist.Elements(drain.Out) {
			if len(added.by[element]) != 1 || len(delivered[element]) != 1 {
				continue
			}
			in := added.by[element][0]
			before := latest[g.lane(in)]
			if before != nil && in.Return < before.Invoke {
				if excused--; excused >= 0 {
					continue
				}
				j.addViolation(record.AnomalyReorderedWrites, drain, in.Return,
					"%s drained %s from %s before %s at %s, although the enqueue of %[4]s had been acknowledged "+
						"at %[6]s, before the other began.", subject(drain), hist.Value(before.In), j.key,
					hist.Value(element), hist.Time(drain.Return), hist.Time(in.Return))
				break
			}
			if before == nil || in.Invoke > before.Invoke {
				latest[g.lane(in)] = in
			}
		}
	}
}
