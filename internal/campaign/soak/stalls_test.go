package soak

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	facts "coup/checker/record"
	"coup/internal/checker/doubt"
)

var (
	frozen = checker.Evidence{Timeline: checker.Timeline{End: time.Minute},
		Stalls: []checker.Span{{From: 5 * time.Second, To: 30 * time.Second}}}
	excusedDelay = checker.Reason{Verdict: checker.Inconclusive, Checker: checker.NameAvailability,
		Doubt: doubt.OftenStalled, Text: "Nothing succeeded for 25 s."}
)

// Catches a repetition that hides a failure.
func TestOnlyWhatAStallExplainsIsRepeated(t *testing.T) {
	var k soaking
	require.True(t, k.mayRepeat(frozen, []checker.Reason{excusedDelay}))
	require.False(t, k.mayRepeat(frozen, nil))
	few := []checker.Reason{{Verdict: checker.Inconclusive, Checker: checker.NameCoverage, Gap: facts.GapCoverage}}
	require.True(t, k.mayRepeat(frozen, few))
	require.False(t, k.mayRepeat(checker.Evidence{Timeline: frozen.Timeline}, few))
	for _, other := range []checker.Reason{
		{Verdict: checker.Violation, Checker: checker.NameLinearizability},
		{Verdict: checker.Unavailable, Checker: checker.NameAvailability},
		{Verdict: checker.Harness, Checker: checker.NameHarness},
		{Verdict: checker.Inconclusive, Checker: checker.NameLinearizability},
		{Verdict: checker.Inconclusive, Checker: checker.NameAvailability, Doubt: doubt.Stalled},
	} {
		require.False(t, k.mayRepeat(frozen, []checker.Reason{excusedDelay, other}), other)
	}
}

func TestAStalledWindowIsRepeatedAFewTimes(t *testing.T) {
	k := &soaking{Soak: Soak{WindowEnded: func(Window) {}}, report: newReport(t.TempDir())}
	add := func(reasons ...checker.Reason) {
		w := Window{Number: k.recorded + 1, OK: 9, Report: checker.Report{Reasons: reasons}}
		w.Stalled = k.mayRepeat(frozen, reasons)
		require.NoError(t, k.addWindow(w, nil))
	}
	for range 2 {
		add()
		for range maxRepeats {
			add(excusedDelay)
		}
	}
	require.Equal(t, checker.Pass, k.report.Verdict)
	add(excusedDelay)
	require.Equal(t, checker.Inconclusive, k.report.Verdict)
}
