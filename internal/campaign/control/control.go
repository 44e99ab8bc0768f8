// Package control runs the workload of a failed run once more without faults, before coup names a fault as the cause
// in a known-failure entry. It never changes a verdict.
package control

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/recurrence"
	"coup/internal/present/report"
	"coup/internal/run/rundir"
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

// Run performs one control for the new failures of some runs of s, if they need one. It marks those failures in place,
// and stores the result with each run. run executes a cluster, and ends early if ctx is done.
func Run(ctx context.Context, s runner.Setup, run func(runner.Setup) (runner.Conclusion, error),
	failed ...runner.Conclusion) error {
	length := lengthFor(failed, s.Options.Duration)
	if length == 0 || ctx.Err() != nil || s.Options.Recipe != "" || s.System.Traits().Attached != nil {
		return nil
	}
	results, err := os.MkdirTemp(s.Options.Results, ".control-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(results)
	s.Observer.Step(runner.Step{Name: "control", Detail: format.Short(length) + " without faults", State: runner.StepBegan})
	begun := time.Now()
	c, err := run(withoutFaults(s, length, results))
	step := runner.Step{Name: "control", State: runner.StepDone, Took: time.Since(begun)}
	if err != nil || ctx.Err() != nil || c.Report.Verdict == checker.Harness {
		step.State, step.Detail = runner.StepFailed, "the run without faults has no result"
	}
	if s.Observer.Step(step); step.State == runner.StepFailed {
		return nil
	}
	for _, other := range failed {
		err = errors.Join(err, store(ctx, resultFor(other, c), other))
	}
	return err
}

// lengthFor returns how long a control must last, or 0 if none is needed. planned is the duration of the failed runs.
func lengthFor(failed []runner.Conclusion, planned time.Duration) (length time.Duration) {
	for _, c := range failed {
		for _, f := range c.Report.DistinctFailures {
			if f.Known != "" || !failure.NeedsControl(f) {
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
func timelineOf(c runner.Conclusion) checker.Timeline {
	info, _ := rundir.LoadInfo(c.Dir)
	return info.Timeline
}

func withoutFaults(s runner.Setup, length time.Duration, results string) runner.Setup {
	s.Options.WarmUp = min(s.Options.WarmUp, length/2)
	s = replay.Script{For: length - s.Options.WarmUp, PowerLoss: true}.Setup(s)
	s.Skipped = nil
	s.Observer = runner.Silent{}
	s.Render = nil
	s.Options.Results = results
	s.Options.StopAtViolation = false // it may be the control of several failures
	s.Options.MaxReign = 0
	s.Options.Overtime = 0
	return s
}

// resultFor returns what a control says about the failures of a run.
func resultFor(failed, control runner.Conclusion) failure.Control {
	result := failure.ControlOf(control.Report)
	lasted := recurrence.Lasted(timelineOf(control))
	for _, f := range failed.Report.DistinctFailures {
		inTime := lasted >= recurrence.Due(f, timelineOf(failed))
		if recurrence.NoFaults.Judge(f, control.Report, inTime) == recurrence.Reproduced {
			result.Signatures = append(result.Signatures, f.Signature)
		} else if !inTime {
			result.Undecided = append(result.Undecided, f.Signature)
		}
	}
	slices.Sort(result.Signatures)
	result.Signatures = slices.Compact(result.Signatures)
	return result
}

func store(ctx context.Context, control failure.Control, c runner.Conclusion) error {
	failures := c.Report.DistinctFailures
	if len(failures) == 0 || c.Dir == "" {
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
