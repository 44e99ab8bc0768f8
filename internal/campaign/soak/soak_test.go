package soak

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// A soak's verdict is the worst verdict of its windows, except that coverage is checked across all windows together.
func TestWindowsAddUp(t *testing.T) {
	soak := func() *soaking {
		return &soaking{WindowEnded: func(Window) {}, report: Report{Verdict: record.Pass, Dir: t.TempDir()}}
	}
	few := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Text: "Only 3.",
		Gap: record.GapCoverage}
	torn := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage,
		Text: "history.jsonl has lost 3 of its lines."}
	plan := []record.Plan{{Fault: "split", Count: 1, KeepsQuorum: true}}
	window := func(ok int, reasons ...record.Reason) Window {
		row := progress.CoverageRow{Fault: "split", KeepsQuorum: true, Windows: 1, Owed: 1}
		for _, c := range []*progress.Count{&row.Read, &row.Write, &row.CAS} {
			*c = progress.Count{Invoked: 10, OK: ok}
		}
		return Window{Number: 1, SelfExits: 2, Dir: t.TempDir(), Report: checker.Report{
			Coverage: progress.Coverage{Rows: []progress.CoverageRow{row}, Holes: []string{few.Text}}, Reasons: reasons,
		}}
	}

	k := soak()
	require.NoError(t, k.addWindow(window(3, few), plan))
	k.checkWhole(false)
	require.Equal(t, record.Inconclusive, k.report.Verdict, "3 are too few")

	k = soak()
	require.NoError(t, k.addWindow(window(3, few), plan))
	require.NoError(t, k.addWindow(window(3, few), plan))
	k.checkWhole(false)
	require.Equal(t, record.Pass, k.report.Verdict, "3 and 3 are enough: %v", k.report.Reasons)
	require.Equal(t, 4, k.report.SelfExits)
	require.False(t, k.over)

	// The default faults are optional, but one that was held must meet the same requirements.
	for held, want := range []record.Verdict{record.Pass, record.Inconclusive} {
		k = soak()
		stalled := window(0)
		stalled.Report.Coverage.Rows[0].Held = held
		require.NoError(t, k.addWindow(stalled, []record.Plan{{Fault: "split", KeepsQuorum: true, Optional: true}}))
		k.checkWhole(false)
		require.Equal(t, want, k.report.Verdict, "held %d times", held)
	}

	k = soak()
	missed := window(0)
	missed.Report.Coverage.Rows[0].Windows = 0
	require.NoError(t, k.addWindow(missed, plan))
	k.checkWhole(false)
	require.Equal(t, "split never happened: every attempt was skipped, cut short, or tested nothing.",
		k.report.Reasons[0].Text)

	k = soak()
	require.NoError(t, k.addWindow(window(9, torn), plan))
	k.checkWhole(false)
	require.Equal(t, record.Inconclusive, k.report.Verdict, "no other window makes up for what is lost")

	k = soak()
	k.Options.Workload = "set"
	others := window(0)
	others.Report.Coverage.Rows[0] = progress.CoverageRow{Fault: "split", KeepsQuorum: true, Windows: 1, Owed: 1,
		Read:   progress.Count{Invoked: 9, OK: 9},
		Others: map[history.F]*progress.Count{history.Add: {Invoked: 9, OK: 9}}}
	require.NoError(t, k.addWindow(others, plan))
	k.checkWhole(false)
	require.Equal(t, record.Pass, k.report.Verdict, "a set is not written: %v", k.report.Reasons)

	k = soak()
	idle := Window{Number: 1, Report: checker.Report{Reasons: []record.Reason{few}}}
	require.NoError(t, k.addWindow(idle, nil))
	k.checkWhole(false)
	require.Equal(t, record.Inconclusive, k.report.Verdict, "without faults, too, something must succeed")

	k = soak()
	joint := []record.Plan{{Fault: "split", Count: 1, KeepsQuorum: true, Joint: true}}
	require.NoError(t, k.addWindow(window(9), joint))
	k.checkWhole(false)
	require.Equal(t, record.Inconclusive, k.report.Verdict, "no leader was killed inside a joint change")

	k = soak()
	broken := record.Reason{Verdict: record.Violation, Checker: checker.NameLinearizability, Text: "k1 is not.",
		At: 3 * time.Second, Details: []string{"how"}}
	bad := window(9, broken)
	bad.since, k.report.Dir = time.Minute, filepath.Dir(bad.Dir)
	require.NoError(t, k.addWindow(bad, plan))
	require.True(t, k.over, "a violation ends the soak")
	require.Equal(t, record.Violation, k.report.Verdict)
	require.DirExists(t, bad.Dir, "what is evidence stays")
	broken.Text, broken.At, broken.In = "Window 1: k1 is not.", 63*time.Second, filepath.Base(bad.Dir)
	require.Equal(t, broken, k.report.Reasons[0])

	k = soak()
	k.Options.MaxReign = time.Second
	quiet := window(9)
	quiet.SelfExits = 0
	require.NoError(t, k.addWindow(quiet, plan))
	require.NoDirExists(t, quiet.Dir)
	k.checkWhole(false)
	require.Equal(t, record.Inconclusive, k.report.Verdict, "no leader ended itself")
}

// Catches an outage that goes unnoticed because no single window contains all of it.
func TestAnOutageCountsAcrossWindows(t *testing.T) {
	for _, c := range []struct {
		after, before time.Duration
		want          record.Verdict
	}{{9 * time.Second, 9 * time.Second, record.Pass}, {12 * time.Second, 12 * time.Second, record.Unavailable}} {
		k := &soaking{WindowEnded: func(Window) {}, report: newReport(t.TempDir()), again: true}
		require.NoError(t, k.addWindow(Window{Number: 1, OK: 5, Before: time.Minute, After: c.after}, nil))
		require.NoError(t, k.addWindow(Window{Number: 2, OK: 5, Before: c.before}, nil))
		require.Equal(t, c.want, k.report.Verdict)
		require.Equal(t, c.want, k.report.Windows[1].Verdict)
		_, listed := k.total.report.FindFailure("outage") // otherwise a known failure of the window would excuse it
		require.Equal(t, c.want == record.Unavailable, listed)
	}
}

func TestStarvationPutsAnOutageAcrossWindowsInDoubt(t *testing.T) {
	const idle, starved = 12 * time.Second, 3 * time.Second
	k := &soaking{WindowEnded: func(Window) {}, report: newReport(t.TempDir())}
	require.NoError(t, k.addWindow(Window{Number: 1, OK: 5, After: idle, StarvedAfter: starved}, nil))
	require.NoError(t, k.addWindow(Window{Number: 2, OK: 5, Before: idle, StarvedBefore: starved}, nil))
	require.Equal(t, record.Inconclusive, k.report.Verdict)
}

// Catches a killed soak that keeps no record of its finished windows, and one that passes although it was cut short or
// a window is missing.
func TestAKilledSoakLeavesItsWindows(t *testing.T) {
	dir := t.TempDir()
	options := runner.Defaults()
	written := &soaking{Options: options, report: newReport(dir)}
	plan := []record.Plan{{Fault: "split", Count: 1, KeepsQuorum: true}}
	row := progress.CoverageRow{Fault: "split", KeepsQuorum: true, Windows: 1, Owed: 1, OKAfter: 50}
	for _, c := range []*progress.Count{&row.Read, &row.Write, &row.CAS} {
		*c = progress.Count{Invoked: 10, OK: 10}
	}
	text, err := json.Marshal(options)
	require.NoError(t, err)
	require.NoError(t,
		written.appendRecord(soakFile{Begun: &startRecord{At: time.Now(), Info: rundir.Info{Name: "soak", Options: text}}}))
	for n := range 2 {
		w := Window{Number: n + 1, Took: time.Minute, OK: 30, Dir: "/gone"}
		checked := checker.Report{Stats: stats.Stats{OK: 30}, Coverage: progress.Coverage{Rows: []progress.CoverageRow{row}}}
		require.NoError(t,
			written.appendRecord(soakFile{Window: &windowRecord{Window: w, Report: checked, Plan: plan,
				Since: time.Duration(n) * time.Minute}}))
	}
	found, err := Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, found.Verdict)
	require.Len(t, found.Reasons, 1)
	require.Equal(t, "The soak was cut short; what it recorded until 2m0s was checked.", found.Reasons[0].Text)
	require.Len(t, found.Windows, 2)
	require.Equal(t, 60, found.OK)
	require.FileExists(t, filepath.Join(dir, rundir.FileSoak))
	require.FileExists(t, filepath.Join(dir, "summary.md"))

	require.NoError(t, written.appendRecord(soakFile{Ended: &endRecord{Took: 2 * time.Minute, Windows: 2}}))
	found, err = Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, record.Pass, found.Verdict, "%v", found.Reasons)

	lines, err := os.ReadFile(filepath.Join(dir, rundir.FileWindows))
	require.NoError(t, err)
	_, second, _ := bytes.Cut(lines, []byte("\n"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileWindows),
		append(lines[:len(lines)-len(second)], second[bytes.IndexByte(second, '\n')+1:]...), 0o644))
	found, err = Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, found.Verdict, "the first window is missing")
}

// Catches a violation that is not reported because many less severe reasons came before it.
func TestAViolationIsListedAfterManyMinorReasons(t *testing.T) {
	k := &soaking{report: Report{Verdict: record.Pass}}
	for range 3 * maxReasons {
		k.addReason(record.Inconclusive, checker.NameCoverage, "Too little.")
	}
	require.Len(t, k.report.Reasons, maxReasons)
	k.addReason(record.Violation, checker.NameLinearizability, "k1 is not.")
	require.Equal(t, record.Violation, k.report.Verdict)
	require.Equal(t, "k1 is not.", k.report.Reasons[maxReasons].Text)
}

// soakDir returns a three-minute soak whose directory records the given one-minute windows.
func soakDir(t *testing.T, windows ...windowRecord) *soaking {
	t.Helper()
	o := runner.Defaults()
	o.Duration = 3 * time.Minute
	text, err := json.Marshal(o)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "soak", "it") // the parent directory holds the link to the latest run
	require.NoError(t, os.MkdirAll(dir, 0o755))
	k := &soaking{Options: o, Observer: runner.Silent{}, WindowEnded: func(Window) {},
		report: newReport(dir)}
	require.NoError(t,
		k.appendRecord(soakFile{Begun: &startRecord{At: time.Now().Add(-time.Hour), Window: time.Minute,
			Info: rundir.Info{Name: "soak", Options: text}}}))
	for i, w := range windows {
		w.Number, w.Took, w.OK, w.Report.Stats.OK, w.Since = i+1, time.Minute, 30, 30, time.Duration(i)*time.Minute
		w.Tested = cmp.Or(w.Tested, w.Took)
		require.NoError(t, k.appendRecord(soakFile{Window: &w}))
	}
	return k
}

// Catches a resumed soak that forgets a window, checks one twice, passes on one that was cut short, or ends too early.
func TestAKilledSoakResumes(t *testing.T) {
	k := soakDir(t, windowRecord{}, windowRecord{})
	dir := k.report.Dir
	cut, err := rundir.Create(dir, rundir.Info{Name: windowsDir, Started: time.Now(), Clock: time.Now(),
		Check: rundir.CheckOptions{AllowNoFaults: true}})
	require.NoError(t, err)
	require.NoError(t, cut.Close())
	path := filepath.Join(dir, rundir.FileWindows)
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteString(`{"schema":1,"window":{"num`) // the soak was killed during a write
	require.NoError(t, errors.Join(err, file.Close()))

	k.Resume = dir
	again, err := k.Soak.begin(t.Context())
	require.NoError(t, err)
	require.Equal(t, 60, again.report.OK, "the window that was cut short counts for nothing")
	require.Equal(t, 3, again.recorded)
	require.InDelta(t, time.Minute, again.left(), float64(10*time.Second), "an hour in which nothing ran is no part of it")
	require.NoDirExists(t, cut.Dir())
	require.ErrorContains(t, Resumable(dir), "still running")
	require.NoError(t, again.mark.Close())

	require.NoError(t,
		again.appendRecord(soakFile{Window: &windowRecord{Number: 4, OK: 30, Took: time.Minute,
			Since: 2 * time.Minute}}))
	require.NoError(t, again.appendRecord(soakFile{Ended: &endRecord{Verdict: record.Pass, Took: 3 * time.Minute,
		Windows: 4}}))
	found, err := Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, record.Pass, found.Verdict, "%v", found.Reasons)
	require.Equal(t, 3, found.Judged)
	require.Equal(t, 1, found.Resumed)
	require.ErrorContains(t, Resumable(dir), "already run for its full")
}

// Catches a violation that is forgotten because its window was cut short, and one that does not stop the soak.
func TestAViolationInAnInterruptedWindowCounts(t *testing.T) {
	broken := checker.Report{Reasons: []record.Reason{{Verdict: record.Violation, Checker: checker.NameLinearizability,
		Text: "k1 is not."}}}
	few := checker.Report{Reasons: []record.Reason{{Verdict: record.Inconclusive, Checker: runner.NameRun,
		Text: "Interrupted after 7s.", Gap: record.GapUnfinished}}}
	for want, cut := range map[record.Verdict]checker.Report{record.Violation: broken, record.Pass: few} {
		k := soakDir(t, windowRecord{}, windowRecord{Report: cut, Early: true})
		require.NoError(t, k.appendRecord(soakFile{Resumed: &resumeRecord{At: time.Now(),
			Begun: time.Now().Add(-time.Minute)}}))
		require.NoError(t, k.appendRecord(soakFile{Ended: &endRecord{Verdict: want, Took: 3 * time.Minute, Windows: 2}}))
		found, err := Check(t.Context(), k.report.Dir)
		require.NoError(t, err)
		require.Equal(t, want, found.Verdict)
		require.Equal(t, 1, found.Judged)
		k = soakDir(t, windowRecord{}, windowRecord{Report: cut, Early: true})
		k.Resume = k.report.Dir
		again, err := k.Soak.begin(t.Context())
		require.NoError(t, err)
		require.Equal(t, want == record.Violation, again.over)
		require.Equal(t, 30, again.report.OK)
		require.NoError(t, again.mark.Close())
	}
}

// Catches inconclusive windows that are kept until they fill the disk, and logs that grow without bound.
func TestDiskUsageIsBounded(t *testing.T) {
	k := &soaking{WindowEnded: func(Window) {}, report: newReport(t.TempDir())}
	for n := range maxKeptWindows + 5 {
		dir := filepath.Join(k.report.Dir, windowsDir, fmt.Sprint(n))
		require.NoError(t, os.MkdirAll(dir, 0o755))
		w := Window{Number: n + 1, Dir: dir}
		w.Report.Reasons = []record.Reason{{Verdict: record.Inconclusive, Checker: runner.NameRun, Text: "Too little."}}
		require.NoError(t, k.addWindow(w, nil))
	}
	left, err := os.ReadDir(filepath.Join(k.report.Dir, windowsDir))
	require.NoError(t, err)
	require.Len(t, left, maxKeptWindows)
}

// Catches memory that grows by a whole report with each window.
func TestAPassedWindowIsListedWithoutItsReport(t *testing.T) {
	var k soaking
	var announced Window
	k.WindowEnded = func(w Window) { announced = w }
	w := Window{Number: 1, Verdict: record.Pass, Report: checker.Report{Verdict: record.Pass}}
	k.list(w)
	require.Equal(t, w, announced)
	require.Equal(t, []Window{{Number: 1, Verdict: record.Pass}}, k.report.Windows)
}
