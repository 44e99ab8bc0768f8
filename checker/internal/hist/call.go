package hist

import (
	"fmt"

	"coup/history"
)

// Call formats an operation as a function call, such as reserve(2) -> "sold out". It is for operations that a workload
// defines for itself, for which there is no verb.
func Call(op history.Op) string {
	argument := ""
	if op.In != nil {
		argument = Value(op.In)
	}
	switch text := fmt.Sprintf("%s(%s)", op.F, argument); {
	case op.Outcome == history.Info:
		return text + " -> ?"
	case op.Out != nil:
		return text + " -> " + Value(op.Out)
	default:
		return text
	}
}
