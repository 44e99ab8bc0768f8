package model

import "coup/history"

// A session is the state of a key that is tied to a session: nil before the first write, and gone after the session
// ends.
type session struct {
	held history.Value
	gone bool
}

// referenceEphemeral models a key that exists from its client's first write, with the latest value, until the session
// is released or expires. After that the key is gone permanently and cannot be written.
var referenceEphemeral = reference{Initial: session{}, Step: func(state any, op *history.Op) (any, bool) {
	s := state.(session)
	switch {
	case op.F == history.Write:
		return session{held: op.In}, !s.gone
	case op.F == history.Release && s.held != nil:
		return session{gone: true}, true
	case op.F == history.Release: // there is no session to release
		return s, true
	case op.Outcome == history.Info || op.Out == s.held:
		return s, true
	case op.Out == nil: // the session has expired
		return session{gone: true}, true
	}
	return s, false
}}

func generateEphemeral(d *generation) func(*history.Op) {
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
			gone = gone || op.Outcome == history.Info // its client is gone
			return
		}
		if gone && d.r.IntN(3) == 0 {
			live = nil
		}
		if op.Out = live; d.faulty {
			op.Out = d.other
		}
		if op.Out == history.Int(0) {
			op.Out = nil
		}
	}
}
