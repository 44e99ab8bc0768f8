package model

import (
	"slices"

	"coup/history"
)

// referenceQueue models a FIFO queue. A dequeue returns nothing only if the queue is empty.
var referenceQueue = reference{Initial: []history.Value(nil), Step: func(state any, op *history.Op) (any, bool) {
	held := state.([]history.Value)
	switch {
	case op.F == history.Enqueue:
		return append(slices.Clip(held), op.In), true
	case len(held) == 0:
		return held, op.Outcome == history.Info || op.Out == nil
	}
	return held[1:], op.Outcome == history.Info || held[0] == op.Out
}}

func generateQueue(d *generation) func(*history.Op) {
	var held []history.Value
	return func(op *history.Op) {
		op.F, op.In = history.Enqueue, d.value()
		if d.reads {
			op.F, op.In = history.Dequeue, nil
			if len(held) > 0 {
				op.Out = held[0]
			}
			if d.happens && len(held) > 0 {
				held = held[1:]
			}
			if d.faulty && d.r.IntN(2) == 0 {
				op.Out = nil
			} else if d.faulty {
				op.Out = d.other
			}
		} else if d.happens {
			held = append(held, op.In)
		}
	}
}
