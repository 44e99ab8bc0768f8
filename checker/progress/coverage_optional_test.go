package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches an optional fault that makes a run inconclusive by being absent or brief. It also catches one that hides a
// window that was extended for clients without success, or a partition that was never proven.
func TestOptionalFaults(t *testing.T) {
	for name, c := range map[string]struct {
		faults []record.Fault
		gap    bool
	}{
		"never injected":    {nil, false},
		"skipped":           {[]record.Fault{{Attempt: record.Skipped}}, false},
		"brief":             {[]record.Fault{{Attempt: record.Installed, Brief: true}}, false},
		"held in vain":      {[]record.Fault{{Attempt: record.Installed}}, true},
		"unproven, network": {[]record.Fault{{Attempt: record.Indeterminate, Class: "network", Brief: true}}, true},
		"unproven, disk":    {[]record.Fault{{Attempt: record.Indeterminate, Class: "disk"}}, false},
	} {
		row := CoverageRow{Windows: len(c.faults), Owed: len(c.faults), Under: Tries{}, After: Tries{}}
		found := coverageGaps(record.Plan{Optional: true, KeepsQuorum: true}, row, c.faults, Options{}.withDefaults())
		require.Equal(t, c.gap, len(found) > 0, "%s: %v", name, found)
	}
}

// Catches a run that is inconclusive because a stall spoiled its only attempt at a fault that it was free to omit.
func TestAStallLeavesAGapOnlyForARequiredFault(t *testing.T) {
	attempt := record.Span{From: 5 * time.Second, To: 7 * time.Second}
	for name, c := range map[string]struct {
		plan   record.Plan
		stalls []record.Span
		gap    bool
	}{
		"optional":           {record.Plan{Fault: "split", Optional: true}, []record.Span{attempt}, false},
		"optional, no stall": {record.Plan{Fault: "split", Optional: true}, nil, true},
		"required":           {record.Plan{Fault: "split", Count: 1}, []record.Span{attempt}, true},
	} {
		e := steadyWrites(func(*history.Op) string { return "" }, record.Fault{Name: "split", Class: "network",
			Attempt: record.Indeterminate, Begun: attempt.From, From: attempt.To, Cleared: attempt.To})
		e.Plan = []record.Plan{c.plan}
		e.Stalls = c.stalls
		holes := Cover(e, Options{}).Holes
		require.Equal(t, c.gap, len(holes) > 0, "%s: %v", name, holes)
	}
}

// Catches a default run that becomes inconclusive because the program ignores SIGTERM.
func TestOnlyAnOptionalPowerOffNeedsNoCleanStop(t *testing.T) {
	unproven := record.Fault{MayNotTakeEffect: true, Class: "other", Attempt: record.Indeterminate}
	require.True(t, IsExcused(record.Plan{Optional: true}, unproven))
	require.False(t, IsExcused(record.Plan{Count: 1}, unproven))
}

// Catches a soak that is inconclusive because a leader exited as planned during one injection, and a planned exit that
// excuses injections at other times.
func TestPlannedExitSpoilsOnlyTheInjectionThatItOverlaps(t *testing.T) {
	for _, c := range []struct {
		begun             time.Duration
		planned, unproven bool
	}{{5, true, true}, {9, true, false}, {11, true, false}, {14, true, true}, {11, false, true}} {
		from := (c.begun + 2) * time.Second
		evidence := record.Evidence{
			Faults: []record.Fault{
				{Name: "swap", Attempt: record.Indeterminate, Begun: c.begun * time.Second, From: from, Cleared: from}},
			Incidents: []record.Incident{
				{Kind: record.IncidentExit, Node: "n1", At: 10 * time.Second, Exit: &record.Exit{Planned: c.planned}}},
			Observations: []record.Observation{{Node: "n1", Asked: 13 * time.Second, Time: 13 * time.Second}},
		}
		require.Equal(t, c.unproven, HasUnprovenAttempt(record.Plan{Fault: "swap"}, evidence, Options{}), c)
	}
}
