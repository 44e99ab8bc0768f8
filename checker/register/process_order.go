package register

import (
	"slices"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/history"
)

// An orderedState is the state of a search that respects process order.
type orderedState struct {
	state any
	done  []int64 // linearized operations whose successors are still waiting
}

// withProcessOrder wraps a Porcupine model so that it respects process order. The model's inputs must be the
// operations.
func withProcessOrder(model porcupine.Model, ops []history.Op) porcupine.Model {
	after := hist.Predecessors(ops)
	if after == nil {
		return model
	}
	awaited := make(map[int64]bool, len(after))
	for _, earlier := range after {
		awaited[earlier] = true
	}
	kept := model
	kept.Init = func() any { return orderedState{state: model.Init()} }
	kept.Step = func(state, input, output any) (bool, any) {
		t, op := state.(orderedState), input.(history.Op)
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
		return ok, orderedState{next, t.done}
	}
	// Porcupine compares states only for equal sets of linearized operations, so done can be ignored.
	kept.Equal = func(a, b any) bool { return a.(orderedState).state == b.(orderedState).state }
	if model.Equal != nil {
		kept.Equal = func(a, b any) bool { return model.Equal(a.(orderedState).state, b.(orderedState).state) }
	}
	kept.Hash = func(state any) uint64 { return model.Hash(state.(orderedState).state) }
	kept.DescribeState = func(state any) string { return model.DescribeState(state.(orderedState).state) }
	return kept
}
