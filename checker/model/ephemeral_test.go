package model

import "coup/history"

// session is a key that lives with one: nil before the first write, gone after the end.
type session struct {
	held history.Value
	gone bool
}

// plainEphemeral is there from its client's first write on, with the latest value, until the session ends: by a
// release, or by itself. Then it is gone for good, and nobody can write it any more.
var plainEphemeral = plain{Initial: session{}, Step: func(state any, op *history.Op) (any, bool) {
	s := state.(session)
	switch {
	case op.F == history.Write:
		return session{held: op.In}, !s.gone
	case op.F == history.Release && s.held != nil:
		return session{gone: true}, true
	case op.F == history.Release: // of no session
		return s, true
	case op.Outcome == history.Info || op.Out == s.held:
		return s, true
	case op.Out == nil: // it has ended by itself
		return session{gone: true}, true
	}
	return s, false
}}

func drawEphemeral(d *drawing) func(*history.Op) {
	gone, live := false, history.Value(nil)
	return func(op *history.Op) {
		if op.F = history.Read; op.Process == d.owner && !gone {
			op.F, op.In = history.Write, d.value()
			if live != nil && d.r.IntN(3) == 0 {
				op.F, op.In = history.Release, nil
			}
			if d.happens && op.F == history.Write {
				live = op.In
			} else if d.happens {
				live, gone = nil, true
			}
			gone = gone || op.Outcome == history.Info // its client is no more
			return
		}
		if gone && d.r.IntN(3) == 0 {
			live = nil
		}
		if op.Out = live; d.lies {
			op.Out = d.other
		}
		if op.Out == history.Int(0) {
			op.Out = nil
		}
	}
}
