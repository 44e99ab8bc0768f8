package soak

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
)

// soakWith returns an adaptive soak whose only window has one row of coverage.
func soakWith(row progress.CoverageRow) *soaking {
	k := &soaking{report: newReport("")}
	w := judge.Window{Plan: []record.Plan{{Fault: row.Fault, Optional: true}}}
	w.Report.Coverage.Rows = []progress.CoverageRow{row}
	k.judge.Add(w)
	return k
}

func TestAFaultWithTooLittleWorkIsRetriedAFewTimes(t *testing.T) {
	require.Empty(t, soakWith(progress.CoverageRow{Fault: "split", Windows: 1}).retries(),
		"a brief injection leaves no gap")
	k := soakWith(progress.CoverageRow{Fault: "split", Windows: 1, Held: 1})
	for range maxRetries {
		require.Equal(t, []string{"split"}, k.retries())
	}
	require.Empty(t, k.retries())
}

// Catches a soak that can never pass if its client lacks an operation.
func TestASoakRequiresOnlyTheOperationsOfItsClient(t *testing.T) {
	k := soakWith(progress.CoverageRow{Fault: "split", Windows: 1, Held: 1, Under: progress.Tries{}, After: progress.Tries{}})
	require.Contains(t, fmt.Sprint(k.judge.Conclude(k.requirements())), "cas")
	k.info.Check.Operations = []history.F{history.Read, history.Write}
	require.NotContains(t, fmt.Sprint(k.judge.Conclude(k.requirements())), "cas")
}
