// Package control runs the workload of a failed run once more without faults, before coup names a fault as the cause
// in a known-failure entry. It comes after the verdict, and never changes it.
package control

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/replay"
	"coup/internal/judge/failure"
	"coup/internal/judge/recurrence"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

const (
	// A control lasts twice as long as the failures took to appear, from shortest to usual, and in any case until they
	// are due.
	shortest = 3 * time.Second
	usual    = 20 * time.Second
	// latestDue is the latest failure that a control waits for. The cause of a later one needs a minimization.
	latestDue = 2 * time.Minute
)

// A Control is one run without faults for the new failures of some runs.
type Control struct {
	Length time.Duration // 0 if its result would not be used

	setup  runner.Setup
	failed []runner.Conclusion
}

// Plan returns the control for some runs of s. There is none once ctx is done.
func Plan(ctx context.Context, s runner.Setup, failed ...runner.Conclusion) Control {
	if ctx.Err() != nil || s.Options.Recipe != "" || s.System.Traits().Preexisting() {
		return Control{}
	}
	return Control{Length: lengthFor(failed, s.Options.Duration), setup: s, failed: failed}
}

// Run performs the control, marks the failures in place, and stores the result with each run. run executes a cluster,
// and ends early if ctx is done.
func (c Control) Run(ctx context.Context, run func(runner.Setup) (runner.Conclusion, error)) error {
	if c.Length == 0 {
		return nil
	}
	s := c.setup
	results, err := os.MkdirTemp(s.Options.Results, ".control-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(results)
	s.Options.Results = results
	s.Options.WarmUp = min(s.Options.WarmUp, c.Length/2)
	script := replay.Script{For: c.Length - s.Options.WarmUp, PowerLoss: true}
	shared := sync.OnceValues(func() (runner.Conclusion, error) { return run(unobserved(script.Setup(s))) })
	play := func(replay.Script) (runner.Conclusion, error) { return shared() }
	for _, failed := range c.failed {
		if answers, ok := try(failed, script, play); ok && ctx.Err() == nil {
			err = errors.Join(err, store(ctx, answers, failed))
		}
	}
	return err
}

// lengthFor returns how long a control must last, or 0 if none is needed. planned is the duration of the failed runs.
func lengthFor(failed []runner.Conclusion, planned time.Duration) (length time.Duration) {
	for _, c := range failed {
		for _, f := range c.Report.DistinctFailures {
			if !failure.AwaitsControl(f) {
				continue
			}
			due := recurrence.Due(f, timelineOf(c))
			length = max(length, shortest, min(2*due, usual, planned))
			if due <= latestDue {
				length = max(length, recurrence.WithMargin(due))
			}
		}
	}
	return length.Round(time.Second)
}

// timelineOf returns the timeline of a run, which is zero if it has no record.
func timelineOf(c runner.Conclusion) record.Timeline {
	info, _ := rundir.LoadInfo(c.Dir)
	return info.Timeline
}

// unobserved returns a setup that reports nothing, and runs for exactly its duration.
func unobserved(s runner.Setup) runner.Setup {
	s.Skipped = nil
	s.Observer = runner.Silent{}
	s.VerdictOnly = true
	s.Options.StopAtViolation = false // it may be the control of several failures
	s.Options.MaxReign = 0
	s.Options.Overtime = 0
	return s
}

// try returns what a script without faults says about the failures of a run. ok is false if it has no result.
func try(failed runner.Conclusion, script replay.Script, play replay.Player) (answers recurrence.Control, ok bool) {
	for i, f := range failed.Report.DistinctFailures {
		recording := replay.Recording{Info: rundir.Info{Timeline: timelineOf(failed)}, Failure: f}
		result, err := recording.Try(replay.Trial{Change: recurrence.NoFaults, Script: script}, play)
		if err != nil || result.Report.Verdict == record.Harness {
			return answers, false
		}
		if i == 0 {
			answers = recurrence.ControlOf(result.Report)
		}
		answer := result.Answer()
		if answer == recurrence.Other && len(result.Unmet) > 0 { // that one has ended the run too early
			answer = recurrence.Undecided
		}
		answers.Add(f, answer)
	}
	return answers, len(answers.Answers) > 0
}

func store(ctx context.Context, control recurrence.Control, c runner.Conclusion) error {
	failures := c.Report.DistinctFailures
	if c.Dir == "" {
		return nil
	}
	control.Apply(failures)
	err := rundir.WriteJSON(filepath.Join(c.Dir, rundir.FileControl), control)
	if err == nil && slices.ContainsFunc(failures, func(f checker.Failure) bool { return f.NeedsNoFault }) {
		_, err = report.Check(context.WithoutCancel(ctx), c.Dir) // its pages blame a fault
	}
	if err != nil {
		return fmt.Errorf("store the result of the control: %w", err)
	}
	return nil
}
