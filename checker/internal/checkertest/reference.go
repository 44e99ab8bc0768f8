package checkertest

import (
	"strings"

	"coup/history"
)

// A Reference is a data type's definition, against which Explains tries all orders of a history.
type Reference struct {
	Initial any
	// Step returns the state after an operation, and whether its recorded result is possible. An operation of unknown
	// outcome may have had any result.
	Step func(state any, op *history.Op) (next any, can bool)
}

// Explains reports whether the operations have a linearization. It must include every successful operation and
// every cas mismatch, and may include any of the operations of unknown outcome.
func (p Reference) Explains(ops []history.Op) bool {
	var left []*history.Op
	for i := range ops {
		if op := &ops[i]; op.Outcome != history.Fail || strings.HasPrefix(op.Error, "cas_mismatch") {
			left = append(left, op)
		}
	}
	before := make([]int, len(left)) // the operations that come before each
	must := 0
	for i, op := range left {
		if op.Outcome != history.Info {
			must |= 1 << i
		}
		for j, other := range left {
			if other.Outcome != history.Info && other.Before(op) {
				before[i] |= 1 << j
			}
		}
	}
	type point struct {
		state any
		done  int
	}
	tried := map[point]bool{} // dead ends
	_, long := p.Initial.([]history.Value)
	var from func(state any, done int) bool
	from = func(state any, done int) bool {
		if done&must == must {
			return true
		}
		if !long && tried[point{state, done}] {
			return false
		}
		for i, op := range left {
			if done>>i&1 == 1 || before[i]&^done != 0 {
				continue
			}
			if next, can := p.Step(state, op); can && from(next, done|1<<i) {
				return true
			}
		}
		if !long {
			tried[point{state, done}] = true
		}
		return false
	}
	return from(p.Initial, 0)
}
