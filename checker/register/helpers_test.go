package register

import (
	"coup/checker/internal/checkertest"
	"coup/history"
)

type reference = checkertest.Reference

// Short names for the fixtures that the tests of all checkers share.
var (
	at          = checkertest.At
	cas         = checkertest.CAS
	failed      = checkertest.Failed
	fault       = checkertest.HealedFault
	histories   = checkertest.Histories
	maybeCAS    = checkertest.MaybeCAS
	maybeWrite  = checkertest.MaybeWrite
	read        = checkertest.Read
	readNothing = checkertest.ReadNothing
	refusedCAS  = checkertest.RefusedCAS
	slowed      = checkertest.Slowed
	steady      = checkertest.Steady
	write       = checkertest.Write
)

// referenceRegister models a register that starts empty and holds the latest value. A cas succeeds if the register
// holds the expected value, and is rejected otherwise.
var referenceRegister = reference{Initial: nil, Step: func(state any, op *history.Op) (any, bool) {
	var expected, wanted history.Value
	switch in := op.In.(type) {
	case history.Pair:
		expected, wanted = history.Int(in[0]), history.Int(in[1])
	case history.Change:
		if expected, wanted = in.Old, in.New; expected == (history.Absent{}) {
			expected = nil
		}
	}
	switch {
	case op.F == history.Write || op.F == history.Delete:
		return op.In, true
	case op.F == history.Read:
		return state, op.Outcome == history.Info || op.Out == state
	case op.Outcome == history.Fail:
		reported := op.Held == nil || op.Held == state || op.Held == history.Absent{} && state == nil
		return state, reported && state != expected
	}
	return wanted, state == expected
}}
