package batch

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

// A project plays nights with a fake coup, which prints the file that is named after its command.
type project struct {
	t    *testing.T
	dir  string
	cell Cell
}

var gap = checker.Failure{Title: "n1 <b>crashed</b>", Signature: "crash: the index has a gap", Cause: "no fault",
	Verdict: record.Violation, At: time.Second}

// newProject returns a project after a night in which gap has shown.
func newProject(t *testing.T) *project {
	p := &project{t: t, dir: t.TempDir()}
	program := filepath.Join(p.dir, "coup")
	require.NoError(t, os.WriteFile(program, []byte(`#!/bin/sh
cd "${0%/*}"; echo "$*" >> calls; cat "$1.json" || exit 255; read code < "$1.code"; exit $code`), 0o755))
	p.cell = Cell{Name: "run", Command: []string{"run"}, Program: program, Tested: "store",
		Subject: failurerecord.Subject{System: failurerecord.System{Name: "store"}, Program: program}}
	p.respond("run", "old", false, gap)
	p.respond("replay", "old", false, gap)
	require.Equal(t, 1, strings.Count(p.night(record.Violation, failurerecord.New), "bisect "))
	return p
}

// respond sets the result of a command, and returns the directory of its run.
func (p *project) respond(command, build string, gone bool, failures ...checker.Failure) string {
	checked := checker.Report{Verdict: record.Pass, DistinctFailures: failures}
	if failures != nil {
		checked.Verdict = record.Violation
	}
	run, err := rundir.Create(p.t.TempDir(), rundir.Info{Name: command, Build: build})
	require.NoError(p.t, err)
	result := map[string]any{"schema": 1, "verdict": checked.Verdict, "distinct_failures": failures, "run": run.Dir(),
		"gone": gone}
	require.NoError(p.t, errors.Join(run.Close(), rundir.WriteJSON(filepath.Join(run.Dir(), "verdict.json"), result),
		rundir.WriteJSON(filepath.Join(p.dir, command+".json"), result),
		rundir.WriteJSON(filepath.Join(p.dir, command+".code"), checked.Verdict.ExitCode())))
	return run.Dir()
}

// night runs a batch, and returns the commands that it has started.
func (p *project) night(verdict record.Verdict, states ...failurerecord.State) string {
	p.t.Helper()
	b := Batch{Budget: time.Hour, Cells: []Cell{p.cell, p.cell}, Dir: p.t.TempDir(),
		Results: filepath.Join(p.dir, "results"), OnResult: func(Result) {}}
	r := b.Run(p.t.Context(), p.t.Context())
	require.NoError(p.t, r.Write(b.Dir))
	require.Equal(p.t, verdict, r.Verdict)
	require.Len(p.t, r.Cells, 2)
	var got []failurerecord.State
	for _, f := range r.Overview.Failures {
		got = append(got, f.State)
	}
	require.Equal(p.t, states, got)
	read := func(dir, name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(p.t, errors.Join(err, os.Remove(filepath.Join(dir, name))))
		return string(text)
	}
	junit := read(b.Dir, "junit.xml")
	require.Equal(p.t, 2, strings.Count(junit, `classname="coup.batch .cell.store"`))
	require.Equal(p.t, verdict != record.Pass, strings.Contains(junit, "<failure") || strings.Contains(junit, "<error"))
	for _, page := range []string{read(b.Dir, "summary.md"), read(b.Dir, "report.html")} {
		require.Contains(p.t, page, "&lt;b&gt;crashed")
		require.NotContains(p.t, page, "<b>crashed")
	}
	return read(p.dir, "calls")
}

func TestAFailureIsReplayedUntilItIsFixed(t *testing.T) {
	p := newProject(t)
	p.respond("run", "new", false)
	calls := p.night(record.Violation, failurerecord.Open)
	require.Equal(t, 1, strings.Count(calls, "--current-build"), "one replay, and no minimization")

	p.cell.Command = []string{"run", "--rate=9", "--system=store@2"}
	p.cell.Entries = []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}
	p.cell.Prepare = []string{p.cell.Program, "run"}
	require.Regexp(t, "^run\nreplay .*--system=store@2 .*--known=", p.night(record.Pass, failurerecord.Known))

	p.respond("replay", "new", false)
	p.night(record.Pass, failurerecord.Known) // it was not faithful
	p.respond("replay", "new", true)
	p.night(record.Pass, failurerecord.Fixed)
	require.NotContains(t, p.night(record.Pass, failurerecord.Fixed), "replay ")

	p.cell.Entries, p.cell.Prepare = nil, nil
	p.respond("run", "newer", false, gap)
	p.night(record.Violation, failurerecord.Back)
}

func TestAReplayFailsABatchOnlyWithAnUnlistedFailure(t *testing.T) {
	p := newProject(t)
	p.respond("run", "new", false)
	require.NoError(t, os.Remove(filepath.Join(p.dir, "replay.json")))
	p.night(record.Inconclusive, failurerecord.Open)

	other := gap
	other.Signature = "crash: the log has a gap"
	p.respond("replay", "new", false, other)
	p.cell.Entries = []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}
	p.night(record.Violation, failurerecord.New, failurerecord.Known)

	p.cell.Subject.Settings = []string{"--isolation=read-committed"}
	require.NotContains(t, p.night(record.Inconclusive, failurerecord.Open, failurerecord.Known), "replay ")
}

func TestAnOpenFailureKeepsABatchFromPassingUntilItsReplayPassesOnANewBuild(t *testing.T) {
	p := newProject(t)
	p.respond("run", "old", false)
	p.respond("replay", "old", true)
	p.night(record.Inconclusive, failurerecord.Open)
	p.respond("run", "new", false)
	p.respond("replay", "new", false) // it lacked a condition
	p.night(record.Inconclusive, failurerecord.Open)
	p.respond("replay", "new", true)
	p.night(record.Pass, failurerecord.Fixed)
}

func TestTheWaiversOfAnUnresolvedFailureWork(t *testing.T) {
	p := newProject(t)
	p.respond("run", "old", false)
	p.respond("replay", "old", false)
	p.cell.Entries = []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}
	p.night(record.Pass, failurerecord.Known)
	p.cell.Entries = nil
	p.night(record.Inconclusive, failurerecord.Open)

	b := Batch{Cells: []Cell{p.cell}, Results: filepath.Join(p.dir, "results")}
	reasons := b.unresolved(time.Now())
	require.Len(t, reasons, 1)
	_, dir, found := strings.Cut(strings.TrimSuffix(reasons[0].Waiver, "`"), "rm -r ")
	require.True(t, found, reasons[0].Waiver)
	require.NoError(t, os.RemoveAll(dir))
	p.night(record.Pass, failurerecord.Open)
}

func TestReplaysRotateWithinAQuarterOfTheBudget(t *testing.T) {
	require.Equal(t, 15*time.Minute, Profile{Budget: time.Hour, Cells: []Cell{{}}}.forReplays())
	require.Equal(t, 12*time.Minute,
		Profile{Budget: time.Hour, Cells: []Cell{{Lasts: 32 * time.Minute}}}.forReplays())

	p := newProject(t)
	results := filepath.Join(p.dir, "results")
	require.NoError(t, failurerecord.Update(results, func(r *failurerecord.Record) {
		r.Entries[0].Reproducer.Budget = time.Hour
		second := *r.Entries[0]
		second.ID, second.Reproducer.Number = "00000000", 2
		r.Entries = append(r.Entries, &second)
	}))
	p.respond("run", "old", false)
	p.respond("replay", "old", true)
	for _, turn := range []string{"--failure=1", "--failure=2", "--failure=1"} {
		calls := p.night(record.Inconclusive, failurerecord.Open, failurerecord.Open)
		require.Equal(t, 1, strings.Count(calls, "--failure"))
		require.Contains(t, calls, turn)
	}
}

// The batch reads the system file before a cell's Prepare command has upgraded the system.
func TestOnlyItsRunAppliesTheEntriesOfASystem(t *testing.T) {
	p := newProject(t)
	p.respond("run", "new", false)
	p.cell.SystemEntries = []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}
	p.night(record.Violation, failurerecord.Open)
}

func TestAKilledCellKeepsItsUnlistedFailure(t *testing.T) {
	for command, dir := range map[string]string{"run": "runs/run/1", "sweep": "runs/sweep/1/7/runs/run/1"} {
		p := &project{t: t, dir: t.TempDir()}
		run := filepath.Join(p.dir, dir)
		require.NoError(t, os.MkdirAll(filepath.Dir(run), 0o755))
		require.NoError(t, os.Rename(p.respond("run", "", false, gap), run))
		rundir.PointTo(filepath.Join(p.dir, "runs"), filepath.Join(p.dir, "runs", command, "1"))
		cell := Cell{Command: []string{command}}
		require.Equal(t, []string{"check", run}, takeUp(t.Context(), cell, p.dir))
		cell.Entries = []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}
		require.Nil(t, takeUp(t.Context(), cell, p.dir))
	}
}

// Only the command itself can match an entry against each symptom, before it groups them.
func TestEveryTestOnRealNodesGetsTheEntriesOfItsProfile(t *testing.T) {
	for line, flags := range map[string]int{"run": 1, "soak": 1, "sweep --env=netns": 1, "sweep": 0, "check": 0} {
		cell := Cell{Command: strings.Fields(line),
			Entries: []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}}
		known, err := cell.knownFlag(cell.Command[0], t.TempDir())
		require.NoError(t, err)
		require.Len(t, known, flags, line)
	}
}

func TestABatchWarnsOfAnEntryThatMatchesOnlyAnAlias(t *testing.T) {
	p, refined := newProject(t), gap
	refined.Signature, refined.Alias = gap.Signature+" in load", gap.Signature
	p.cell.Entries = []checker.KnownFailure{{Signature: gap.Signature, Link: "1"}}
	p.respond("run", "old", false, refined)
	r := Batch{Budget: time.Hour, Cells: []Cell{p.cell, p.cell}, Dir: t.TempDir(),
		OnResult: func(Result) {}}.Run(t.Context(), t.Context())
	require.Len(t, r.Warnings, 1)
	require.Contains(t, r.Warnings[0], refined.Signature)
}

func TestTheReportsOfABatchWarnOfAnIgnoredDeclaration(t *testing.T) {
	p, dir := newProject(t), t.TempDir()
	p.cell.Warnings = []string{"broken has no effect"}
	p.respond("run", "old", false)
	r := Batch{Budget: time.Hour, Cells: []Cell{p.cell}, Dir: dir,
		OnResult: func(Result) {}}.Run(t.Context(), t.Context())
	stored, err := Load(dir)
	require.NoError(t, err)
	require.Len(t, stored.InputWarnings, 1)
	require.NoError(t, Merge([]Report{r, stored}).Write(dir))
	for _, name := range []string{"summary.md", "report.html"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), "broken has no effect"), name)
	}
}

func TestAFailureIsRecordedBeforeItsCellEnds(t *testing.T) {
	p := &project{t: t, dir: t.TempDir()}
	run := filepath.Join(p.dir, "runs", "run", "1")
	require.NoError(t, os.MkdirAll(filepath.Dir(run), 0o755))
	require.NoError(t, os.Rename(p.respond("run", "old", false, gap), run))
	b := Batch{Dir: p.dir, Results: t.TempDir()}
	w := b.newWatcher(Result{}, time.Now())
	w.poll()
	record, err := failurerecord.Load(b.Results)
	require.NoError(t, err)
	require.Len(t, record.Entries, 1)
	require.DirExists(t, record.Evidence(record.Entries[0]))
	record.Withdraw(w.added)
	require.Empty(t, record.Entries, "the result of the cell decides whether the failure counts")
}
