package systems_test

import (
	"context"
	"errors"
	"fmt"

	"coup/history"
	"coup/systems"
)

// An error counts as a failure only if the operation certainly had no effect. A write that timed out may still take
// effect, so its outcome is unknown ("info").
func ExampleEnd() {
	for _, err := range []error{nil, systems.Failed(errors.New("not the leader")), context.DeadlineExceeded} {
		write := history.Event{F: history.Write, Key: "x", Value: history.Int(1)}
		systems.End(&write, err)
		fmt.Printf("%v: %s\n", err, write.Type)
	}
	// Output:
	// <nil>: ok
	// not the leader: fail
	// context deadline exceeded: info
}
