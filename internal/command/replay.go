package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/internal/present/terminal"
	"coup/internal/present/web"
	"coup/internal/process"
	"coup/internal/run/runner"
)

// replayCommand holds the flags of `coup replay`.
type replayCommand struct {
	replayFlags
	once      bool
	gitBisect bool
	budget    time.Duration
	script    string // the file with a replay.Script; coup bisect sets it
}

func (a *app) newReplay() *cobra.Command {
	f := replayCommand{replayFlags: replayFlags{runFlags: *a.newRunFlags()}}
	cmd := &cobra.Command{
		Use:   "replay [RUN]",
		Short: "Reproduce the failure of a run",
		Long: `Run a cluster again with the faults of a recorded run, to reproduce its failure. Each fault is injected
in the same state of the cluster as before. If the failure does not show, the suspects are repeated.
The replay ends as soon as the same failure appears, and says so if a different one does. RUN is a
run directory or latest, which is the default.

A simulated run is replayed exactly. A run that did not fail is replayed as with --once. You can
replay in another environment, for example to try a schedule from the simulator on real nodes.

Exit codes are the same as for coup run, except with --git-bisect.`,
		Example: `  coup replay
  coup replay --binary bin/fixed-server
  coup replay results/runs/run/20260102T030405Z --env docker`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args) },
	}
	f.bind(cmd, "replay")
	flags := cmd.Flags()
	flags.StringVar(&f.seed, "seed", "",
		"use another seed for all random choices other than the schedule (default: the run's seed)")
	f.bindVerbose(flags)
	flags.BoolVar(&f.once, "once", false, "inject all recorded faults once, at their recorded times")
	flags.DurationVar(&f.budget, "budget", 0,
		"how long to keep trying; all faults up to the failure are injected in any case (default: at most 1m)")
	flags.BoolVar(&f.gitBisect, "git-bisect", false,
		"test the current build for git bisect run: exit with 0 for a pass, 1 for the same failure, and otherwise 125")
	flags.StringVar(&f.script, "script", "", "")
	_ = flags.MarkHidden("script")
	return cmd
}

func (f *replayCommand) run(cmd *cobra.Command, args []string) (err error) {
	defer f.forget()
	if f.budget < 0 || f.budget > 0 && f.once {
		return cli.Usagef("--budget must be positive, and cannot be combined with --once")
	}
	if err := f.find(cmd, args); err != nil {
		return err
	}
	var target *checker.Failure
	if f.script == "" {
		if target, err = f.target(cmd); err != nil {
			return err
		}
	}
	if !f.gitBisect {
		return f.replay(cmd, target)
	}
	// The errors above are the same for every commit, and their exit code ends the bisection. All others skip a commit.
	if target == nil {
		return cli.Usagef("--git-bisect: %s has no failure to look for", terminal.RelativePath(f.dir))
	}
	f.currentBuild = true
	err = f.replay(cmd, target)
	if _, decided := errors.AsType[cli.ExitCode](err); err == nil || decided {
		return err
	}
	cli.Warnf("%v", err)
	return cli.ExitCode(replay.GitSkip)
}

// replay replays the run. target is nil if it has no failure.
func (f *replayCommand) replay(cmd *cobra.Command, target *checker.Failure) error {
	if test, err := f.loadTest(cmd.Context(), f.dir); err != nil {
		return err
	} else if test != nil && f.gitBisect {
		return f.gitBisectTest(cmd, test, *target)
	} else if test != nil {
		return f.replayTest(cmd, test)
	}
	e, notes, err := f.load(cmd)
	if err != nil {
		return err
	}
	if len(f.options.Schedule) == 0 && target == nil && f.script == "" {
		return cli.Usagef("%s cannot be replayed: it injected no faults and did not fail. Repeat the command in run.json",
			terminal.RelativePath(f.dir))
	}
	f.options.Repeat = fmt.Sprintf("%s --seed %d", f.again(f.dir, e.name), f.options.Seed)
	if f.once {
		f.options.Repeat += " --once"
	}
	if given := os.Getenv(process.RepeatVariable); given != "" {
		f.options.Repeat = given
	}
	signature := cmp.Or(target, new(checker.Failure)).Signature
	if f.files, err = f.recording.Files(f.options.Results, signature, f.givenBinary); err != nil {
		return err
	}
	if err := f.enter(cmd.Context(), e); err != nil {
		return err
	}
	t := f.runTerminal()
	if f.script != "" {
		return f.playScript(cmd, e, t)
	}
	printHeader(t, cmd, f.namedOptions(), e.why)
	t.Wrapf("schedule: %s of %s", format.Of(len(f.options.Schedule), "fault"), terminal.RelativePath(f.dir))
	for _, note := range notes {
		t.Wrapf("%s", note)
	}
	f.limits(t)
	if target == nil {
		return f.play(cmd, e, t)
	}
	t.Wrapf("looking for: %s", format.Readable(target.Title))
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	result, err := f.reproduce(stopCtx, killCtx, e, t, *target)
	if err == nil && e.name != simulated {
		result, err = f.recording.Qualify(killCtx, result)
		_ = web.WriteIndex(f.options.Results) // the verdict may have changed
	}
	if err != nil {
		return err
	}
	t.Conclusion(result.Conclusion, f.options, stopCtx.Err() != nil)
	t.Wrapf("%s", result)
	err = cli.Finish(result.Report.Verdict, result.Unwritten, f.json, replayResultOf(result))
	switch {
	case !f.gitBisect:
		return err
	case stopCtx.Err() != nil && result.Match != replay.Same:
		return cli.ExitCode(cli.ExitHarness) // this ends the bisection
	}
	return exitWith(result.GitBisectCode())
}

// exitWith returns the error that makes a command exit with a code.
func exitWith(code int) error {
	if code == 0 {
		return nil
	}
	return cli.ExitCode(code)
}

// reproduce looks for a failure of the recorded run.
func (f *replayCommand) reproduce(stopCtx, killCtx context.Context, e environment, t *terminal.Terminal,
	target checker.Failure) (result replay.Result, err error) {
	if f.recording.Budget = f.budget; e.name != simulated {
		// With --once, a run whose history was deleted can still be replayed.
		if err := f.recording.Focus(target); err != nil && !f.once {
			return result, err
		}
	}
	if f.once || e.name == simulated {
		result.Conclusion, err = f.conclude(stopCtx, killCtx, e, t)
		result.Failure, result.Match = replay.Compare(target, result.Report)
		return result, err
	}
	if f.budget == 0 {
		f.budget = f.recording.DefaultBudget()
	}
	play := func(script replay.Script) (runner.Conclusion, error) {
		attempt := f.replayFlags
		if err := attempt.follow(script); err != nil {
			return runner.Conclusion{}, err
		}
		return attempt.conclude(stopCtx, killCtx, e, t)
	}
	nodes := "a new cluster"
	if f.options.Pods != nil {
		nodes = "the same pods"
	}
	return f.recording.Reproduce(stopCtx, f.budget, play, func(r replay.Result) {
		t.Printf("\n")
		t.Wrapf("%s", r)
		t.Wrapf("That run is in %s. Trying again with %s.", terminal.RelativePath(r.Dir), nodes)
	})
}

// playScript does one run for coup bisect.
func (f *replayCommand) playScript(cmd *cobra.Command, e environment, t *terminal.Terminal) error {
	var script replay.Script
	text, err := plaintext.ReadFile(f.script)
	if err == nil {
		err = json.Unmarshal(text, &script)
	}
	if err == nil {
		f.options.Name, f.onlyFailures = replay.MinimizedName, true
		err = f.follow(script)
	}
	if err == nil {
		err = f.possible(cmd, e)
	}
	if err != nil {
		return cli.Usage(err)
	}
	return f.play(cmd, e, t)
}

// replayResultOf returns the output of --json.
func replayResultOf(r replay.Result) any {
	return struct {
		runResult
		Reproduced bool     `json:"reproduced"`      // the replay has the recorded signature
		Match      string   `json:"match"`           // same, similar, different or none
		Unmet      []string `json:"unmet,omitempty"` // the conditions of the failure that the replay lacked
	}{resultOf(r.Dir, r.Report), r.Match == replay.Same, r.Match.String(), r.Unmet}
}
