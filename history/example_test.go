package history_test

import (
	"fmt"
	"log"
	"strings"

	"coup/history"
)

// Decode reads the events of a history, and Ops pairs each invocation with its completion. Here a write times out, and
// a concurrent read shows that it took effect.
func Example() {
	const file = `{"process": 0, "type": "invoke", "f": "write", "key": "x", "value": 1}
{"process": 1, "type": "invoke", "f": "read", "key": "x"}
{"process": 0, "type": "info", "f": "write", "key": "x", "value": 1, "error": "timeout"}
{"process": 1, "type": "ok", "f": "read", "key": "x", "value": 1}
`
	events, _, err := history.Decode(strings.NewReader(file))
	if err != nil {
		log.Fatal(err)
	}
	ops, err := history.Ops(events)
	if err != nil {
		log.Fatal(err)
	}
	for _, op := range ops {
		fmt.Printf("%s %s: in=%v out=%v %s\n", op.F, op.Key, op.In, op.Out, op.Outcome)
	}
	// Output:
	// write x: in=1 out=<nil> info
	// read x: in=<nil> out=1 ok
}
