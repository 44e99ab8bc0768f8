package model

import (
	"slices"

	"coup/history"
)

// referenceLog models a log that keeps every appended entry, including duplicates. A read returns all entries in order.
var referenceLog = reference{Initial: []history.Value(nil), Step: func(state any, op *history.Op) (any, bool) {
	held := state.([]history.Value)
	if op.F == history.Append {
		return append(slices.Clip(held), op.In), true
	}
	return held, op.Outcome == history.Info || slices.Equal(held, elements(op.Out))
}}

func generateLog(d *generation) func(*history.Op) { return generateElements(d, true) }
