package batch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

func TestRelaxedRequirementsAreNoFix(t *testing.T) {
	var none, watching rundir.CheckOptions
	watching.Processes.Patterns.Broken = []string{"has a gap"}
	logged := gap
	logged.Proof = []string{"the index has a gap"}
	require.NotEmpty(t, relaxed(watching, none, logged))
	require.Empty(t, relaxed(watching, watching, logged))
	require.Empty(t, relaxed(watching, none, gap), "its proof does not have that text")
	withCAS := rundir.CheckOptions{Operations: []history.F{history.CAS}}
	require.NotEmpty(t, relaxed(withCAS, none, gap))
	require.Empty(t, relaxed(none, withCAS, gap))

	stale, outage := checker.Failure{Verdict: record.Violation}, checker.Failure{Verdict: record.Unavailable}
	weak, patient := rundir.CheckOptions{Consistency: "eventual"}, rundir.CheckOptions{Failover: time.Hour}
	require.NotEmpty(t, relaxed(none, weak, stale))
	require.NotEmpty(t, relaxed(none, patient, outage))
	require.Empty(t, relaxed(none, patient, stale)+relaxed(none, weak, outage)+relaxed(patient, none, outage))
}

func TestAFixNeedsTheResultsOfTheCells(t *testing.T) {
	rec := &failurerecord.Record{Entries: []*failurerecord.Entry{{ID: "a", Samples: []checker.Failure{gap}}}}
	passed := Result{Verdict: record.Pass, Test: &failurerecord.Test{Runs: 1}}
	other := Cell{Subject: failurerecord.Subject{System: failurerecord.System{Name: "other"}}}
	require.Empty(t, Batch{}.unsearched(Report{Cells: []Result{passed}, Undone: []Cell{other}}, rec))
	require.NotEmpty(t, Batch{}.unsearched(Report{Cells: []Result{passed}, Undone: []Cell{{}}}, rec))
	require.NotEmpty(t, Batch{}.unsearched(Report{Cells: []Result{passed, {Verdict: record.Harness}}}, rec))
}

func TestAChangedFaultIsNoFix(t *testing.T) {
	run := func(stop, wipe, unused string) rundir.Info {
		return rundir.Info{Plan: []record.Plan{{Fault: "wipe"}}, Check: rundir.CheckOptions{
			Definitions: map[string]string{"stop": stop, "fault.wipe": wipe, "fault.unused": unused}}}
	}
	require.Equal(t, "table stop", redefined(run("a", "a", "a"), run("b", "a", "a")))
	require.Equal(t, "table fault.wipe", redefined(run("a", "a", "a"), run("a", "b", "a")))
	require.Empty(t, redefined(run("a", "a", "a"), run("a", "a", "b")))
	require.Empty(t, redefined(rundir.Info{}, run("a", "a", "a")), "an older run has no digests")

	accepting := rundir.CheckOptions{Waivers: &rundir.Waivers{Doubts: []string{"served-again"}}}
	require.NotEmpty(t, relaxed(rundir.CheckOptions{}, accepting, gap))
	require.Empty(t, relaxed(accepting, accepting, gap))
}
