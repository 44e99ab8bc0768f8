package model

import "coup/history"

// A store holds the registers x and y, which transactions read and write.
type store [2]history.Value

var referenceRegisters = reference{Initial: store{}, Step: func(state any, op *history.Op) (any, bool) {
	s := state.(store)
	did := op.Out
	if op.Outcome == history.Info {
		did = op.In
	}
	for _, micro := range microOps(did) {
		at := 0
		if micro[1] == history.Text("y") {
			at = 1
		}
		if micro[0] == history.Text("write") {
			s[at] = micro[2]
		} else if op.Outcome == history.OK && s[at] != micro[2] {
			return nil, false
		}
	}
	return s, true
}}

func generateRegisters(d *generation) func(*history.Op) {
	keys := [2]history.Value{}
	return func(op *history.Op) {
		op.F = history.Txn
		var asked, did []history.Value
		after := keys
		for range 1 + d.r.IntN(3) {
			at, f := d.r.IntN(2), history.Text("write")
			reported := history.Value(d.value())
			if d.r.IntN(2) == 0 {
				f = "read"
				if reported = after[at]; d.faulty {
					reported = d.other
				}
				asked = append(asked, history.ListOf(f, history.Text("xy"[at:at+1]), nil))
			} else {
				after[at] = reported
				asked = append(asked, history.ListOf(f, history.Text("xy"[at:at+1]), reported))
			}
			did = append(did, history.ListOf(f, history.Text("xy"[at:at+1]), reported))
		}
		op.In, op.Out = history.ListOf(asked...), history.ListOf(did...)
		if d.happens {
			keys = after
		}
	}
}
