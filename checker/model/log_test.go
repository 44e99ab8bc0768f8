package model

import (
	"slices"

	"coup/history"
)

// plainLog models a log that keeps every appended entry, including duplicates. A read returns all entries in order.
var plainLog = plain{Initial: []history.Value(nil), Step: func(state any, op *history.Op) (any, bool) {
	held := state.([]history.Value)
	if op.F == history.Append {
		return append(slices.Clip(held), op.In), true
	}
	return held, op.Outcome == history.Info || slices.Equal(held, elements(op.Out))
}}

func drawLog(d *drawing) func(*history.Op) { return drawElements(d, true) }
