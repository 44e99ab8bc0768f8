package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/judge/recurrence"
	"coup/internal/process"
)

// replayCommand holds the flags of `coup replay`.
type replayCommand struct {
	replayFlags
	attempts  launch.Attempts
	gitBisect bool
	script    string // the file with a replay.Script; coup bisect sets it
}

func (a *app) newReplay() *cobra.Command {
	f := replayCommand{replayFlags: a.newReplayFlags()}
	cmd := &cobra.Command{
		Use:   "replay [RUN]",
		Short: "Reproduce the failure of a run",
		Long: `Run a cluster again with the faults of a recorded run, to reproduce its failure. Each fault is injected
in the same state of the cluster as before. If the failure does not show, the suspects are repeated.
The replay ends as soon as the same failure appears, and says so if a different one does. RUN is a
run directory or latest, which is the default.

If the failure is from a soak, and does not recur on a new cluster, the replay soaks one until it has
as many terms, restarts and writes. It says at the start how long that will take.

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
	flags.BoolVar(&f.attempts.Once, "once", false, "inject all recorded faults once, at their recorded times")
	flags.DurationVar(&f.attempts.Budget, "budget", 0,
		"how long to keep trying; all faults up to the failure are injected in any case (default: at most 1m)")
	flags.BoolVar(&f.gitBisect, "git-bisect", false,
		"test the current build for git bisect run: exit with 0 for a pass, 1 for the same failure, and otherwise 125")
	flags.BoolVar(&f.Changed, "changed", false,
		"allow a pass on the build that failed, after a fix that coup cannot see, such as one in a library")
	flags.StringVar(&f.script, "script", "", "")
	_ = flags.MarkHidden("script")
	flags.StringVar(&f.knownFile, "known", "", knownUsage)
	return cmd
}

func (f *replayCommand) run(cmd *cobra.Command, args []string) (err error) {
	defer f.Forget()
	if f.attempts.Budget < 0 || f.attempts.Budget > 0 && f.attempts.Once {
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
		return cli.Usagef("--git-bisect: %s has no failure to look for", terminal.RelativePath(f.Dir))
	}
	f.CurrentBuild = true
	err = f.replay(cmd, target)
	if _, decided := errors.AsType[cli.ExitCode](err); err == nil || decided {
		return err
	}
	cli.Warnf("%v", err)
	return cli.ExitCode(replay.GitSkip)
}

// replay replays the run. target is nil if it has no failure.
func (f *replayCommand) replay(cmd *cobra.Command, target *checker.Failure) error {
	if test, err := f.loadTest(cmd.Context(), f.Dir); err != nil {
		return err
	} else if test != nil && f.gitBisect {
		return f.gitBisectTest(cmd, test, *target)
	} else if test != nil {
		return f.replayTest(cmd, test)
	}
	e, notes, err := f.load(cmd)
	if err == nil {
		err = f.checkSearch(e)
	}
	if err != nil {
		return err
	}
	if len(f.Options.Schedule) == 0 && target == nil && f.script == "" {
		return cli.Usagef("%s cannot be replayed: it injected no faults and did not fail. Repeat the command in run.json",
			terminal.RelativePath(f.Dir))
	}
	f.Options.Repeat = fmt.Sprintf("%s --seed %d", f.again(f.Dir, e.Name), f.Options.Seed)
	if f.attempts.Once {
		f.Options.Repeat += " --once"
	}
	if given := os.Getenv(process.RepeatVariable); given != "" {
		f.Options.Repeat = given
	}
	signature := cmp.Or(target, new(checker.Failure)).Signature
	if f.Files, err = f.Recording.Files(f.Options.Results, signature, f.GivenBinary); err != nil {
		return err
	}
	if err := f.enter(cmd.Context(), e); err != nil {
		return err
	}
	t := f.runTerminal()
	if f.script != "" {
		if err := f.LoadScript(cmd.Context(), e, f.script); err != nil {
			return cli.Usage(err)
		}
		return f.play(cmd, e, t)
	}
	printHeader(t, cmd, f.namedOptions(), e.Why)
	t.Wrapf("schedule: %s of %s", format.Of(len(f.Options.Schedule), "fault"), terminal.RelativePath(f.Dir))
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
	if err != nil {
		return err
	}
	t.Conclusion(result.Conclusion, f.Options, stopCtx.Err() != nil)
	t.Wrapf("%s", result)
	err = cli.Finish(result.Report.Verdict, result.Unwritten, f.json, replayResultOf(result))
	switch {
	case !f.gitBisect:
		return err
	case stopCtx.Err() != nil && result.Match != recurrence.Same:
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
func (f *replayCommand) reproduce(stopCtx, killCtx context.Context, e testbed.Environment, t *terminal.Terminal,
	target checker.Failure) (result replay.Result, err error) {
	nodes := "a new cluster"
	if f.Options.Pods != nil {
		nodes = "the same pods"
	} else if f.Options.Endpoints != nil {
		nodes = "the same endpoints"
	}
	f.attempts.Aging = func(s *soak.Soak) {
		t.Wrapf("The failure may need a cluster with %v. Unless it recurs sooner, the replay brings one to that age, "+
			"which takes about %v.", s.Replay.Age, s.Replay.Estimate(s.Window).Round(time.Second))
		watchSoak(t, s)
	}
	return f.Reproduce(stopCtx, killCtx, e, t, target, f.attempts, func(r replay.Result) {
		t.Printf("\n")
		t.Wrapf("%s", r)
		t.Wrapf("That run is in %s. Trying again with %s.", terminal.RelativePath(r.Dir), nodes)
	})
}

// replayResultOf returns the output of --json.
func replayResultOf(r replay.Result) any {
	return struct {
		runResult
		Reproduced bool     `json:"reproduced"`      // the replay has the recorded signature
		Match      string   `json:"match"`           // same, similar, different or none
		Unmet      []string `json:"unmet,omitempty"` // the conditions of the failure that the replay lacked
		Gone       bool     `json:"gone"`            // it recreated those conditions, and passed
		Missed     bool     `json:"missed"`          // it would have passed, but tested the build that failed
		Conclusion string   `json:"conclusion"`      // a sentence for people
	}{resultOf(r.Dir, r.Report), r.Match == recurrence.Same, r.Match.String(), r.Unmet,
		r.Answer() == recurrence.Absent, r.Unchanged, r.String()}
}
