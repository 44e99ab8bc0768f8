// Package reservations shows how to test your own operations against your own model. docs/guides/extend.md explains it.
package reservations

import (
	"github.com/anishathalye/porcupine"

	"coup/couptest"
	"coup/history"
	"coup/workload"
)

// Capacity is the number of seats in each show. Each key is one show.
const Capacity = 40

func init() {
	couptest.Register(couptest.Workload{
		Name:    "reservations",
		Summary: "reserve seats: no show may be oversold, and no reservation lost",
		Operations: []couptest.Operation{
			{Name: "reserve", Weight: 2, Argument: func(c workload.Choice) history.Value {
				return history.Int(1 + c.IntN(5))
			}},
			{Name: "available", ReadOnly: true, Final: true},
		},
		Model: porcupine.Model{Init: func() any { return history.Int(Capacity) }, Step: step},
	})
}

// step reports whether a request can have this response, and returns the next state. A state is the
// number of free seats.
func step(state, input, output any) (bool, any) {
	free, in, out := state.(history.Int), input.(history.Input), output.(history.Output)
	if in.Operation == "available" {
		return out.Value == free, free
	}
	granted := in.Argument.(history.Int)
	if granted > free {
		granted = 0
	}
	return out.Unknown || out.Value == granted, free - granted
}
