package model

import (
	"slices"

	"coup/history"
)

// referenceSet models a set. A read returns every element that was added.
var referenceSet = reference{Initial: []history.Value(nil), Step: func(state any, op *history.Op) (any, bool) {
	held := state.([]history.Value)
	if op.F == history.Add {
		if slices.Contains(held, op.In) {
			return held, true
		}
		return append(slices.Clip(held), op.In), true
	}
	if op.Outcome == history.Info {
		return held, true
	}
	found := elements(op.Out)
	for i, element := range found {
		if !slices.Contains(held, element) || slices.Contains(found[:i], element) {
			return nil, false
		}
	}
	return held, len(found) == len(held)
}}

func generateSet(d *generation) func(*history.Op) { return generateElements(d, false) }

// generateElements generates the operations of a set, or of a log if appends is true.
func generateElements(d *generation, appends bool) func(*history.Op) {
	var held []history.Value
	return func(op *history.Op) {
		op.F, op.In = history.Add, d.value()
		if appends {
			op.F = history.Append
		}
		if d.reads {
			op.F, op.In = history.Read, nil
			found := slices.Clone(held)
			if d.faulty && len(found) > 0 && d.r.IntN(2) == 0 {
				at := d.r.IntN(len(found))
				found = slices.Delete(found, at, at+1)
			} else if d.faulty {
				found = append(found, d.other)
			}
			if d.faulty && d.r.IntN(4) == 0 {
				d.r.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
			}
			op.Out = history.ListOf(found...)
		} else if d.happens && (appends || !slices.Contains(held, op.In)) {
			held = append(held, op.In)
		}
	}
}
