package bisect

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/campaign/replay"
	"coup/internal/judge/recurrence"
	"coup/internal/process"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis"
)

// Processes runs each candidate as a coup process of its own, so that each has its own network and can be stopped at
// any moment.
type Processes struct {
	Recording *replay.Recording
	// Command is the command that replays the recording. It must accept --script, --results and --json.
	Command spec.Spec
	Results string // the directory for the runs
}

// Run implements [Search.Run].
func (p Processes) Run(ctx context.Context, c Candidate, repeatFor time.Duration) (Outcome, error) {
	runs := filepath.Join(p.Results, "runs", replay.MinimizedName)
	if err := os.MkdirAll(runs, 0o755); err != nil {
		return Outcome{}, err
	}
	scratch, err := os.MkdirTemp(p.Results, "trial-")
	if err != nil {
		return Outcome{}, err
	}
	defer os.RemoveAll(scratch)
	script := p.Recording.Script(c.Faults, c.Faults, repeatFor)
	script.PowerLoss, script.Omit = c.PowerLoss, c.Omit
	result, err := p.Recording.Try(replay.Trial{Change: recurrence.FewerFaults, Script: script}, p.player(ctx, scratch))
	if err != nil {
		return Outcome{}, err
	}
	o := outcomeOf(result)
	if result.Answer() == recurrence.Absent || result.Dir == "" {
		return o, nil
	}
	info, events, err := rundir.LoadFaults(result.Dir)
	if err != nil && o.Failed {
		return Outcome{}, err
	} else if err != nil { // a harness error may leave no complete record
		return o, nil
	}
	if o.Failed {
		o.After, o.Rounds = timeToFailure(result.Failure, info.Timeline, events, len(c.Faults))
	}
	if o.Dir, err = rundir.MakeDirectory(runs, info.Started); err != nil {
		return Outcome{}, err
	}
	return o, moveContents(result.Dir, o.Dir)
}

// player returns a replay.Player that starts a process, whose results directory is scratch.
func (p Processes) player(ctx context.Context, scratch string) replay.Player {
	return func(script replay.Script) (runner.Conclusion, error) {
		file := filepath.Join(scratch, "script.json")
		if err := rundir.WriteJSON(file, script); err != nil {
			return runner.Conclusion{}, err
		}
		// Nobody needs the verdict of a canceled run, so it gets a second interrupt, which skips the check.
		hurry, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(2*process.SecondInterrupt, cancel) })()
		child := process.Child{Grace: 2 * time.Minute,
			Arguments: p.Command.With("script", file).With("results", scratch).With("json", true).Args()}
		var output struct {
			Run string `json:"run"`
			checker.Report
		}
		if ended := campaign.Run(ctx, hurry, child, campaign.JSON(&output)); ended.Problem != nil {
			reasons := []record.Reason{{Verdict: record.Harness, Text: ended.Problem.Text}}
			return runner.Conclusion{Report: checker.Report{Verdict: record.Harness, Reasons: reasons}}, nil
		}
		return runner.Conclusion{Report: output.Report, Dir: output.Run}, nil
	}
}

// outcomeOf returns the outcome of a trial, without its times and its directory.
func outcomeOf(result replay.Result) Outcome {
	o := Outcome{Rounds: 1}
	switch result.Answer() {
	case recurrence.Reproduced:
		o.Failed = true
	case recurrence.Other:
		o.Other = result.Failure.Title
	case recurrence.Undecided:
		o.Problem = result.String()
	}
	run := result.Report
	i := slices.IndexFunc(run.Reasons, func(r record.Reason) bool { return r.Verdict == record.Harness })
	if run.Verdict == record.Harness && i >= 0 {
		o.Problem = run.Reasons[i].Text
	}
	return o
}

// timeToFailure returns the time from the first fault of a run to its failure, and how many rounds of the given number
// of faults had begun.
func timeToFailure(f checker.Failure, t record.Timeline, events []nemesis.Event, faults int) (time.Duration, int) {
	at, first, injected := f.At, t.Load, 0
	if at == 0 {
		at = t.End
	}
	for _, e := range events {
		if e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && e.Start <= at {
			if injected++; injected == 1 {
				first = e.Start
			}
		}
	}
	return at - first, max(1, (injected+faults-1)/max(faults, 1))
}

// moveContents moves a run into a new run directory, whose empty subdirectories it replaces.
func moveContents(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		target := filepath.Join(to, e.Name())
		err = errors.Join(err, os.RemoveAll(target), os.Rename(filepath.Join(from, e.Name()), target))
	}
	return err
}
