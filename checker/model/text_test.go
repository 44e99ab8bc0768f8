package model

import "coup/history"

// referenceText models a string that starts empty and grows by appends.
var referenceText = reference{Initial: history.Text(""), Step: func(state any, op *history.Op) (any, bool) {
	switch op.F {
	case history.Append:
		return state.(history.Text) + op.In.(history.Text), true
	case history.Write:
		return op.In, true
	}
	return state, op.Outcome == history.Info || op.Out == state || op.Out == nil && state == history.Text("")
}}

func generateText(d *generation) func(*history.Op) {
	text := history.Text("")
	return func(op *history.Op) {
		op.F, op.In = history.Append, history.Text("ab"[d.i%2:d.i%2+1])
		switch {
		case d.reads:
			op.F, op.In, op.Out = history.Read, nil, text
			if d.faulty && len(text) > 0 {
				op.Out = text[1:]
			}
		case d.r.IntN(3) == 0:
			op.F = history.Write
			if d.happens {
				text = op.In.(history.Text)
			}
		case d.happens:
			text += op.In.(history.Text)
		}
	}
}
