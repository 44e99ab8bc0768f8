package couptest_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"coup/cluster"
	"coup/couptest"
	"coup/history"
	"coup/systems"
)

// TestTheSimulateExample runs ExampleSimulate, which cannot run by itself because it needs a *testing.T.
func TestTheSimulateExample(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	testStore(t)
}

// The error that a client returns decides how its operation is recorded. Only an operation that certainly had no effect
// may be recorded as failed. The outcome of any other is unknown, which a history calls "info".
func ExampleFailed() {
	for _, err := range []error{nil, couptest.Failed(errors.New("not the leader")), os.ErrDeadlineExceeded} {
		write := history.Event{F: history.Write}
		systems.End(&write, err)
		fmt.Printf("%v: %v\n", err, write.Type)
	}
	// Output:
	// <nil>: ok
	// not the leader: fail
	// i/o timeout: info
}

// This test runs three processes of a server in network namespaces. In your package, make it a test function.
func ExampleTest() {
	_ = func(t *testing.T) {
		if err := couptest.Possible(t.Context()); err != nil {
			t.Skip(err)
		}
		server := &couptest.Server{SystemName: "store", Path: "bin/store", Ask: perform,
			Arguments: func(l cluster.Launch) []string {
				arguments := []string{"-address", l.Address, "-data", l.Data}
				for _, peer := range l.Peers {
					arguments = append(arguments, "-peer", peer.Address)
				}
				return arguments
			}}
		couptest.Test(t, couptest.Plan{System: server})
	}
}
