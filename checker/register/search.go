package register

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/history"
)

// A Specification is the sequential specification of a data type. Its states are history.Values, so that they can be
// compared.
type Specification struct {
	Initial history.Value
	// Step reports whether an operation that took effect can have its recorded result in this state, and returns the
	// next state.
	Step func(state history.Value, op history.Op) (bool, history.Value)
}

// A budget limits the cost of a search.
type budget struct {
	time   time.Duration
	memory int64 // bytes
}

func (o Options) budget() budget {
	return budget{time: o.KeyTimeout, memory: o.MaxMemory / int64(o.Workers)}
}

// DefaultBudget returns the budget of one search under the default options.
func DefaultBudget() budget { return Options{}.withDefaults().budget() }

// CrossCheckBudget returns the budget of Porcupine's cross-check of another algorithm.
func CrossCheckBudget() budget { return budget{crossCheckTime, crossCheckMemory} }

// entryCost is the size in bytes of an entry in Porcupine's cache, excluding its set of operations: slice headers, the
// boxed state and a share of the map.
const entryCost = 192

// registerSpecification returns the sequential specification of a register.
func registerSpecification() Specification { return Specification{history.Absent{}, hist.StepRegister} }

// search looks for a linearization of operations on one register.
func search(ctx context.Context, ops []history.Op, budget budget) (Outcome, string) {
	return registerSpecification().Search(ctx, ops, budget)
}

// Search uses Porcupine to look for a linearization of the operations on one object. If the outcome is Unknown, it also
// returns the reason.
func (s Specification) Search(ctx context.Context, ops []history.Op, budget budget) (Outcome, string) {
	meter := newMeter(ctx, budget.memory, len(ops))
	result := porcupine.CheckOperationsTimeout(withProcessOrder(meter.model(s), ops), operations(ops, history.Never),
		budget.time)
	switch {
	case result == porcupine.Ok:
		return Linearizable, ""
	case meter.stopped.Load() && ctx.Err() != nil:
		return Unknown, "the time limit for checking all keys was reached"
	case meter.stopped.Load():
		return Unknown, fmt.Sprintf("%d MiB were not enough to search %d operations", budget.memory>>20, len(ops))
	case result == porcupine.Illegal:
		return NotLinearizable, ""
	}
	return Unknown, fmt.Sprintf("%v were not enough to search %d operations", budget.time, len(ops))
}

// A meter stops a search that exceeds its budget. Porcupine caches at most one entry for each step that the model
// allows, so counting those steps bounds its memory. Once stopped, the model rejects every step, so the search unwinds
// within a few steps per operation, and its result is meaningless.
//
// The fields are atomic because a search that timed out may keep running briefly after Porcupine has returned.
type meter struct {
	ctx     context.Context
	left    atomic.Int64 // bytes
	cost    int64        // bytes per entry
	stopped atomic.Bool
}

func newMeter(ctx context.Context, memory int64, ops int) *meter {
	m := &meter{ctx: ctx, cost: entryCost + int64(8*((ops+63)/64))}
	m.left.Store(memory)
	return m
}

func (m *meter) model(s Specification) porcupine.Model {
	seed := maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any { return s.Initial },
		Step: func(state, input, _ any) (bool, any) {
			if !m.mayContinue() {
				return false, state
			}
			op := input.(history.Op)
			ok, next := s.Step(state.(history.Value), op)
			if list, long := next.(history.List); long {
				m.left.Add(-int64(len(list.String())))
			}
			if !ok && op.Outcome == history.Info {
				return true, state // it did not take effect
			}
			if ok {
				m.left.Add(-m.cost)
			}
			return ok, next
		},
		Hash:              func(state any) uint64 { return maphash.Comparable(seed, state) },
		DescribeOperation: func(input, _ any) string { return label(input.(history.Op)) },
		DescribeState: func(state any) string {
			if state == history.Value(history.Absent{}) {
				return "absent"
			}
			return hist.Value(state.(history.Value))
		},
		DescribeOperationMetadata: func(metadata any) string { return metadata.(string) },
	}
}

// mayContinue reports whether the search may take another step.
func (m *meter) mayContinue() bool {
	if m.stopped.Load() {
		return false
	}
	if m.left.Load() < 0 || m.ctx.Err() != nil {
		m.stopped.Store(true)
		return false
	}
	return true
}

// operations converts a history to Porcupine's format. Operations of unknown outcome return at the time open, which
// must not be earlier than any other time.
func operations(ops []history.Op, open time.Duration) []porcupine.Operation {
	lanes := make(map[int]int)
	for _, op := range ops {
		lanes[op.Process] = 0
	}
	for i, p := range slices.Sorted(maps.Keys(lanes)) {
		lanes[p] = i
	}
	converted := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		converted[i] = porcupine.Operation{
			ClientId: lanes[op.Process], Input: op, Call: int64(op.Invoke), Return: int64(min(op.Return, open)),
		}
	}
	return converted
}
