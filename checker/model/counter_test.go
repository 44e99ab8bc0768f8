package model

import "coup/history"

// referenceCounter models a counter that starts at 0. A read returns the sum of all additions.
var referenceCounter = reference{Initial: history.Int(0), Step: func(state any, op *history.Op) (any, bool) {
	if op.F == history.Add {
		return state.(history.Int) + op.In.(history.Int), true
	}
	return state, op.Outcome == history.Info || op.Out == state
}}

func generateCounter(d *generation) func(*history.Op) {
	sum := history.Int(0)
	return func(op *history.Op) {
		op.F, op.In = history.Add, d.same
		switch {
		case d.reads:
			op.F, op.In, op.Out = history.Read, nil, sum
			if d.faulty {
				op.Out = sum + history.Int(d.r.IntN(5)-2)
			}
		case d.same == 3:
			op.In = d.value() - 1
		case d.same == 2 && d.r.IntN(3) == 0:
			op.In = history.Int(-2)
		}
		if !d.reads && d.happens {
			sum += op.In.(history.Int)
		}
	}
}
