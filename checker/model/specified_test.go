package model

import (
	"context"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/specification"
	"coup/history"
)

// The workload of these tests hands out three tickets per key. take returns how many it granted, and left the rest.
var take, left = history.Qualified("tickets", "take"), history.Qualified("tickets", "left")

func init() {
	history.Define("tickets", []history.Operation{{F: take, Changes: true}, {F: left, Final: true}})
	specification.Register(ticketSpecification(ticketModel()))
}

func ticketSpecification(m porcupine.Model) specification.Specification {
	return specification.Specification{Workload: "tickets", Operations: []history.F{take, left}, Model: m, MaxSteps: 100_000}
}

func ticketStep(state, input, output any) (bool, any) {
	free, in, out := state.(history.Int), input.(history.Input), output.(history.Output)
	if in.Operation == "left" {
		return out.Value == free, free
	}
	granted := min(free, 1)
	return out.Unknown || out.Value == granted, free - granted
}

func ticketModel() porcupine.Model {
	return porcupine.Model{Init: func() any { return history.Int(3) }, Step: ticketStep}
}

// sequence returns operations of different processes, one after the other. A result of -1 means no response, and -2 a
// failure.
func sequence(steps ...any) (ops []history.Op) {
	for step := range slices.Chunk(steps, 2) {
		i := len(ops)
		op := history.Op{Index: int64(i), Process: i, F: step[0].(history.F), Key: "k", Invoke: at(10 * i),
			Return: at(10*i + 5), Outcome: history.OK, Out: history.Int(step[1].(int))}
		switch step[1] {
		case -1:
			op.Outcome, op.Out, op.Return = history.Info, nil, history.Never
		case -2:
			op.Outcome, op.Out = history.Fail, nil
		}
		ops = append(ops, op)
	}
	return ops
}

func checkWith(ctx context.Context, m porcupine.Model, ops []history.Op, options register.Options) []record.Reason {
	_, reasons := record.Conclude(Check(specified(ticketSpecification(m)).WithLimits(ctx, options), ops, Guarantees{}))
	return reasons
}

func requireReason(t *testing.T, reasons []record.Reason, verdict record.Verdict, text string) {
	t.Helper()
	require.NotEmpty(t, reasons)
	require.Equal(t, verdict, reasons[0].Verdict, reasons)
	require.Contains(t, reasons[0].Text, text)
	require.Contains(t, reasons[0].Text, "tickets")
}

func TestSpecifiedModelExplainsAViolation(t *testing.T) {
	pages := t.TempDir()
	ops := sequence(left, 3, take, 1, take, -2, left, 2, take, 1, take, 1, take, 0, left, -1, take, 1, left, 0)
	reasons := checkWith(t.Context(), ticketModel(), ops, register.Options{Pages: pages})
	requireReason(t, reasons, record.Violation, "k stopped being linearizable at 0.085 s: process 8 called take() -> 1")
	require.Len(t, reasons, 1)
	require.Contains(t, reasons[0].Details[0], "can lead to: 0.")
	var proof []time.Duration
	for _, op := range reasons[0].Proof {
		proof = append(proof, op.From)
	}
	require.Equal(t, []time.Duration{at(10), at(40), at(50), at(80)}, proof, "only the four granted tickets are needed")
	page, err := os.ReadFile(filepath.Join(pages, reasons[0].Page))
	require.NoError(t, err)
	require.Contains(t, string(page), "take()")
}

// Catches a checker that mishandles unknown outcomes or concurrency, and a proof that is not a contradiction by itself.
func TestSpecifiedModelAgreesWithEnumeration(t *testing.T) {
	var explains func(free history.Int, ops []history.Op) bool
	explains = func(free history.Int, ops []history.Op) bool {
		for i, op := range ops {
			if slices.ContainsFunc(ops, func(other history.Op) bool { return other.Before(&op) }) {
				continue
			}
			in, out := inputAndOutput(op)
			if ok, next := ticketStep(free, in, out); ok &&
				explains(next.(history.Int), slices.Delete(slices.Clone(ops), i, i+1)) {
				return true
			}
		}
		return !slices.ContainsFunc(ops, func(op history.Op) bool { return op.Outcome == history.OK })
	}
	random, violations := rand.New(rand.NewPCG(1, 2)), 0
	const count = 1000
	for range count {
		steps, free := []any{left, 3}, 3
		for range 6 {
			if random.IntN(3) == 0 {
				steps = append(steps, left, max(0, free-random.IntN(8)/7))
				continue
			}
			granted := min(free, 1)
			steps, free = append(steps, take, []int{granted, granted, granted, 1, -1, -2}[random.IntN(6)]), free-granted
		}
		ops := sequence(steps...)
		for i := range ops {
			if ops[i].Outcome == history.OK {
				ops[i].Return += at(random.IntN(25))
			}
		}
		reasons := checkWith(t.Context(), ticketModel(), ops, register.Options{})
		require.Equal(t, explains(3, relevantTo(ops)), len(reasons) == 0, "%v: %v", ops, reasons)
		if len(reasons) == 0 {
			continue
		}
		violations++
		require.Equal(t, record.Violation, reasons[0].Verdict)
		proof := slices.DeleteFunc(register.Until(ops, reasons[0].At), func(op history.Op) bool {
			return !slices.ContainsFunc(reasons[0].Proof, func(shown record.Operation) bool { return shown.From == op.Invoke })
		})
		require.False(t, explains(3, proof), "%v", reasons)
	}
	require.Greater(t, violations, count/10)
	require.Less(t, violations, count*9/10)
}

func TestDefectiveModelsNeitherPassNorAccuse(t *testing.T) {
	stepping := func(step func(state, input, output any) (bool, any)) porcupine.Model {
		return porcupine.Model{Init: ticketModel().Init, Step: step}
	}
	changed := func(change func(*porcupine.Model)) porcupine.Model {
		m := ticketModel()
		change(&m)
		return m
	}
	inMap := porcupine.Model{Init: func() any { return map[string]any{"free": history.Int(3)} },
		Step: func(state, input, output any) (ok bool, _ any) {
			held := state.(map[string]any)
			ok, held["free"] = ticketStep(held["free"], input, output)
			return ok, held
		}}
	comparedMap := inMap
	comparedMap.Equal = func(a, b any) bool { return maps.Equal(a.(map[string]any), b.(map[string]any)) }
	for name, c := range map[string]struct {
		model   porcupine.Model
		verdict record.Verdict
		text    string
	}{
		"panic in Step": {stepping(func(_, input, _ any) (bool, any) { return input.(bool), nil }),
			record.Harness, "panicked in Step at specified_test.go:"},
		"panic in Init": {changed(func(m *porcupine.Model) { m.Init = func() any { panic("no state") } }),
			record.Harness, "no state"},
		"panic in Hash": {changed(func(m *porcupine.Model) { m.Hash = func(any) uint64 { panic("no hash") } }),
			record.Harness, "panicked in Hash"},
		"panic in Equal": {changed(func(m *porcupine.Model) { m.Equal = func(_, _ any) bool { panic("no") } }),
			record.Harness, "panicked in Equal"},
		"partition drops operations": {changed(func(m *porcupine.Model) {
			m.Partition = func(all []porcupine.Operation) [][]porcupine.Operation { return [][]porcupine.Operation{all[:1]} }
		}), record.Harness, "dropped 2 operations"},
		"states cannot be compared": {inMap, record.Harness, "set Equal"},
		"state is modified":         {comparedMap, record.Harness, "modified a state"},
		"unknown outcome is rejected": {stepping(func(state, input, output any) (bool, any) {
			return ticketStep(state, input, history.Output{Value: output.(history.Output).Value})
		}), record.Harness, "rejects the same request without a response"},
		"unknown outcome is ignored": {stepping(func(state, input, output any) (bool, any) {
			if output.(history.Output).Unknown {
				return true, state
			}
			return ticketStep(state, input, output)
		}), record.Harness, "ignores the effect of a take"},
		"everything is accepted": {stepping(func(state, _, _ any) (bool, any) { return true, state }),
			record.Inconclusive, "accepted every step"},
	} {
		t.Run(name, func(t *testing.T) {
			ops := sequence(take, 1, take, -1, left, 1)
			require.Empty(t, checkWith(t.Context(), ticketModel(), ops, register.Options{}))
			reasons := checkWith(t.Context(), c.model, ops, register.Options{})
			requireReason(t, reasons, c.verdict, c.text)
			require.Len(t, reasons, 1)
		})
	}
}

func TestSpecifiedModelWithoutAResultIsInconclusive(t *testing.T) {
	check := func(ctx context.Context, ops []history.Op) []record.Reason {
		return checkWith(ctx, ticketModel(), ops, register.Options{})
	}
	requireReason(t, check(t.Context(), nil), record.Inconclusive, "nothing was checked")
	requireReason(t, check(t.Context(), sequence(take, -1, left, -2)), record.Inconclusive, "nothing was checked")
	requireReason(t, check(t.Context(), sequence(take, 1, history.Qualified("tickets", "refund"), 1)), record.Inconclusive,
		"has no operation tickets/refund")

	var open []any
	for range 25 {
		open = append(open, take, -1)
	}
	requireReason(t, check(t.Context(), sequence(append(open, left, 7)...)), record.Inconclusive,
		"exhausted its budget of 100000 steps")

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	requireReason(t, check(canceled, sequence(left, 3)), record.Inconclusive, "was interrupted")

	synctest.Test(t, func(t *testing.T) {
		stuck, ops := ticketModel(), sequence(left, 3, left, 3)
		stuck.Step = func(state, _, _ any) (bool, any) {
			<-t.Context().Done()
			return true, state
		}
		ops[1].Key = "other"
		reasons := checkWith(t.Context(), stuck, ops, register.Options{})
		requireReason(t, reasons, record.Inconclusive, "within 30s")
		require.Contains(t, reasons[1].Text, "1 key")
	})
}

func TestPartitionedAndNondeterministicModels(t *testing.T) {
	// Each argument has its own tickets.
	partitioned := ticketModel()
	partitioned.Partition = func(all []porcupine.Operation) (parts [][]porcupine.Operation) {
		parts = make([][]porcupine.Operation, 2)
		for _, op := range all {
			i := op.Input.(history.Input).Argument.(history.Int)
			parts[i] = append(parts[i], op)
		}
		return parts
	}
	ops := sequence(take, 1, left, 3, left, 2, left, 2)
	for i := range ops {
		ops[i].In = history.Int(i % 2)
	}
	require.Empty(t, checkWith(t.Context(), partitioned, ops[:3], register.Options{}))
	requireReason(t, checkWith(t.Context(), partitioned, ops, register.Options{}), record.Violation, "process 3")

	byOperation := partitioned.Partition
	copying, byEvent := ticketModel(), ticketModel()
	copying.Partition = func(all []porcupine.Operation) [][]porcupine.Operation {
		for i, o := range all {
			all[i] = porcupine.Operation{Input: o.Input, Output: o.Output, Call: o.Call, Return: o.Return}
		}
		return byOperation(all)
	}
	byEvent.PartitionEvent = func(all []porcupine.Event) [][]porcupine.Event {
		parts, partOf := make([][]porcupine.Event, 2), map[int]history.Int{}
		for _, e := range all {
			if e.Kind == porcupine.CallEvent {
				partOf[e.Id] = e.Value.(history.Input).Argument.(history.Int)
			}
			parts[partOf[e.Id]] = append(parts[partOf[e.Id]], e)
		}
		return parts
	}
	for _, m := range []porcupine.Model{copying, byEvent} {
		require.Empty(t, checkWith(t.Context(), m, ops[:3], register.Options{}))
		requireReason(t, checkWith(t.Context(), m, ops, register.Options{}), record.Violation, "process 3")
	}

	// A take grants one or two tickets.
	either := (&porcupine.NondeterministicModel{Init: func() []any { return []any{history.Int(9)} },
		Step: func(state, input, output any) (next []any) {
			free, out := state.(history.Int), output.(history.Output)
			for _, granted := range []history.Int{1, 2} {
				if input.(history.Input).Operation == "take" && (out.Unknown || out.Value == granted) {
					next = append(next, free-granted)
				}
			}
			if input.(history.Input).Operation == "left" && out.Value == free {
				next = append(next, free)
			}
			return next
		}}).ToModel()
	require.Empty(t, checkWith(t.Context(), either, sequence(take, 1, take, -1, left, 6), register.Options{}))
	requireReason(t, checkWith(t.Context(), either, sequence(take, 1, take, -1, left, 5), register.Options{}),
		record.Violation, "left() -> 5")
}

// byArgument returns a model in which each of two arguments has its own tickets. edit is applied to each operation.
func byArgument(edit func(*porcupine.Operation)) porcupine.Model {
	m := ticketModel()
	m.Partition = func(all []porcupine.Operation) [][]porcupine.Operation {
		parts := make([][]porcupine.Operation, 2)
		for _, op := range all {
			i := op.Input.(history.Input).Argument.(history.Int)
			edit(&op)
			parts[i] = append(parts[i], op)
		}
		return parts
	}
	return m
}

// Catches a violation that is dated too late, so that a later fault is suspected.
func TestTheEarliestViolationOfAllPartsIsReported(t *testing.T) {
	ops := sequence(left, 3, left, 7, left, 8)
	for i := range ops {
		ops[i].In = history.Int(i % 2)
	}
	reasons := checkWith(t.Context(), byArgument(func(*porcupine.Operation) {}), ops, register.Options{})
	requireReason(t, reasons, record.Violation, "process 1")
}

// Catches a correct store that is accused because Step does not get the results that Partition made.
func TestAPartitionThatRewritesResultsIsADefect(t *testing.T) {
	ops := sequence(left, 30)
	ops[0].In = history.Int(0)
	byOperation := byArgument(func(op *porcupine.Operation) { op.Output = history.Output{Value: history.Int(3)} })
	byEvent := ticketModel()
	byEvent.PartitionEvent = func(all []porcupine.Event) [][]porcupine.Event {
		all[1].Value = history.Output{Value: history.Int(3)}
		return [][]porcupine.Event{all}
	}
	for _, m := range []porcupine.Model{byOperation, byEvent} {
		requireReason(t, checkWith(t.Context(), m, ops, register.Options{}), record.Harness, "changed an operation")
	}
}

func TestANondeterministicModelNeedsAnInitialState(t *testing.T) {
	m := (&porcupine.NondeterministicModel{Init: func() []any { return nil },
		Step: func(state, _, _ any) []any { return []any{state} }}).ToModel()
	requireReason(t, checkWith(t.Context(), m, sequence(left, 3), register.Options{}), record.Harness, "no initial state")
}

// Catches a soak that accuses a late effect of an operation without a response, or misses a lost one.
func TestLaterReadsAreCheckedWithTheModel(t *testing.T) {
	ops := sequence(take, 1, take, -1, take, -2, left, 2)
	read := history.Event{Time: ops[3].Return, Type: history.OK, F: left, Key: "k", Value: history.Int(2)}
	stored := LeftBehind([]record.Stored{{Read: read}}, ops, 1, time.Minute)
	require.Len(t, stored, 1)
	for result, valid := range []bool{false, true, true, false} {
		again := read
		again.Value = history.Int(result)
		_, reasons := record.Conclude(Durability(record.Evidence{Looks: []record.Look{{Stored: stored[0], Again: again}}}))
		if valid {
			require.Empty(t, reasons, result)
		} else {
			requireReason(t, reasons, record.Violation, "left of k returned 2")
		}
	}
	read.F = take
	require.Empty(t, LeftBehind([]record.Stored{{Read: read}}, ops, 1, 0), "repeating it would modify the key")
}
