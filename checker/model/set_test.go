package model

import (
	"slices"

	"coup/history"
)

// plainSet models a set. A read returns every element that was added.
var plainSet = plain{Initial: []history.Value(nil), Step: func(state any, op *history.Op) (any, bool) {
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

func drawSet(d *drawing) func(*history.Op) { return drawElements(d, false) }

// drawElements generates the operations of a set, or of a log if appends is true.
func drawElements(d *drawing, appends bool) func(*history.Op) {
	var held []history.Value
	return func(op *history.Op) {
		op.F, op.In = history.Add, d.value()
		if appends {
			op.F = history.Append
		}
		if d.reads {
			op.F, op.In = history.Read, nil
			found := slices.Clone(held)
			if d.lies && len(found) > 0 && d.r.IntN(2) == 0 {
				at := d.r.IntN(len(found))
				found = slices.Delete(found, at, at+1)
			} else if d.lies {
				found = append(found, d.other)
			}
			if d.lies && d.r.IntN(4) == 0 {
				d.r.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
			}
			op.Out = history.ListOf(found...)
		} else if d.happens && (appends || !slices.Contains(held, op.In)) {
			held = append(held, op.In)
		}
	}
}
