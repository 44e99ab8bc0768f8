package main

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/workload"
)

// unasked maps the models that no workload uses to the bugs that they expose. `coup check` uses these models for
// histories from other tools.
var unasked = map[string]string{
	"queue": "drops doubles", "counter": "drops doubles", "ids": "doubles", "text": "drops doubles", "registers": "drops",
	"transfers": "drops doubles",
}

// Injected bugs are found in histories of objects that no workload uses, and a correct history passes. Catches a model
// that is never tested against an injected bug.
func TestInjectedBugsInHistories(t *testing.T) {
	for _, m := range model.Models() {
		lies, without := unasked[m.Name]
		if !slices.ContainsFunc(workload.All(), func(w workload.Workload) bool { return w.Model() == m.Name }) {
			require.True(t, without, "no workload has %s: add it to unasked", m.Name)
		}
		for _, lie := range append(strings.Fields(lies), "") {
			if without {
				report := checker.CheckHistory(t.Context(), heard(m.Name, lie), nil, checker.Options{Model: m.Name})
				want := record.Violation
				if lie == "" {
					want = record.Pass
				}
				require.Equal(t, want, report.Verdict, "%s %s: %v", m.Name, lie, report.Reasons)
			}
		}
	}
}

// heard returns the history that clients of such an object observe. Each operation takes effect when the previous one
// completes.
func heard(model, lie string) (all []history.Op) {
	var held []history.Value // the contents of a queue
	sum, text, last := history.Int(0), history.Text(""), history.Value(nil)
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 400 {
		at, n := time.Duration(i)*time.Millisecond, history.Int(i)
		op := history.Op{Index: int64(i), Process: i % 3, Key: "k", Outcome: history.OK, Invoke: at,
			Return: at + 1500*time.Microsecond}
		changes, times := random.IntN(2) == 0, 1
		if lies := i%20 == 19; lies && lie == "drops" {
			changes, times = true, 0
		} else if lies && lie == "doubles" {
			changes, times = true, 2
		}
		small := func(f string, v history.Value) history.Value {
			return history.ListOf(history.ListOf(history.Text(f), history.Text("x"), v))
		}
		pair := func(name string, v history.Value) history.Value { return history.ListOf(history.Text(name), v) }
		switch {
		case model == "transfers" && changes:
			op.F = history.Transfer
			op.In = history.ListOf(pair("from", history.Text("x")), pair("to", history.Text("y")), pair("amount", n))
			sum += n * history.Int(times)
		case model == "transfers":
			op.F, op.Out = history.Read, history.ListOf(pair("x", 100-sum), pair("y", 100+sum))
		case model == "ids":
			op.F, op.Out = history.Generate, n+1-history.Int(times)
		case model == "queue" && changes:
			op.F, op.In = history.Enqueue, n
			held = append(held, slices.Repeat([]history.Value{n}, times)...)
		case model == "queue":
			if op.F = history.Dequeue; len(held) > 0 {
				op.Out, held = held[0], held[1:]
			}
		case model == "counter" && changes:
			op.F, op.In = history.Add, n
			sum += n * history.Int(times)
		case model == "counter":
			op.F, op.Out = history.Read, sum
		case model == "text" && changes:
			op.F, op.In = history.Append, history.Text("x")
			text += history.Text(strings.Repeat("x", times))
		case model == "text":
			op.F, op.Out = history.Read, text
		case changes:
			op.F, op.In = history.Txn, small("w", n)
			if op.Out = op.In; times > 0 {
				last = n
			}
		default:
			op.F, op.In, op.Out = history.Txn, small("r", history.Absent{}), small("r", last)
		}
		all = append(all, op)
	}
	return all
}
