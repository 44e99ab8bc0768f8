package soak

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/age"
	"coup/internal/judge/exits"
	"coup/internal/plaintext"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Exists reports whether dir holds a soak that can be checked again.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, rundir.FileWindows))
	return err == nil
}

// Recorded returns the run information, window settings and skipped faults with which the soak in dir started.
func Recorded(dir string) (rundir.Info, Soak, error) {
	lines, err := readRecords(filepath.Join(dir, rundir.FileWindows))
	if err != nil {
		return rundir.Info{}, Soak{}, err
	}
	begun := lines[0].Begun
	s := Soak{Window: begun.Window, Always: begun.Always, Origin: begun.Origin}
	for _, f := range begun.Info.Scope.Skipped {
		left := catalogue.LeftOut{Fault: nemesis.Fault{Name: f.Fault}, Reason: errors.New(f.Reason)}
		s.Skipped = append(s.Skipped, left)
	}
	return begun.Info, s, nil
}

// Check checks a soak from the records in its directory, even if it was killed, and rewrites its report. It checks
// the kept windows again, as well as a window that did not finish.
func Check(ctx context.Context, dir string) (Report, error) {
	if info, _, err := Recorded(dir); err == nil && info.CanCheck() != nil {
		return Report{}, info.CanCheck()
	}
	k := &soaking{Soak: Soak{WindowEnded: func(Window) {}}, report: newReport(dir), again: true}
	ended, err := k.load(ctx)
	if err != nil {
		return Report{}, err
	}
	unfinished, err := k.unfinished(ctx)
	if err != nil {
		return Report{}, err
	}
	for _, w := range unfinished {
		k.report.Took = w.Since + w.Took
		if err := k.addWindow(w.window(), w.Plan); err != nil {
			return Report{}, err
		}
	}
	if ended == nil {
		ended = &endRecord{Took: k.report.Took}
		what := "was cut short"
		if rundir.UnderWay(dir) {
			what = "is still running"
		} else if _, ended.Remainder, err = k.searchRest(len(unfinished) > 0); err != nil {
			return Report{}, err
		}
		k.addReason(record.Inconclusive, runner.NameRun, fmt.Sprintf("The soak %s; what it recorded until %v was checked.", what,
			k.report.Took.Round(time.Second)))
	}
	if missing := ended.Windows - k.recorded; missing > 0 {
		k.addReason(record.Inconclusive, runner.NameRun,
			fmt.Sprintf("%s has lost the last %d windows.", rundir.FileWindows, missing))
	}
	k.report.Took = ended.Took
	k.checkWhole(ended.Interrupted)
	k.addOutsideWindows(ended.Reasons())
	return k.report, k.publish()
}

// resume continues the soak in s.Resume. The window that was in progress is checked as far as it got and then recorded,
// so that every window is counted exactly once.
func (s Soak) resume(ctx context.Context) (_ *soaking, err error) {
	if err := Resumable(s.Resume); err != nil {
		return nil, err
	}
	listed := s.WindowEnded
	s.WindowEnded = func(Window) {}
	k := &soaking{Soak: s, report: newReport(s.Resume), mark: rundir.MarkSoak(s.Resume)}
	defer func() {
		if err != nil {
			k.mark.Close()
		}
	}()
	if err := truncatePartialLine(filepath.Join(s.Resume, rundir.FileWindows)); err != nil {
		return nil, err
	}
	ended, err := k.load(ctx)
	if err != nil {
		return nil, err
	}
	k.continueAfter(ended)
	if err := k.loadPast(); err != nil {
		return nil, err
	}
	k.WindowEnded = listed
	unfinished, err := k.unfinished(ctx)
	if err != nil {
		return nil, err
	}
	for _, w := range unfinished {
		k.unwritten = errors.Join(k.unwritten, k.appendRecord(soakFile{Window: &w}))
		if err := k.addInterrupted(w.window()); err != nil {
			return nil, err
		}
	}
	logs, rest, err := k.searchRest(len(unfinished) > 0)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	k.begun, k.first = now.Add(-k.report.Took), k.recorded+1
	k.course.Truncate(k.report.Took) // the repeat of an interrupted window takes its place on the time axis
	k.unwritten = errors.Join(k.unwritten, k.course.Store(s.Resume))
	k.report.Resumed++
	if s.System == nil || !s.System.Traits().Preexisting() {
		k.report.Age = age.Age{}
	}
	k.addOutsideWindows(judge.Lasting(rest.Reasons()))
	if err := k.appendRecord(soakFile{Resumed: &resumeRecord{At: now, Begun: k.begun, Remainder: rest}}); err != nil {
		return nil, err
	}
	if err := logs.Save(); err != nil { // the next cluster is not to blame for those lines
		return nil, err
	}
	rundir.PointTo(filepath.Dir(filepath.Dir(s.Resume)), s.Resume)
	k.enter(k.info)
	return k, nil
}

// continueAfter takes over what went wrong at the end of the previous cluster. ended is nil if the soak was killed.
func (k *soaking) continueAfter(ended *endRecord) {
	if ended == nil {
		k.killed = true
		return
	}
	k.addOutsideWindows(judge.Lasting(ended.Reasons()))
}

// searchRest searches what the nodes of a killed soak had logged since its last search, and returns the matches.
// checked means that they belong to an unfinished window instead. Without stored patterns, it is unknown which lines a
// fault excuses.
func (k *soaking) searchRest(checked bool) (*exits.Logs, judge.Remainder, error) {
	rules := k.info.Check.Processes
	logs := exits.OpenLogs(k.report.Dir, rules.Patterns)
	found, err := logs.Rest(0)
	if checked || rules.Patterns.Crashed == nil {
		return logs, judge.Remainder{}, err
	}
	if k.recorded > 0 {
		rules.Past.Served = k.info.Check.Members
	}
	return logs, judge.Remainder{Incidents: found, Rules: rules}, err
}

// Resumable returns nil if the soak in dir can be resumed, and otherwise the reason why not.
func Resumable(dir string) error {
	if rundir.UnderWay(dir) {
		return errors.New("it is still running")
	}
	lines, err := readRecords(filepath.Join(dir, rundir.FileWindows))
	if err != nil {
		return err
	}
	var o runner.Options
	if err := json.Unmarshal(lines[0].Begun.Info.Options, &o); err != nil || lines[0].Begun.Window == 0 {
		return errors.New("its record lacks its options or the length of its windows")
	}
	if lines[0].Begun.Replay {
		return errors.New("it is a replay")
	}
	if err := lines[0].Begun.Info.CanRepeat(o.Workload); err != nil {
		return err
	}
	var ended *endRecord
	for _, line := range lines {
		if line.Ended != nil || line.Resumed != nil {
			ended = line.Ended
		}
	}
	switch {
	case ended == nil:
		return nil
	case ended.Verdict == record.Violation, ended.Verdict == record.Unavailable:
		return fmt.Errorf("it ended with the verdict %s", ended.Verdict)
	case !ended.Interrupted && ended.Took >= o.Duration:
		return fmt.Errorf("it has already run for its full %v", o.Duration)
	}
	return nil
}

// load loads all recorded windows. It returns the soak's end record, or nil if the soak did not end.
func (k *soaking) load(ctx context.Context) (ended *endRecord, err error) {
	dir := k.report.Dir
	lines, err := readRecords(filepath.Join(dir, rundir.FileWindows))
	if err != nil {
		return nil, err
	}
	k.begun, k.info, k.first = lines[0].Begun.At, lines[0].Begun.Info, 1
	k.replays = lines[0].Begun.Replay
	k.judge.MaxOutage = k.info.Check.MaxGap
	if k.course, err = report.LoadCourse(dir); err != nil {
		return nil, err
	}
	if k.again {
		if err := plaintext.RewordJSON(json.Unmarshal(k.info.Options, &k.Options)); err != nil {
			return nil, fmt.Errorf("%s: the options: %w", dir, err)
		}
	}
	resumed := -1 // index of the last resumption record
	for i, line := range lines {
		if line.Resumed != nil {
			resumed = i
		}
	}
	for i, line := range lines[1:] {
		switch w := line.Window; {
		case line.Ended != nil:
			ended = line.Ended
		case line.Resumed != nil:
			k.continueAfter(ended)
			k.addOutsideWindows(judge.Lasting(line.Resumed.Reasons()))
			ended, k.begun, k.first = nil, line.Resumed.Begun, k.recorded+1
			k.report.Resumed++
		case w != nil:
			if w.Number != k.recorded+1 {
				k.addReason(record.Inconclusive, runner.NameRun, fmt.Sprintf("%s has lost windows before window %d.",
					rundir.FileWindows, w.Number))
			}
			if w.Dir != "" { // the soak's directory may have moved
				w.Dir = filepath.Join(dir, windowsDir, filepath.Base(w.Dir))
			}
			if !exists(w.Dir) {
				w.Dir = "" // the directory was not needed, and was removed
			} else if k.dirs = append(k.dirs, w.Dir); k.again {
				if w.Report, err = k.recheck(ctx, w.Dir); err != nil {
					return nil, err
				}
				for j, r := range w.Report.Reasons {
					w.Report.Reasons[j].Gap = cmp.Or(r.Gap, w.Gaps[r.Text])
				}
				k.noteLostLogs(w.Report)
			}
			if w.Early && (i+1 < resumed || !k.again) { // the soak was resumed after it, or is being resumed
				err = k.addInterrupted(w.window())
			} else {
				k.report.Took = w.Since + w.Took
				err = k.addWindow(w.window(), w.Plan)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return ended, nil
}

// window reconstructs the Window from its record.
func (w windowRecord) window() Window {
	w.Window.Report, w.since = w.Report, w.Since
	return w.Window
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (k *soaking) recheck(ctx context.Context, dir string) (checker.Report, error) {
	checked, err := report.Check(ctx, dir)
	if unwritten := (*rundir.UnwrittenError)(nil); errors.As(err, &unwritten) {
		k.unwritten, err = errors.Join(k.unwritten, err), nil
	}
	return checked, err
}

// unfinished checks the window that was in progress when the soak was killed, as far as it got.
func (k *soaking) unfinished(ctx context.Context) (all []windowRecord, err error) {
	files, err := filepath.Glob(filepath.Join(k.report.Dir, windowsDir, "*", "run.json"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		dir := filepath.Dir(file)
		if slices.Contains(k.dirs, dir) {
			continue
		}
		info, evidence, err := judge.Load(dir)
		if err != nil {
			return nil, err
		}
		checked, err := k.recheck(ctx, dir)
		if err != nil {
			return nil, err
		}
		w := windowRecord{
			Window: Window{Number: k.recorded + len(all) + 1, Verdict: checked.Verdict, OK: checked.Stats.OK, Dir: dir},
			Report: checked, Plan: info.Plan, Since: max(0, info.Clock.Sub(k.begun)), Early: true,
		}
		for _, op := range evidence.Ops {
			w.Took = max(w.Took, op.Invoke)
		}
		all = append(all, w)
	}
	return all, nil
}
