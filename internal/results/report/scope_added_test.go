package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches "no faults" beside a crash that a fault caused before it was complete.
func TestAFaultThatEndedEarlyIsNotDenied(t *testing.T) {
	e := record.Evidence{Plan: []record.Plan{{Fault: "combination", Count: 1}},
		Faults: []record.Fault{{ID: 1, Name: "combination", Attempt: record.Installed, Begun: time.Second,
			Missed: "ended before all of its conditions held"}}}
	require.Regexp(t, "^only attempts .*: combination$",
		ScopeLines(checker.Check(t.Context(), e, checker.Options{}).Scope, true)[0].Text)
	e.Faults = nil
	require.Equal(t, "no faults", ScopeLines(checker.Check(t.Context(), e, checker.Options{}).Scope, true)[0].Text)
}
