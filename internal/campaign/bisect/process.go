package bisect

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/campaign"
	"coup/internal/campaign/replay"
	"coup/internal/judge/recurrence"
	"coup/internal/process"
	"coup/internal/run/rundir"
	"coup/nemesis"
)

// Processes runs each candidate as a coup process of its own, so that each has its own network and can be stopped at
// any moment.
type Processes struct {
	Recording *replay.Recording
	// Arguments is the command line that replays the recording. It must accept --script, --results and --json.
	Arguments []string
	Results   string // the directory for the runs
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
	script, file := p.Recording.Script(c.Faults, c.Faults, repeatFor), filepath.Join(scratch, "script.json")
	script.PowerLoss, script.Omit = c.PowerLoss, c.Omit
	if err := rundir.WriteJSON(file, script); err != nil {
		return Outcome{}, err
	}
	// Nobody needs the verdict of a canceled run, so it gets a second interrupt, which skips the check.
	hurry, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(2*process.SecondInterrupt, cancel) })()
	child := process.Child{Grace: 2 * time.Minute,
		Arguments: slices.Concat(p.Arguments, []string{"--script", file, "--results", scratch, "--json"})}
	var result struct {
		Run string `json:"run"`
		checker.Report
	}
	if ended := campaign.Run(ctx, hurry, child, campaign.JSON(&result)); ended.Problem != nil {
		return Outcome{Problem: ended.Problem.Text}, nil
	}
	o, failure := Classify(p.Recording.Failure, result.Report)
	if !o.Failed && o.Other == "" && o.Problem == "" {
		return o, nil
	}
	info, events, err := rundir.LoadFaults(result.Run)
	if err != nil && o.Failed {
		return Outcome{}, err
	} else if err != nil { // a harness error may leave no complete record
		return o, nil
	}
	if o.Failed {
		o.After, o.Rounds = timeToFailure(failure, info.Timeline, events, len(c.Faults))
	}
	if o.Dir, err = rundir.MakeDirectory(runs, info.Started); err != nil {
		return Outcome{}, err
	}
	return o, moveContents(result.Run, o.Dir)
}

// Classify returns the outcome of a run, and the failure in it that is closest to the recorded one.
func Classify(recorded checker.Failure, run checker.Report) (o Outcome, closest checker.Failure) {
	closest, match := recurrence.Compare(recorded, run)
	o.Rounds = 1
	answer := recurrence.FewerFaults.Decide(match, run.Verdict, true) // Search.repeatTime gives it the time
	o.Failed = answer == recurrence.Reproduced
	if answer == recurrence.Other {
		o.Other = closest.Title
	}
	if run.Verdict == checker.Harness {
		o.Problem = string(run.Verdict)
		if i := slices.IndexFunc(run.Reasons, func(r checker.Reason) bool { return r.Verdict == run.Verdict }); i >= 0 {
			o.Problem = run.Reasons[i].Text
		}
	}
	return o, closest
}

// timeToFailure returns the time from the first fault of a run to its failure, and how many rounds of the given number
// of faults had begun.
func timeToFailure(f checker.Failure, t checker.Timeline, events []nemesis.Event, faults int) (time.Duration, int) {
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
