package workload

import (
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// stack returns a workload whose operation names are those of built-in operations or their aliases, with other
// meanings.
func stack(name string) Definition {
	return Definition{Name: name, OpsPerKey: 20,
		Operations: []Operation{
			{Name: "push", Weight: 3, Argument: func(c Choice) history.Value { return history.Int(c.Sequence) }},
			{Name: "read"}, // pops
			{Name: "txn", ReadOnly: true, Final: true},
		},
		Model: porcupine.Model{Init: func() any { return history.ListOf() },
			Step: func(state, input, output any) (bool, any) {
				in := input.(history.Input)
				result, next := applyToStack(state.(history.List), in.Operation, in.Argument)
				return output.(history.Output).Unknown || output.(history.Output).Value == result, next
			}}}
}

func applyToStack(list history.List, operation string, argument history.Value) (history.Value, history.List) {
	switch elements := list.Elements(); {
	case operation == "push":
		return nil, history.ListOf(append(elements, argument)...)
	case operation == "txn":
		return list, list
	case len(elements) > 0:
		return elements[len(elements)-1], history.ListOf(elements[:len(elements)-1]...)
	}
	return nil, list
}

// registerForTest registers a workload until the test ends.
func registerForTest(t *testing.T, d Definition) {
	before := entries()
	t.Cleanup(func() { registry.entries = before })
	Register(d)
}

// stacks returns the reference store of stack. Its bug is that one acknowledged push has no effect.
func stacks(faulty bool) referenceStore {
	held, requests := map[string]history.List{}, 0
	return func(in history.Input) history.Value {
		result, next := applyToStack(history.ListOf(held[in.Key].Elements()...), in.Operation, in.Argument)
		if requests++; faulty && requests > 300 && in.Operation == "push" {
			faulty = false
		} else {
			held[in.Key] = next
		}
		return result
	}
}

func init() { referenceStores["test-stack"] = stacks }

func TestRegisteredWorkloadReplacesABuiltInOne(t *testing.T) {
	count := len(All())
	registerForTest(t, stack("queue"))
	w, err := Find("queue")
	require.NoError(t, err)
	require.Len(t, All(), count)
	require.True(t, IsUserDefined("queue"))
	require.False(t, IsUserDefined("set"))
	require.Equal(t, []history.F{history.Enqueue, history.Dequeue}, model.Does("queue"), "the built-in model remains")
	require.False(t, history.Read.Changes(), "the built-in operation remains")

	ops := runOn(t, w, stacks(false))
	require.Equal(t, ops, runOn(t, w, stacks(false)), "the seed determines the load")
	counts, changes := map[string]int{}, map[string]int{}
	for _, op := range ops {
		if counts[op.F.String()]++; op.F.Changes() && op.Outcome != history.Fail {
			changes[op.Key]++
			require.LessOrEqual(t, changes[op.Key], 20)
		}
	}
	require.InDelta(t, 3, float64(counts["push"])/float64(counts["read"]), 0.8)
	report := checker.CheckHistory(t.Context(), ops, nil, checker.Options{Model: w.Model()})
	require.Equal(t, record.Pass, report.Verdict, report.Reasons)
}

func TestHistoryOfAnUnknownWorkloadIsNotPassed(t *testing.T) {
	ops := []history.Op{
		{F: history.Read, Key: "a", Return: 1, Outcome: history.OK},
		{F: history.Qualified("elsewhere", "read"), Key: "b", Process: 1, Return: 1, Outcome: history.OK},
	}
	report := checker.CheckHistory(t.Context(), ops, nil, checker.Options{})
	require.Equal(t, record.Inconclusive, report.Verdict)
	require.Contains(t, report.Reasons[0].Text, "the workload elsewhere has its own model")
}

func TestInvalidDefinitionsAreRefused(t *testing.T) {
	for want, damage := range map[string]func(*Definition){
		"Name is invalid":           func(d *Definition) { d.Name = "a/b" },
		"both a Checker":            func(d *Definition) { d.Checker = "queue" },
		"needs a Load":              func(d *Definition) { *d = Definition{Name: d.Name, Checker: "queue"} },
		"Init and Step":             func(d *Definition) { d.Model.Step = nil },
		"1 to 32 Operations":        func(d *Definition) { d.Operations = nil },
		"must not be negative":      func(d *Definition) { d.MaxSteps = -1 },
		`name "a b" is invalid`:     func(d *Definition) { d.Operations[0].Name = "a b" },
		"of the client protocol":    func(d *Definition) { d.Operations[0].Name = "add_member" },
		"two operations are named":  func(d *Definition) { d.Operations[0].Name = "read" },
		"the Weight of push":        func(d *Definition) { d.Operations[0].Weight = -1 },
		"cannot have an Argument":   func(d *Definition) { d.Operations[0].Final = true },
		"must be Final":             func(d *Definition) { d.Operations[2].Final = false },
		"operations are ReadOnly":   func(d *Definition) { d.Operations = d.Operations[2:] },
		"is not defined correctly:": func(d *Definition) { *d = Definition{Name: "queue"} },
	} {
		t.Run(want, func(t *testing.T) {
			d := stack("mine")
			damage(&d)
			registerForTest(t, d)
			_, err := Find(d.Name)
			require.ErrorContains(t, err, want)
			require.False(t, slices.ContainsFunc(All(), func(w Workload) bool { return w.Name() == d.Name }))
		})
	}
	for _, e := range entries() {
		require.NoError(t, e.invalid, e.Name())
	}
}

func TestFailingArgumentEndsTheLoad(t *testing.T) {
	for want, argument := range map[string]func(Choice) history.Value{
		"panicked: runtime error": func(c Choice) history.Value { return c.Succeeded[0].Result },
		"returned a history.Pair": func(Choice) history.Value { return history.Pair{1, 2} },
	} {
		d := stack("mine")
		d.Operations[0].Argument, d.Operations[0].Weight = argument, maxWeight
		next := d.withOwnModel().Load(Options{Seed: 1, Nodes: []string{"n1"}}).Next(0)
		require.Equal(t, Done, next.Kind)
		require.ErrorContains(t, next.Err, "workload mine: the function Argument of push "+want)
	}
}
