package checker

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func TestFaultsThatTestedNothingAreNotCounted(t *testing.T) {
	again := func(e *record.Evidence) { e.Faults[1].Targets, e.Faults[1].Killed = []string{"n1"}, []string{"n1"} }
	for name, c := range map[string]struct {
		change                           func(*record.Evidence)
		installed, missed, indeterminate int
	}{
		"the node served between two kills": {again, 2, 0, 0},
		"no change was acknowledged between them": {func(e *record.Evidence) {
			again(e)
			refuse(e, 13_000, 21_000, history.Write, history.CAS)
		}, 1, 1, 0},
		"only other nodes served between them": {func(e *record.Evidence) {
			again(e)
			e.Observations = append(e.Observations, record.Observation{Node: "n1", Time: at(11_000), Error: "unreachable"})
			for i := range e.Ops {
				e.Ops[i].Node = "n2"
			}
		}, 1, 1, 0},
		"a step timed out": {func(e *record.Evidence) { e.Faults[1].StepError = "context deadline exceeded" }, 1, 0, 1},
		"a shutdown hung while the machine stalled": {func(e *record.Evidence) {
			e.Faults[1].StepError, e.Faults[1].HungShutdown = "any wording", true
			e.Stalls = []record.Span{{From: e.Faults[1].Begun, To: at(23_000)}}
		}, 1, 0, 1},
		"a step timed out while the machine stalled": {func(e *record.Evidence) {
			e.Faults[1].StepError, e.Stalls = "context deadline exceeded", []record.Span{{From: at(21_000), To: at(23_000)}}
		}, 1, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			e := twoKills()
			c.change(&e)
			report := Judge(t.Context(), e, Options{})
			count := report.Faults[0]
			require.Equal(t, []int{c.installed, c.missed, c.indeterminate},
				[]int{count.Installed, count.Missed, count.Indeterminate})
			require.Equal(t, c.installed, report.Coverage.Rows[0].Windows)
			require.Len(t, report.Coverage.Holes, c.indeterminate)
		})
	}
}

// Catches a fault that counts as covered although it was not proven active, or hit the wrong node.
func TestOnlyAProvenFaultThatHitCounts(t *testing.T) {
	fault := record.Fault{Name: "kill-leader", Attempt: record.Installed, Healing: record.Healed, Begun: 1, From: 2, To: 3, Cleared: 4}
	unproven, missed := fault, fault
	unproven.Attempt, missed.Missed = record.Indeterminate, "killed n1, while n2 led"
	for _, c := range []struct {
		fault   record.Fault
		windows int
	}{{fault, 1}, {unproven, 0}, {missed, 0}} {
		covered := cover(record.Evidence{Faults: []record.Fault{c.fault}, Plan: []record.Plan{{Fault: "kill-leader", Count: 1}},
			Timeline: record.Timeline{Load: 1, Quiet: 9}}, Options{})
		require.Equal(t, c.windows, covered.Rows[0].Windows)
	}
}

// Catches coverage gaps that only restate that a run ended early, and a pass that results from omitting real ones.
func TestARunThatEndedEarlyListsNoCoverageGaps(t *testing.T) {
	violation := []record.Reason{{Verdict: record.Violation, Checker: "invariants", Text: "I16 does not hold."}}
	remark := []record.Reason{{Verdict: record.Pass, Checker: NameProcesses, Text: "A node exited on request."}}
	for name, c := range map[string]struct {
		change  func(*record.Evidence)
		verdict record.Verdict
		gaps    int
	}{
		"finished":                  {func(*record.Evidence) {}, record.Inconclusive, 1},
		"finished with a violation": {func(e *record.Evidence) { e.Findings = violation }, record.Violation, 1},
		"stopped at a violation":    {func(e *record.Evidence) { e.Findings, e.Timeline.Final = violation, 0 }, record.Violation, 0},
		"killed":                    {func(e *record.Evidence) { e.Timeline.Final, e.Timeline.End = 0, 0 }, record.Inconclusive, 0},
		"only a remark":             {func(e *record.Evidence) { e.Findings, e.Timeline.Final = remark, 0 }, record.Inconclusive, 1},
		"only a remark, and no gap": {func(e *record.Evidence) {
			e.Findings, e.Timeline.Final, e.Plan = remark, 0, passingRun().Plan
		}, record.Inconclusive, 0},
	} {
		t.Run(name, func(t *testing.T) {
			e := passingRun()
			e.Plan = append(e.Plan, record.Plan{Fault: "pause", Count: 1})
			c.change(&e)
			report := Judge(t.Context(), e, Options{})
			require.Equal(t, c.verdict, report.Verdict)
			require.Len(t, report.Coverage.Holes, c.gaps)
			require.Equal(t, c.gaps > 0, slices.ContainsFunc(report.Reasons, func(r record.Reason) bool {
				return strings.Contains(r.Text, "pause never happened")
			}))
			require.Equal(t, name == "stopped at a violation", slices.Contains(report.Scope.SkippedChecks, NameCoverage))
		})
	}
}
