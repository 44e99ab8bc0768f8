package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/history"
)

// What touches is concurrent, but for the operations of one process: these took effect in their order, also where one
// ended at the very time at which the next began. So what precedes what is no order of times any more: see
// history.Op.Before. Times alone serve a method that looks for a violation. One that finds a linearization needs more:
// the turns that processes took.

// turns says of operations which one of their process they began after at the very time at which that ended, by Index.
// It is nil where nobody did that, and times alone tell the order.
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

// turn is a state of a search that keeps to turns.
type turn struct {
	state any
	done  []int64 // what has taken effect, and somebody waits for
}

// inTurn has a model of Porcupine's, whose inputs are the operations, keep to the turns that processes took.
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
	// what is done is the same wherever Porcupine compares
	kept.Equal = func(a, b any) bool { return a.(turn).state == b.(turn).state }
	kept.Hash = func(state any) uint64 { return model.Hash(state.(turn).state) }
	kept.DescribeState = func(state any) string { return model.DescribeState(state.(turn).state) }
	return kept
}

// inTurn has a method that knows times alone judge an object twice: by times, which shows what is broken, and by the
// order of lines, which shows that it is not. Where neither does, a search must decide.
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

// confirm drops accusations that do not hold by times alone: a search must tell if they do by turns.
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

// lines are the beginnings and ends of operations in the order in which they were recorded.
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

// inLines puts each beginning and each end at a time of its own, in the order of lines. That is one of the orders in
// which what touches may have happened: a linearization of it is one of the history, but there may be others.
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
