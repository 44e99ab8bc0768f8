package main

import "testing"

func TestTheTotalsOfSimulateAreRead(t *testing.T) {
	injections, scripts, err := simulatedCounts("9 runs with 40123 operations and 31 scripts, 9 runs per CPU minute: " +
		"9 passed, 0 inconclusive\n  injected: kill-leader, combination (1,204 injections)\n")
	if injections != 1204 || scripts != 31 || err != nil {
		t.Errorf("%v injections and %v scripts; error: %v", injections, scripts, err)
	}
	if _, _, err := simulatedCounts("PASS\n"); err == nil {
		t.Error("an output without totals is accepted")
	}
}
