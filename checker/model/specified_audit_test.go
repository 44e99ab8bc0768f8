package model

import (
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// typedModel returns a model whose states have the type S.
func typedModel[S any](initial func() S, step func(S, history.Input, history.Output) (bool, S)) porcupine.Model {
	return porcupine.Model{Init: func() any { return initial() }, Step: func(state, in, out any) (bool, any) {
		return step(state.(S), in.(history.Input), out.(history.Output))
	}}
}

// intModel returns a model whose state is a number, initially 0.
func intModel(step func(history.Int, history.Input, history.Output) (bool, history.Int)) porcupine.Model {
	return typedModel(func() history.Int { return 0 }, step)
}

// withArguments turns the results of the operations of type f into arguments. One without a response gets 9.
func withArguments(f history.F, ops []history.Op) []history.Op {
	for i, op := range ops {
		if op.F == f && op.Outcome == history.Info {
			ops[i].In = history.Int(9)
		} else if op.F == f {
			ops[i].In, ops[i].Out = op.Out, nil
		}
	}
	return ops
}

// registerWrittenBy returns the model of a register that f writes and the other operation reads.
func registerWrittenBy(f history.F) porcupine.Model {
	return intModel(func(held history.Int, in history.Input, out history.Output) (bool, history.Int) {
		if in.Operation == f.String() {
			return true, in.Argument.(history.Int)
		}
		return out.Unknown || out.Value == held, held
	})
}

func TestMistakesInAModelAreNamed(t *testing.T) {
	type nested struct{ inner *[]map[string]*any }
	shared := typedModel(func() nested { return nested{&[]map[string]*any{{"free": new(any(history.Int(3)))}}} },
		func(s nested, in history.Input, out history.Output) (ok bool, _ nested) {
			free := (*s.inner)[0]["free"]
			ok, *free = ticketStep(*free, in, out)
			return ok, s
		})
	var outside any
	captured := typedModel(func() int { outside = history.Int(3); return 0 },
		func(_ int, in history.Input, out history.Output) (ok bool, _ int) {
			ok, outside = ticketStep(outside, in, out)
			return ok, 0
		})
	counting := intModel(func(n history.Int, _ history.Input, out history.Output) (bool, history.Int) {
		return out.Value == n, n + 1
	})
	coarse := registerWrittenBy(take)
	coarse.Equal = func(_, _ any) bool { return true }
	concurrent := withArguments(take, sequence(take, 1, take, 2, left, 1))
	concurrent[0].Return = concurrent[1].Return
	quoted := sequence(left, 3, take, 1, left, 2)
	quoted[2].Out = history.Text("2")
	asserting := intModel(func(_ history.Int, _ history.Input, out history.Output) (bool, history.Int) {
		return out.Value.(history.Text) != "", 0
	})
	uncomparable := porcupine.NondeterministicModel{Init: func() []any { return []any{[]int{1}, []int{2}} },
		Step: func(state, _, _ any) []any { return []any{state} }}
	chosen := intModel(func(n history.Int, in history.Input, out history.Output) (bool, history.Int) {
		result, _ := out.Value.(history.Int)
		return in.Operation == "take" || result == n, result
	})
	for name, c := range map[string]struct {
		model  porcupine.Model
		ops    []history.Op
		remedy string
	}{
		"shared pointer":        {shared, sequence(take, 1, left, 2), "make Step copy"},
		"captured variable":     {captured, sequence(left, 3, take, 1, left, 2), "keep all data in the state"},
		"read-only increment":   {counting, sequence(left, 0, left, 1), "remove ReadOnly"},
		"read-only write":       {registerWrittenBy(left), withArguments(left, sequence(left, 1, left, -1, take, 9)), "ReadOnly"},
		"incomplete Equal":      {coarse, concurrent, "make Equal compare"},
		"no Equal for a set":    {uncomparable.ToModel(), sequence(left, 0), "set Equal"},
		"quoted result":         {ticketModel(), quoted, "make Step accept both"},
		"asserted result":       {asserting, sequence(left, 0), "make Step accept both"},
		"effect needs a result": {chosen, sequence(take, 1, left, 1, take, -1, left, 2), "NondeterministicModel"},
	} {
		t.Run(name, func(t *testing.T) {
			reasons := checkWith(t.Context(), c.model, c.ops, register.Options{})
			requireReason(t, reasons, record.Harness, c.remedy)
			require.Len(t, reasons, 1)
		})
	}
	quoted[2].Out = history.Text("1")
	require.Equal(t, record.Violation, checkWith(t.Context(), ticketModel(), quoted, register.Options{})[0].Verdict)
}

func TestPointersWithoutEqualWorkUntilTheBudgetEnds(t *testing.T) {
	m := typedModel(func() *any { return new(any(history.Int(3))) },
		func(free *any, in history.Input, out history.Output) (bool, *any) {
			ok, next := ticketStep(*free, in, out)
			return ok, &next
		})
	require.Empty(t, checkWith(t.Context(), m, sequence(left, 3, take, -1, left, 2), register.Options{}))
	ops := sequence(slices.Concat([]any{left, 3}, slices.Repeat([]any{take, -1}, 9), []any{left, 7})...)
	requireReason(t, checkWith(t.Context(), m, ops, register.Options{}), record.Inconclusive, "set Equal")
}

// Catches audits that mistake the narrowing of a set of states for a modification.
func TestNondeterminismIsNoDefect(t *testing.T) {
	// A take rolls 1 or 2, and left shows the die.
	faces := []any{history.Int(1), history.Int(2)}
	set := porcupine.NondeterministicModel{Init: func() []any { return faces }}
	set.Step = func(state, input, output any) []any {
		out, possible := output.(history.Output), []any{state}
		if input.(history.Input).Operation == "take" {
			possible = slices.Clone(faces)
		}
		return slices.DeleteFunc(possible, func(face any) bool { return !out.Unknown && face != out.Value })
	}
	wildcard := intModel(func(n history.Int, in history.Input, out history.Output) (bool, history.Int) {
		face, _ := out.Value.(history.Int)
		return face <= 2 && (in.Operation == "take" || n == 0 || n == face), face
	})
	for _, m := range []porcupine.Model{set.ToModel(), wildcard} {
		steps := []any{left, 2, take, -1, left, -1, take, 1, left, 2, left, 2}
		require.Empty(t, checkWith(t.Context(), m, sequence(steps...), register.Options{}))
		reasons := checkWith(t.Context(), m, sequence(append(steps, left, 1)...), register.Options{})
		require.Len(t, reasons, 1)
		require.Equal(t, record.Violation, reasons[0].Verdict, reasons)
	}
}

func TestLongProofShowsTheLostOperation(t *testing.T) {
	sum := intModel(func(n history.Int, in history.Input, out history.Output) (bool, history.Int) {
		added, adds := in.Argument.(history.Int)
		return adds || out.Value == n, n + added
	})
	steps := slices.Concat([]any{take, 1000}, slices.Repeat([]any{take, 1}, 40), []any{left, 40})
	ops := withArguments(take, sequence(steps...))
	reason := checkWith(t.Context(), sum, ops, register.Options{})[0]
	require.Len(t, reason.Proof, len(ops))
	require.Less(t, len(reason.Details), len(ops))
	for _, op := range []history.Op{ops[0], ops[len(ops)-1]} {
		require.Contains(t, strings.Join(reason.Details, "\n"), hist.Describe(op))
	}
}

func TestFingerprintOfACycleIsStable(t *testing.T) {
	type node struct {
		n     int
		peers map[*node]any
	}
	peers := map[*node]any{}
	last := &node{}
	for n := range 20 {
		next := &node{n, map[*node]any{last: peers}}
		peers[next], last = last, next
	}
	before := fingerprint(peers)
	for range 20 {
		require.Equal(t, before, fingerprint(peers))
	}
	last.n++
	require.NotEqual(t, before, fingerprint(peers))
}
