package batch

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/answers"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

// Catches a night whose claims cover cells that checked nothing, or whose checks cannot be trusted.
func TestTheAnswersOfABatchAddUpItsCells(t *testing.T) {
	cell := func(v record.Verdict, failover int64) Result {
		return Result{Verdict: v, Ops: 100, Scope: &record.Scope{Keys: 2, PorcupineKeys: 2, LinearizableOps: 100,
			Injected: []string{"kill-leader"}, Injections: 1, UntestedClasses: []string{"clock"},
			Disruptions: &record.Disruptions{LeaderKills: 1, Failovers: map[int64]int{failover: 1}}}}
	}
	r := Report{Verdict: record.Harness, Undone: make([]Cell, 1),
		Cells: []Result{cell(record.Pass, 200), cell(record.Pass, 700), cell(record.Harness, 900),
			{Verdict: record.Pass}}}
	require.Equal(t, []answers.Line{
		{Label: "history", Text: "linearizable: 200 operations on 4 keys in 2 of 5 cells, all checked by Porcupine"},
		{Label: "faults", Text: "2 leader kills, 0 partitions and 0 membership changes; 2 injections of kill-leader"},
		{Label: "failover", Text: "median 200ms, longest 700ms (2 measured)"},
		{Label: "not tested", Text: "1 cell that did not run; clock faults"},
	}, r.Answers(t.TempDir()).Lines)
}

// Catches a night that lacks Porcupine's page, because the minimized reproducer of its failure has none.
func TestTheFailureOfABatchLinksToTheRunThatShowedIt(t *testing.T) {
	dir := t.TempDir()
	const link = "cells/1/runs/run/a"
	run := filepath.Join(dir, link)
	require.NoError(t, os.MkdirAll(filepath.Join(run, rundir.DirPages), 0o755))
	for _, name := range []string{"report.html", rundir.DirPages + "/k3.html"} {
		require.NoError(t, os.WriteFile(filepath.Join(run, name), nil, 0o644))
	}
	stale := checker.Failure{Verdict: record.Violation, Title: "n2 returned a stale value", Signature: "stale value",
		Reasons: []int{0}}
	require.NoError(t, rundir.WriteVerdict(run, checker.Report{Verdict: record.Violation,
		DistinctFailures: []checker.Failure{stale},
		Reasons: []record.Reason{{Checker: checker.NameLinearizability, Page: "k3.html",
			Anomaly: &record.Anomaly{Key: "k3", Kind: record.AnomalyMissedWrite}}}}))
	r := Report{Verdict: record.Violation, Cells: []Result{{Verdict: record.Violation, Dir: "cells/1",
		Test: &failurerecord.Test{Sightings: []failurerecord.Sighting{{Failure: stale}}}}}}
	f := r.Answers(dir).Failure
	require.Equal(t, link+"/report.html", f.Page)
	require.Equal(t, answers.Visualization{Key: "k3", Path: link + "/linearizability/k3.html"}, f.Porcupine)
}
