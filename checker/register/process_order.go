package register

import (
	"slices"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/history"
)

// A turn is the state of a search that respects process order.
type turn struct {
	state any
	done  []int64 // linearized operations whose successors are still waiting
}

// inTurn wraps a Porcupine model so that it respects process order. The model's inputs must be the operations.
func inTurn(model porcupine.Model, ops []history.Op) porcupine.Model {
	after := hist.Predecessors(ops)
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
	if model.Equal != nil {
		kept.Equal = func(a, b any) bool { return model.Equal(a.(turn).state, b.(turn).state) }
	}
	kept.Hash = func(state any) uint64 { return model.Hash(state.(turn).state) }
	kept.DescribeState = func(state any) string { return model.DescribeState(state.(turn).state) }
	return kept
}
