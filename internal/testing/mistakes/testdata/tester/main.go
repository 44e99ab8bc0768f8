// Command tester is coup with a model of a register that has the mistake named by the variable MISTAKE.
package main

import (
	"os"

	"github.com/anishathalye/porcupine"

	"coup"
	"coup/history"
	"coup/workload"
)

type register struct{ value *history.Value }

func main() {
	mistake := os.Getenv("MISTAKE")
	step := func(state, input, output any) (bool, any) {
		r, in, out := state.(register), input.(history.Input), output.(history.Output)
		switch {
		case in.Operation == "get" && mistake == "panic":
			return out.Value.(history.Text) == *r.value, r
		case in.Operation == "get":
			return out.Value == *r.value, r
		case mistake == "mutation":
			*r.value = in.Argument
			return true, r
		}
		return true, register{&in.Argument}
	}
	workload.Register(workload.Definition{Name: "own",
		Operations: []workload.Operation{
			{Name: "put", ReadOnly: mistake == "read-only",
				Argument: func(c workload.Choice) history.Value { return history.Int(c.IntN(1000)) }},
			{Name: "get", ReadOnly: true, Final: true},
		},
		Model: porcupine.Model{Init: func() any { return register{new(history.Value)} }, Step: step,
			Equal: func(a, b any) bool { return *a.(register).value == *b.(register).value }},
	})
	coup.Main(nil)
}
