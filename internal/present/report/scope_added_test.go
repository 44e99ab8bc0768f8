package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

// Catches "no faults" beside a crash that a fault caused before it was complete.
func TestAFaultThatEndedEarlyIsNotDenied(t *testing.T) {
	e := checker.Evidence{Plan: []checker.Plan{{Fault: "combination", Count: 1}},
		Faults: []checker.Fault{{ID: 1, Name: "combination", Attempt: checker.Installed, Begun: time.Second,
			Missed: "ended before all of its conditions held"}}}
	require.Regexp(t, "^only attempts .*: combination$",
		ScopeLines(checker.Check(t.Context(), e, checker.Options{}).Scope, true)[0].Text)
	e.Faults = nil
	require.Equal(t, "no faults", ScopeLines(checker.Check(t.Context(), e, checker.Options{}).Scope, true)[0].Text)
}

func TestTheTypesThatARunDidNotReachAreThoseOfNoCluster(t *testing.T) {
	const injected = "The adaptive schedule injected 5 faults (0 follow-ups) of 1 of 3 types"
	const note = injected + ". A longer run will cover more: this one did not reach 2 types."
	first := checker.Report{Scope: &checker.Scope{Injected: []string{"a"}, Notes: []string{note}}}
	with := func(faults ...string) string {
		return Supplemented(first, &checker.Scope{Injected: faults}, nil).Scope.Notes[0]
	}
	require.Contains(t, with("a", "b"), "did not reach 1 type in any cluster")
	require.Equal(t, injected+" in the first cluster. The additional clusters reached the other types.", with("b", "c"))
	require.Equal(t, note, with("a"))
}
