package hist

import (
	"strings"

	"coup/history"
)

// RegisterOperations are the basic operations on registers, in the order in which tables show them. Delete is optional.
var RegisterOperations = []history.F{history.Read, history.Write, history.CAS}

// StepRegister is the sequential specification of a register. It reports whether the operation can have its recorded
// result in this state, and returns the next state. The initial state is Absent. An operation of unknown outcome is
// always allowed, and takes effect if it can.
func StepRegister(held history.Value, op history.Op) (bool, history.Value) {
	old, wanted := Arguments(&op)
	switch {
	case op.F == history.Read:
		return op.Outcome != history.OK || held == OrAbsent(op.Out), held
	case op.F == history.Write:
		return true, wanted
	case op.Outcome == history.OK:
		return old == nil || held == old, wanted
	case op.Outcome == history.Fail:
		return held != old && (op.Held == nil || held == op.Held), held
	case old == nil || held == old:
		return true, wanted
	}
	return true, held
}

// OrAbsent converts the result of a read to a register state: nil becomes Absent.
func OrAbsent(v history.Value) history.Value {
	if v == nil {
		return history.Absent{}
	}
	return v
}

// Arguments returns the value that an operation expects, if it is a cas, and the value that it writes. Each is nil if
// there is none.
func Arguments(op *history.Op) (old, wanted history.Value) {
	if op.F == history.Delete {
		return nil, history.Absent{}
	}
	switch in := op.In.(type) {
	case history.Pair:
		return history.Int(in[0]), history.Int(in[1])
	case history.Change:
		return in.Old, in.New
	}
	return nil, op.In
}

// ValueAfter returns the register's value after the operation took effect. present is false for a read that found the
// key absent.
func ValueAfter(op history.Op) (held history.Value, present bool) {
	if op.F == history.Read {
		return op.Out, op.Out != nil
	}
	_, held = Arguments(&op)
	return held, true
}

// IsMismatch reports whether op is a cas that failed because the register held a different value.
func IsMismatch(op history.Op) bool {
	return op.F == history.CAS && op.Outcome == history.Fail && strings.HasPrefix(op.Error, history.ErrorMismatch)
}
