package runner

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/internal/report"
)

// A leader that exits as configured has not failed: it is restarted and the run continues. Catches one that stays dead,
// and an exit that is mistaken for a crash.
func TestALeaderThatEndsItselfIsStartedAgain(t *testing.T) {
	w := newFakeWorld()
	fall := func(node string) func() {
		return func() {
			w.dead[node] = true
			w.deaths = append(slices.Clone(w.deaths), cluster.Death{Node: node, Exit: signs.ReignOver})
		}
	}
	leads := func(node string) func() { return func() { w.leader = node } }
	w.events = map[time.Duration]func(){
		4 * time.Second: leads("n2"), 10 * time.Second: fall("n2"),
		11 * time.Second: leads("n3"), 17 * time.Second: fall("n3"), 18 * time.Second: leads("n1"),
	}
	o := testOptions()
	o.MaxReign = 5 * time.Second
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.Empty(t, l.deaths)
	require.Empty(t, l.problems)
	require.Equal(t, 2, l.selfExits)
	require.Equal(t, []string{"n2", "n3"}, w.restarted)
	require.Positive(t, l.timeline.Final, "the run came to its end")
}

// Catches a crash that is mistaken for a leader's configured exit, although the exit code differs or the node was not
// configured to exit.
func TestOnlyWhoWasToldToMayEndItself(t *testing.T) {
	told, untold := Options{MaxReign: time.Second}, Options{}
	require.True(t, exitedAsConfigured(cluster.Death{Exit: "exit status 4"}, told, signs))
	require.False(t, exitedAsConfigured(cluster.Death{Exit: "exit status 2"}, told, signs))
	require.False(t, exitedAsConfigured(cluster.Death{Exit: "signal: killed"}, told, signs))
	require.False(t, exitedAsConfigured(cluster.Death{Exit: "exit status 4"}, untold, signs))
}

// Catches a run that passes although a leader exited with the code for its leadership limit long before reaching it.
func TestALeaderThatEndsTooEarlyIsNoEndAsConfigured(t *testing.T) {
	w := newFakeWorld()
	o := testOptions()
	o.MaxReign = time.Minute
	w.events = map[time.Duration]func(){10 * time.Second: func() {
		w.dead["n2"] = true
		w.deaths = append(w.deaths, cluster.Death{Node: "n2", Exit: "exit status 4"})
	}}
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.Len(t, l.deaths, 1)
	require.Zero(t, l.selfExits)
	found, _ := judge(l.deaths[0].Death, o, nil, signs)
	require.Equal(t, checker.Violation, found.Verdict)
	require.Equal(t, "n2 exited as if it had reached its leadership limit, but it had not.", found.Text)
}

// Catches a crash during a fault that is mistaken for a leader's configured exit, so that the run passes.
func TestADeathUnderAFaultIsNoEndAsConfigured(t *testing.T) {
	w := newFakeWorld()
	o := testOptions()
	o.MaxReign = 5 * time.Second
	died := false
	for at := 4 * time.Second; at < o.Duration; at += 100 * time.Millisecond {
		w.at(at, func() {
			if w.broken && !died {
				died, w.dead["n2"] = true, true
				w.deaths = []cluster.Death{{Node: "n2", Exit: "exit status 2", Log: []string{"panic: gap"}}}
			}
		})
	}
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.True(t, died)
	require.Len(t, l.deaths, 1)
	require.Equal(t, w.deaths[0], l.deaths[0].Death)
	require.Zero(t, l.selfExits)
	require.Empty(t, w.restarted)
	require.Zero(t, l.timeline.Quiet)
}

// A soak's verdict is the worst verdict of its windows, except that coverage is checked across all windows together.
func TestWindowsAddUp(t *testing.T) {
	soak := func() *soaking {
		return &soaking{Soak: Soak{Told: func(SoakWindow) {}}, report: SoakReport{Verdict: checker.Pass}}
	}
	few := checker.Reason{Verdict: checker.Inconclusive, Checker: checker.NameCoverage, Text: "Only 3."}
	torn := checker.Reason{Verdict: checker.Inconclusive, Checker: checker.NameCoverage,
		Text: "history.jsonl has lost 3 of its lines."}
	plan := []checker.Plan{{Fault: "split", Count: 1, KeepsQuorum: true}}
	window := func(ok int, reasons ...checker.Reason) SoakWindow {
		row := checker.CoverageRow{Fault: "split", KeepsQuorum: true, Windows: 1, Owed: 1}
		for _, c := range []*checker.Count{&row.Read, &row.Write, &row.CAS} {
			*c = checker.Count{Invoked: 10, OK: ok}
		}
		return SoakWindow{Number: 1, Suicides: 2, Dir: t.TempDir(), Report: checker.Report{
			Coverage: checker.Coverage{Rows: []checker.CoverageRow{row}, Holes: []string{few.Text}}, Reasons: reasons,
		}}
	}

	k := soak()
	require.NoError(t, k.addWindow(window(3, few), plan))
	k.judge(false)
	require.Equal(t, checker.Inconclusive, k.report.Verdict, "3 are too few")

	k = soak()
	require.NoError(t, k.addWindow(window(3, few), plan))
	require.NoError(t, k.addWindow(window(3, few), plan))
	k.judge(false)
	require.Equal(t, checker.Pass, k.report.Verdict, "3 and 3 are enough: %v", k.report.Reasons)
	require.Equal(t, 4, k.report.Suicides)
	require.False(t, k.over)

	// The default faults are optional, but one that was held must meet the same requirements.
	for held, want := range []checker.Verdict{checker.Pass, checker.Inconclusive} {
		k = soak()
		stalled := window(0)
		stalled.Report.Coverage.Rows[0].Held = held
		require.NoError(t, k.addWindow(stalled, []checker.Plan{{Fault: "split", KeepsQuorum: true, Optional: true}}))
		k.judge(false)
		require.Equal(t, want, k.report.Verdict, "held %d times", held)
	}

	k = soak()
	missed := window(0)
	missed.Report.Coverage.Rows[0].Windows = 0
	require.NoError(t, k.addWindow(missed, plan))
	k.judge(false)
	require.Equal(t, "split never happened: every attempt was skipped, cut short, or tested nothing.",
		k.report.Reasons[0].Text)

	k = soak()
	require.NoError(t, k.addWindow(window(9, torn), plan))
	k.judge(false)
	require.Equal(t, checker.Inconclusive, k.report.Verdict, "no other window makes up for what is lost")

	k = soak()
	k.Options.Workload = "set"
	others := window(0)
	others.Report.Coverage.Rows[0] = checker.CoverageRow{Fault: "split", KeepsQuorum: true, Windows: 1, Owed: 1,
		Read:   checker.Count{Invoked: 9, OK: 9},
		Others: map[history.F]*checker.Count{history.Add: {Invoked: 9, OK: 9}}}
	require.NoError(t, k.addWindow(others, plan))
	k.judge(false)
	require.Equal(t, checker.Pass, k.report.Verdict, "a set is not written: %v", k.report.Reasons)

	k = soak()
	idle := SoakWindow{Number: 1, Report: checker.Report{Reasons: []checker.Reason{few}}}
	require.NoError(t, k.addWindow(idle, nil))
	k.judge(false)
	require.Equal(t, checker.Inconclusive, k.report.Verdict, "without faults, too, something must succeed")

	k = soak()
	joint := []checker.Plan{{Fault: "split", Count: 1, KeepsQuorum: true, Joint: true}}
	require.NoError(t, k.addWindow(window(9), joint))
	k.judge(false)
	require.Equal(t, checker.Inconclusive, k.report.Verdict, "no leader was killed inside a joint change")

	k = soak()
	broken := checker.Reason{Verdict: checker.Violation, Checker: checker.NameLinearizability, Text: "k1 is not.",
		At: 3 * time.Second, Details: []string{"how"}}
	bad := window(9, broken)
	bad.since, k.report.Dir = time.Minute, filepath.Dir(bad.Dir)
	require.NoError(t, k.addWindow(bad, plan))
	require.True(t, k.over, "a violation ends the soak")
	require.Equal(t, checker.Violation, k.report.Verdict)
	require.DirExists(t, bad.Dir, "what is evidence stays")
	broken.Text, broken.At, broken.In = "Window 1: k1 is not.", 63*time.Second, filepath.Base(bad.Dir)
	require.Equal(t, broken, k.report.Reasons[0])

	k = soak()
	k.Options.MaxReign = time.Second
	quiet := window(9)
	quiet.Suicides = 0
	require.NoError(t, k.addWindow(quiet, plan))
	require.NoDirExists(t, quiet.Dir)
	k.judge(false)
	require.Equal(t, checker.Inconclusive, k.report.Verdict, "no leader ended itself")
}

// Catches a window that waits in vain for an agreed leader, because the leader exited between two windows, or so late
// in the previous window that it was not restarted.
func TestALeaderThatEndedItselfBeforeTheWindowIsStartedAgain(t *testing.T) {
	for name, deaths := range map[string][]cluster.Death{
		"between two windows":  {{Node: "n2", Exit: signs.ReignOver, At: time.Now().Add(-time.Minute)}},
		"in the window before": nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			w.dead["n2"] = true
			w.deaths = deaths
			o := testOptions()
			o.MaxReign = 5 * time.Second
			l, _ := play(t, w, o, &fakeFault{name: "stop"})
			require.Empty(t, l.unavailable)
			require.Equal(t, []string{"n2"}, w.restarted)
			require.Positive(t, l.timeline.Final, "the run came to its end")
		})
	}
}

// Catches an outage that goes unnoticed because no single window contains all of it.
func TestALongSilenceCountsAcrossWindows(t *testing.T) {
	for _, c := range []struct {
		after, before time.Duration
		want          checker.Verdict
	}{{9 * time.Second, 9 * time.Second, checker.Pass}, {12 * time.Second, 12 * time.Second, checker.Unavailable}} {
		k := &soaking{Soak: Soak{Told: func(SoakWindow) {}}, report: newSoakReport(t.TempDir()), again: true}
		require.NoError(t, k.addWindow(SoakWindow{Number: 1, OK: 5, Before: time.Minute, After: c.after}, nil))
		require.NoError(t, k.addWindow(SoakWindow{Number: 2, OK: 5, Before: c.before}, nil))
		require.Equal(t, c.want, k.report.Verdict)
		require.Equal(t, c.want, k.report.Windows[1].Verdict)
	}
}

// Catches a killed soak that keeps no record of its finished windows, and one that passes although it was cut short or
// a window is missing.
func TestAKilledSoakLeavesItsWindows(t *testing.T) {
	dir := t.TempDir()
	options := testOptions()
	written := &soaking{Soak: Soak{Setup: Setup{Options: options}}, report: newSoakReport(dir)}
	plan := []checker.Plan{{Fault: "split", Count: 1, KeepsQuorum: true}}
	row := checker.CoverageRow{Fault: "split", KeepsQuorum: true, Windows: 1, Owed: 1, OKAfter: 50}
	for _, c := range []*checker.Count{&row.Read, &row.Write, &row.CAS} {
		*c = checker.Count{Invoked: 10, OK: 10}
	}
	text, err := json.Marshal(options)
	require.NoError(t, err)
	require.NoError(t,
		written.keep(soakRecord{Begun: &soakBegun{At: time.Now(), Info: report.Info{Name: "soak", Options: text}}}))
	for n := range 2 {
		w := SoakWindow{Number: n + 1, Took: time.Minute, OK: 30, Dir: "/gone"}
		judged := checker.Report{Stats: checker.Stats{OK: 30}, Coverage: checker.Coverage{Rows: []checker.CoverageRow{row}}}
		require.NoError(t,
			written.keep(soakRecord{Window: &windowRecord{w, judged, plan, time.Duration(n) * time.Minute, false}}))
	}
	found, err := CheckSoak(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, checker.Inconclusive, found.Verdict)
	require.Len(t, found.Reasons, 1)
	require.Equal(t, "The soak was cut short; what it recorded until 2m0s was checked.", found.Reasons[0].Text)
	require.Len(t, found.Windows, 2)
	require.Equal(t, 60, found.OK)
	require.FileExists(t, filepath.Join(dir, report.FileSoak))
	require.FileExists(t, filepath.Join(dir, "summary.md"))

	require.NoError(t, written.keep(soakRecord{Ended: &soakEnded{Took: 2 * time.Minute, Windows: 2}}))
	found, err = CheckSoak(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, checker.Pass, found.Verdict, "%v", found.Reasons)

	lines, err := os.ReadFile(filepath.Join(dir, report.FileWindows))
	require.NoError(t, err)
	_, second, _ := bytes.Cut(lines, []byte("\n"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, report.FileWindows),
		append(lines[:len(lines)-len(second)], second[bytes.IndexByte(second, '\n')+1:]...), 0o644))
	found, err = CheckSoak(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, checker.Inconclusive, found.Verdict, "the first window is missing")
}

// Catches a violation that is not reported because many less severe reasons came before it.
func TestAStrongReasonIsToldAfterManyWeakOnes(t *testing.T) {
	k := &soaking{report: SoakReport{Verdict: checker.Pass}}
	for range 3 * mostReasons {
		k.blame(checker.Inconclusive, checker.NameCoverage, "Too little.")
	}
	require.Len(t, k.report.Reasons, mostReasons)
	k.blame(checker.Violation, checker.NameLinearizability, "k1 is not.")
	require.Equal(t, checker.Violation, k.report.Verdict)
	require.Equal(t, "k1 is not.", k.report.Reasons[mostReasons].Text)
}

// soakFolder returns a three-minute soak whose directory records the given one-minute windows.
func soakFolder(t *testing.T, windows ...windowRecord) *soaking {
	t.Helper()
	o := testOptions()
	o.Duration = 3 * time.Minute
	text, err := json.Marshal(o)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "soak", "it") // the parent directory holds the link to the latest run
	require.NoError(t, os.MkdirAll(dir, 0o755))
	k := &soaking{Soak: Soak{Setup: Setup{Options: o, Observer: unwatched{}}, Told: func(SoakWindow) {}},
		report: newSoakReport(dir)}
	require.NoError(t,
		k.keep(soakRecord{Begun: &soakBegun{At: time.Now().Add(-time.Hour), Window: time.Minute,
			Info: report.Info{Name: "soak", Options: text}}}))
	for i, w := range windows {
		w.Number, w.Took, w.OK, w.Report.Stats.OK, w.Since = i+1, time.Minute, 30, 30, time.Duration(i)*time.Minute
		require.NoError(t, k.keep(soakRecord{Window: &w}))
	}
	return k
}

// Catches a resumed soak that forgets a window, checks one twice, passes on one that was cut short, or ends too early.
func TestAKilledSoakGoesOn(t *testing.T) {
	k := soakFolder(t, windowRecord{}, windowRecord{})
	dir := k.report.Dir
	cut, err := report.Create(dir, report.Info{Name: windowsFolder, Started: time.Now(), Clock: time.Now()})
	require.NoError(t, err)
	require.NoError(t, cut.Close())
	record := filepath.Join(dir, report.FileWindows)
	file, err := os.OpenFile(record, os.O_APPEND|os.O_WRONLY, 0)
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
		again.keep(soakRecord{Window: &windowRecord{SoakWindow: SoakWindow{Number: 4, OK: 30, Took: time.Minute},
			Since: 2 * time.Minute}}))
	require.NoError(t, again.keep(soakRecord{Ended: &soakEnded{Verdict: checker.Pass, Took: 3 * time.Minute, Windows: 4}}))
	found, err := CheckSoak(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, checker.Pass, found.Verdict, "%v", found.Reasons)
	require.Equal(t, 3, found.Judged)
	require.Equal(t, 1, found.Resumed)
	require.ErrorContains(t, Resumable(dir), "already run for its full")
}

// Catches a violation that is forgotten because its window was cut short, and one that does not stop the soak.
func TestWhatAWindowContradictsCountsThoughItWasCutShort(t *testing.T) {
	broken := checker.Report{Reasons: []checker.Reason{{Verdict: checker.Violation, Checker: checker.NameLinearizability,
		Text: "k1 is not."}}}
	few := checker.Report{Reasons: []checker.Reason{{Verdict: checker.Inconclusive, Checker: NameRun,
		Text: "Interrupted after 7s."}}}
	for want, cut := range map[checker.Verdict]checker.Report{checker.Violation: broken, checker.Pass: few} {
		k := soakFolder(t, windowRecord{}, windowRecord{Report: cut, Early: true})
		require.NoError(t, k.keep(soakRecord{Resumed: &soakResumed{At: time.Now(), Begun: time.Now().Add(-time.Minute)}}))
		require.NoError(t, k.keep(soakRecord{Ended: &soakEnded{Verdict: want, Took: 3 * time.Minute, Windows: 2}}))
		found, err := CheckSoak(t.Context(), k.report.Dir)
		require.NoError(t, err)
		require.Equal(t, want, found.Verdict)
		require.Equal(t, 1, found.Judged)
		k = soakFolder(t, windowRecord{}, windowRecord{Report: cut, Early: true})
		k.Resume = k.report.Dir
		again, err := k.Soak.begin(t.Context())
		require.NoError(t, err)
		require.Equal(t, want == checker.Violation, again.over)
		require.Equal(t, 30, again.report.OK)
		require.NoError(t, again.mark.Close())
	}
}

// Catches inconclusive windows that are kept until they fill the disk, and logs that grow without bound.
func TestTheDiskOfASoakStaysAsItIs(t *testing.T) {
	k := &soaking{Soak: Soak{Told: func(SoakWindow) {}}, report: newSoakReport(t.TempDir())}
	for n := range mostKept + 5 {
		dir := filepath.Join(k.report.Dir, windowsFolder, fmt.Sprint(n))
		require.NoError(t, os.MkdirAll(dir, 0o755))
		w := SoakWindow{Number: n + 1, Dir: dir}
		w.Report.Reasons = []checker.Reason{{Verdict: checker.Inconclusive, Checker: NameRun, Text: "Too little."}}
		require.NoError(t, k.addWindow(w, nil))
	}
	left, err := os.ReadDir(filepath.Join(k.report.Dir, windowsFolder))
	require.NoError(t, err)
	require.Len(t, left, mostKept)
}
