package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/history"
)

// Operations whose intervals share an endpoint are concurrent, unless they belong to the same process. Those are
// sequential even if one completes at the instant that the next is invoked, which the code calls taking turns. So times
// alone do not determine precedence; see history.Op.Before. Times suffice to prove a violation, but a linearization
// must also respect process order.

// turns maps the Index of an operation to that of its predecessor in the same process, if that completed at the instant
// of its invocation. It returns nil if there is no such pair, so that times alone determine the order.
func turns(ops []history.Op) map[int64]int64 {
	var after map[int64]int64
	last := make(map[int]*history.Op)
	for i := range ops {
		op := &ops[i]
		if earlier := last[op.Process]; earlier != nil && earlier.Return == op.Invoke && earlier.Before(op) {
			if after == nil {
				after = make(map[int64]int64)
			}
			after[op.Index] = earlier.Index
		}
		last[op.Process] = op
	}
	return after
}

// A turn is the state of a search that respects process order.
type turn struct {
	state any
	done  []int64 // linearized operations whose successors are still waiting
}

// inTurn wraps a Porcupine model so that it respects process order. The model's inputs must be the operations.
func inTurn(model porcupine.Model, ops []history.Op) porcupine.Model {
	after := turns(ops)
	if after == nil {
		return model
	}
	awaited := make(map[int64]bool, len(after))
	for _, earlier := range after {
		awaited[earlier] = true
	}
	kept := model
	kept.Init = func() any { return turn{state: model.Init()} }
	kept.Step = func(state, input, output any) (bool, any) {
		t, op := state.(turn), input.(history.Op)
		if earlier, waits := after[op.Index]; waits {
			at := slices.Index(t.done, earlier)
			if at < 0 {
				return false, state
			}
			t.done = slices.Delete(slices.Clone(t.done), at, at+1)
		}
		ok, next := model.Step(t.state, input, output)
		if awaited[op.Index] {
			t.done = append(slices.Clip(t.done), op.Index)
		}
		return ok, turn{next, t.done}
	}
	// Porcupine compares states only for equal sets of linearized operations, so done can be ignored.
	kept.Equal = func(a, b any) bool { return a.(turn).state == b.(turn).state }
	kept.Hash = func(state any) uint64 { return model.Hash(state.(turn).state) }
	kept.DescribeState = func(state any) string { return model.DescribeState(state.(turn).state) }
	return kept
}

// inTurn runs an algorithm that considers only times. If process order matters, it runs it twice: on the times, which
// can prove a violation, and on the recorded order, which can prove linearizability. If neither does, a search must
// decide.
func (j *judgement) inTurn(judge func(*judgement)) {
	judge(j)
	if len(j.broken) > 0 || j.unsure != "" {
		return
	}
	ops := j.copies()
	if turns(ops) == nil {
		return
	}
	lined := judgement{key: j.key, ops: pointers(inLines(ops))}
	if judge(&lined); len(lined.broken) > 0 || lined.unsure != "" {
		j.unsure = unknownOrder
	}
}

// confirm withdraws violations that depend on process order and do not follow from times alone. A search must then
// decide.
func (j *judgement) confirm(judge func(*judgement)) {
	ops := j.copies()
	if len(j.broken) == 0 || turns(ops) == nil {
		return
	}
	for i := range ops {
		ops[i].Process = i
	}
	timed := judgement{key: j.key, ops: pointers(ops)}
	if judge(&timed); len(timed.broken) == 0 {
		j.broken, j.unsure = nil, unknownOrder
	}
}

// lines returns the invocations and completions in the order in which they were recorded.
func lines(ops []history.Op) []event {
	all := make([]event, 0, 2*len(ops))
	for _, op := range pointers(ops) {
		if all = append(all, event{op, true}); op.Return != history.Never {
			all = append(all, event{op, false})
		}
	}
	place := func(e event) (at time.Duration, line int64) {
		if e.begins {
			return e.op.Invoke, e.op.Index
		}
		return e.op.Return, max(e.op.Index, e.op.Completion)
	}
	slices.SortStableFunc(all, func(a, b event) int {
		at, line := place(a)
		other, below := place(b)
		return cmp.Or(cmp.Compare(at, other), cmp.Compare(line, below))
	})
	return all
}

// inLines returns the operations with a distinct time for every invocation and completion, in recorded order. That is
// one possible order of simultaneous events, so a linearization of the result is also one of the history, but the
// history may have others.
func inLines(ops []history.Op) []history.Op {
	lined := slices.Clone(ops)
	for i, e := range lines(lined) {
		if e.begins {
			e.op.Invoke = time.Duration(i)
		} else {
			e.op.Return = time.Duration(i)
		}
	}
	return lined
}
