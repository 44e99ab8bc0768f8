package model

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a refusal for another reason that is taken for proof of a holder.
func TestWhatSaysThatALockIsHeld(t *testing.T) {
	for text, held := range map[string]bool{
		"held": true, "held: another client has the lock": true, "Locked by n2": true, "the lock is taken": true,
		"already locked": true, "": false, "not held": false, "not_leader": false, "database is locked": false,
		"the lock could not be taken: no leader": false,
	} {
		require.Equal(t, held, failedAsHeld(&history.Op{F: history.Acquire, Outcome: history.Fail, Error: text}), text)
	}
}

// plainLock is free at first. It is taken only while it is free, and given back only by who holds it. A lease that was
// never given back with success may have run out at any time; without tokens, only if somebody tried. Each token is
// higher than all before it.
func plainLock(tokens bool) func([]history.Op) bool {
	type lock struct {
		holder int64 // the index of its acquire; -1 while the lock is free
		token  history.Int
	}
	return func(ops []history.Op) bool {
		process, runsOut := map[int64]int{}, map[int64]bool{}
		for i, op := range ops {
			if op.F != history.Acquire || op.Outcome != history.OK {
				continue
			}
			process[op.Index], runsOut[op.Index] = op.Process, tokens
			for _, next := range ops[i+1:] {
				if next.Process != op.Process || next.F == history.Acquire && next.Outcome != history.OK {
					continue
				}
				if next.F == history.Acquire {
					break
				}
				if runsOut[op.Index] = next.Outcome != history.OK; next.Outcome == history.OK {
					break
				}
			}
		}
		return plain{Initial: lock{-1, -1}, Step: func(state any, op *history.Op) (any, bool) {
			l := state.(lock)
			switch {
			case op.Outcome == history.Info:
				return l, true
			case op.F == history.Release:
				return lock{-1, l.token}, l.holder >= 0 && process[l.holder] == op.Process
			case tokens && op.Out.(history.Int) <= l.token:
				return l, false
			}
			token, _ := op.Out.(history.Int)
			return lock{op.Index, token}, l.holder < 0 || runsOut[l.holder]
		}}.Explains(ops)
	}
}

// drawLock is a lock that tells tokens, or none.
func drawLock(tokens bool) func(*drawing) func(*history.Op) {
	return func(d *drawing) func(*history.Op) {
		token, holder := history.Int(0), -1
		taken := map[int]history.Int{} // by process: the token of the lock that it thinks is its own
		return func(op *history.Op) {
			op.F = history.Acquire
			own, thinks := taken[op.Process]
			if thinks || d.lies && d.r.IntN(2) == 0 {
				if op.F = history.Release; tokens && thinks && d.r.IntN(2) == 0 {
					op.In = own
				}
			}
			may := holder == op.Process
			if op.F == history.Acquire {
				may = holder < 0 || d.r.IntN(5) == 0 // a lease has run out
			}
			if !may && !d.lies {
				op.Outcome, op.Return = history.Fail, min(op.Return, at(1000))
			}
			if !d.happens || !may && !d.lies {
				if op.F == history.Release && d.r.IntN(2) == 0 {
					delete(taken, op.Process) // it gives up
				}
				return
			}
			if holder = -1; op.F == history.Acquire {
				token += history.Int(1 + d.r.IntN(2))
				told := token
				if d.lies && d.r.IntN(2) == 0 {
					told = d.other
				}
				if holder, taken[op.Process] = op.Process, told; tokens {
					op.Out = told
				}
			} else {
				delete(taken, op.Process)
			}
		}
	}
}

// gaveToken tells a lock with tokens from one that does not expire.
func gaveToken(op history.Op) bool { return op.F == history.Acquire && op.Outcome == history.OK }
