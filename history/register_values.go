package history

import "cmp"

// RegisterValues returns the value that an operation found in a register, and the one that it may have written. Each is
// nil if there is none, and [Absent] for a missing key.
func (op *Op) RegisterValues() (found, written Value) {
	switch in := op.In.(type) {
	case Pair:
		found, written = Int(in[0]), Int(in[1])
	case Change:
		found, written = in.Old, in.New
	}
	switch op.F {
	case Read:
		found = cmp.Or[Value](op.Out, Absent{})
	case Write:
		written = op.In
	case Delete:
		written = Absent{}
	}
	switch op.Outcome {
	case Fail:
		return op.Held, nil
	case Info:
		return nil, written
	}
	return found, written
}
