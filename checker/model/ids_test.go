package model

import (
	"slices"

	"coup/history"
)

// referenceIDs models a generator that returns each ID at most once.
var referenceIDs = reference{Initial: []history.Value(nil), Step: func(state any, op *history.Op) (any, bool) {
	given := state.([]history.Value)
	if op.Outcome == history.Info {
		return given, true
	}
	return append(slices.Clip(given), op.Out), !slices.Contains(given, op.Out)
}}

func generateIDs(d *generation) func(*history.Op) {
	return func(op *history.Op) {
		op.F, op.Out = history.Generate, history.Int(d.i)
		if d.faulty {
			op.Out = history.Int(d.r.IntN(len(d.all)))
		}
	}
}
