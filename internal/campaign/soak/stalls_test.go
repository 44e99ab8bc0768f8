package soak

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
)

var (
	frozen = record.Evidence{Timeline: record.Timeline{End: time.Minute},
		Stalls: []record.Span{{From: 5 * time.Second, To: 30 * time.Second}}}
	excusedDelay = record.Reason{Verdict: record.Inconclusive, Checker: checker.NameAvailability,
		Doubt: doubt.OftenStalled, Text: "Nothing succeeded for 25 s."}
)

// Catches a repetition that hides a failure.
func TestOnlyWhatAStallExplainsIsRepeated(t *testing.T) {
	var k soaking
	require.True(t, k.mayRepeat(frozen, []record.Reason{excusedDelay}))
	require.False(t, k.mayRepeat(frozen, nil))
	few := []record.Reason{{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Gap: record.GapCoverage}}
	require.True(t, k.mayRepeat(frozen, few))
	require.False(t, k.mayRepeat(record.Evidence{Timeline: frozen.Timeline}, few))
	for _, other := range []record.Reason{
		{Verdict: record.Violation, Checker: checker.NameLinearizability},
		{Verdict: record.Unavailable, Checker: checker.NameAvailability},
		{Verdict: record.Harness, Checker: checker.NameHarness},
		{Verdict: record.Inconclusive, Checker: checker.NameLinearizability},
		{Verdict: record.Inconclusive, Checker: checker.NameAvailability, Doubt: doubt.Stalled},
	} {
		require.False(t, k.mayRepeat(frozen, []record.Reason{excusedDelay, other}), other)
	}
}

func TestAStalledWindowIsRepeatedAFewTimes(t *testing.T) {
	k := &soaking{WindowEnded: func(Window) {}, report: newReport(t.TempDir())}
	add := func(reasons ...record.Reason) {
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
	require.Equal(t, record.Pass, k.report.Verdict)
	add(excusedDelay)
	require.Equal(t, record.Inconclusive, k.report.Verdict)
}
