//go:build alias

package main

import (
	"testing"

	"coup"
)

// TestSimulatedWithPackageCoup checks that a test outside coup's module can still call Simulate through package coup,
// which had it before couptest did. That package compiles much more slowly, so run this test with -tags=alias.
func TestSimulatedWithPackageCoup(t *testing.T) {
	coup.Simulate(t, coup.Plan{System: server, Faults: "kill-all"}, new(options).start)
}
