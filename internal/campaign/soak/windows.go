package soak

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// windowsDir is the subdirectory of a soak that holds the kept windows.
const windowsDir = rundir.DirWindows

// maxListedWindows is how many windows a report lists at most.
const maxListedWindows = 1000

// maxKeptWindows is how many inconclusive windows keep their directories. Only the first ones do, so that disk usage
// stays bounded.
const maxKeptWindows = 20

// addWindow adds a window to the report, and removes its directory unless it is needed as evidence.
func (k *soaking) addWindow(w Window, plan []record.Plan) error {
	k.recorded = w.Number
	judged := judge.Window{Report: w.Report, Plan: plan, First: w.Number <= max(1, k.first), Served: w.OK > 0,
		Before: w.Before, After: w.After, StarvedBefore: w.StarvedBefore, StarvedAfter: w.StarvedAfter}
	across := k.judge.Add(judged)
	reasons := append(judged.Reasons(), across...)
	w.Stalled = w.Stalled && len(across) == 0 && followFromStalls(reasons) // a later check may find more
	if w.Stalled {
		reasons = nil
		k.repeats++
	} else {
		k.repeats = 0
	}
	w.Report = withReasons(w.Report, across)
	w.Verdict = outcome.OfReasons("", reasons).Verdict
	stays := k.keeps(w.Dir, w.Verdict)
	for _, reason := range reasons {
		k.addFinding(w, reason, stays)
	}
	k.report.Coverage = k.judge.Coverage()
	k.report.Tested += w.Tested
	k.report.Age = w.Age
	located := w.Report
	located.Scope = record.ScopeIn(located.Scope, report.Within(k.report.Dir, w.Dir))
	k.total.add(w.Number, located, w.since)
	k.total.addFailures(w.Number, w.Report, w.since, report.Within(k.report.Dir, w.Dir))
	k.report.Ops += w.Report.Stats.Invoked
	k.report.OK += w.OK
	k.report.SelfExits += w.SelfExits
	k.report.Again += w.Again
	// The soak continues after an inconclusive window, since later ones may still find a violation.
	k.over = k.over || w.Verdict != record.Pass && w.Verdict != record.Inconclusive
	var err error
	if stays {
		k.kept++
	} else {
		err, w.Dir = k.remove(w.Dir), ""
	}
	k.list(w)
	return err
}

// withReasons returns a window's report with further reasons, and with their failures.
func withReasons(r checker.Report, added []record.Reason) checker.Report {
	failures := judge.HistoryFailures(added)
	for _, f := range failures {
		for i := range f.Reasons {
			f.Reasons[i] += len(r.Reasons)
		}
	}
	r.Reasons, r.DistinctFailures = slices.Concat(r.Reasons, added), slices.Concat(r.DistinctFailures, failures)
	return r
}

// keeps reports whether the directory of a window is needed as evidence for a verdict.
func (k *soaking) keeps(dir string, v record.Verdict) bool {
	return (k.again || k.keepsAll) && dir != "" ||
		v != record.Pass && (v != record.Inconclusive || k.kept < maxKeptWindows)
}

// addInterrupted adds a window that ended early in a soak that was later resumed. What went wrong in it counts, but
// neither its time nor its coverage does, so that a pass never includes time that was not fully checked.
func (k *soaking) addInterrupted(w Window) (err error) {
	reasons := judge.Lasting(w.Report.Reasons)
	found := outcome.OfReasons("", reasons)
	k.recorded = w.Number
	w.Cut = true
	if w.Age.Time > 0 { // that of a killed window is unknown
		k.report.Age = w.Age
	}
	w.Verdict = outcome.Combine(false, found).Verdict
	k.over = k.over || w.Verdict != record.Inconclusive
	stays := k.keeps(w.Dir, found.Verdict)
	for _, reason := range reasons {
		k.addFinding(w, reason, stays)
	}
	k.total.addFailures(w.Number, w.Report, w.since, report.Within(k.report.Dir, w.Dir))
	if stays {
		k.kept++
	} else {
		err, w.Dir = k.remove(w.Dir), ""
	}
	k.list(w)
	return err
}

// addOutsideWindows adds findings that belong to no window.
func (k *soaking) addOutsideWindows(reasons []record.Reason) {
	for _, reason := range reasons {
		k.add(reason)
		k.over = k.over || failure.IsSymptom(reason)
	}
	failures := failure.Group(reasons, failure.Run{Members: k.info.Check.Members, Known: k.info.Known})
	k.total.addFailures(0, checker.Report{Reasons: reasons, DistinctFailures: failures}, 0, "")
}

// addFinding adds one of a window's findings to the soak. kept means that the window's directory is kept as evidence.
func (k *soaking) addFinding(w Window, reason record.Reason, kept bool) {
	reason.Text = inWindow(w.Number, reason.Text)
	if kept {
		reason.In = report.Within(k.report.Dir, w.Dir)
	}
	if reason.At > 0 {
		reason.At += w.since
	}
	k.add(reason)
}

// remove deletes a window's directory. It renames it first, so that a kill cannot leave a partial window that would
// later be checked.
func (k *soaking) remove(dir string) error {
	if dir == "" {
		return nil
	}
	gone := filepath.Join(k.report.Dir, ".removed")
	err := errors.Join(os.RemoveAll(gone), os.RemoveAll(filepath.Join(k.report.Dir, "latest")))
	if renamed := os.Rename(dir, gone); !errors.Is(renamed, fs.ErrNotExist) {
		err = errors.Join(err, renamed)
	}
	return errors.Join(err, os.RemoveAll(gone))
}

// list adds a window to the report's list. The report of a removed window is dropped, because it is large.
func (k *soaking) list(w Window) {
	listed := w
	if w.Dir == "" {
		listed.Report = checker.Report{}
	}
	k.report.Windows = append(k.report.Windows, listed)
	if len(k.report.Windows) > maxListedWindows {
		k.report.Windows = k.report.Windows[1:]
	}
	k.WindowEnded(w)
}

// requirements returns what the coverage of the whole soak is checked against.
func (k *soaking) requirements() checker.Options {
	return checker.Options{Model: k.Options.Model(), Operations: k.info.Check.Operations}
}

// checkWhole runs the checks that apply to the soak as a whole: fault coverage, and that leaders exited after
// Options.MaxReign. A replay needs only the coverage of its last window.
func (k *soaking) checkWhole(interrupted bool) {
	if !k.replays {
		k.checkCoverage()
	}
	if interrupted {
		k.add(record.Reason{Verdict: record.Inconclusive, Checker: runner.NameRun, Gap: record.GapUnfinished,
			Text: fmt.Sprintf("Interrupted after %v.", k.report.Took.Round(time.Second))})
	}
}

func (k *soaking) checkCoverage() {
	for _, reason := range k.judge.Conclude(k.requirements()) {
		k.add(reason)
	}
	if k.Options.MaxReign > 0 && k.report.SelfExits == 0 {
		k.addReason(record.Inconclusive, runner.NameRun, fmt.Sprintf("No leader exited, although each was "+
			"expected to exit after %v. If the nodes have no such limit, use --max-leadership 0.", k.Options.MaxReign))
	}
}

// maxReasons is how many reasons of each verdict a report lists at most.
const maxReasons = 50

func (k *soaking) addReason(verdict record.Verdict, by, text string) {
	k.add(record.Reason{Verdict: verdict, Checker: by, Text: text})
}

func (k *soaking) add(reason record.Reason) {
	listed := 0
	for _, r := range k.report.Reasons {
		if r.Verdict == reason.Verdict {
			listed++
		}
	}
	if listed < maxReasons {
		k.report.Reasons = append(k.report.Reasons, reason)
		k.report.Verdict = k.report.Outcome().Verdict
	}
}
