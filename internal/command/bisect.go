package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/cluster/memory"
	"coup/internal/bisect"
	"coup/internal/cli"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/nemesis"
)

// bisection holds the flags of `coup bisect`.
type bisection struct {
	replayFlags
	tries  int
	budget time.Duration
	output string
}

func (a *app) newBisect() *cobra.Command {
	b := bisection{replayFlags: replayFlags{runFlags: *a.newRunFlags()}}
	cmd := &cobra.Command{
		Use:   "bisect [RUN]",
		Short: "Minimize the faults of a failed run",
		Long: `Find the smallest subset of a failed run's faults that still reproduces the failure, meaning that
the same checker returns the same verdict. coup reruns the cluster with parts of the recorded
schedule. RUN is a run directory, and defaults to the latest run.

On real nodes a failure may not occur every time, so a subset counts as failing if any of --tries
runs fails. Finally, coup runs the smallest subset --tries times and reports how often it failed.

Exit codes: 0 a subset was found or the run had not failed, 2 the full schedule did not reproduce
the failure, 254 usage error, 255 a run could not be completed.`,
		Example: `  coup bisect
  coup bisect results/runs/run/20260102T030405Z --env netns --tries 3`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return b.run(cmd, args) },
	}
	b.bind(cmd, "bisect")
	flags := cmd.Flags()
	flags.IntVar(&b.tries, "tries", 0,
		"maximum runs for each subset (default: 1 where runs are deterministic, otherwise 3)")
	flags.DurationVar(&b.budget, "budget", 30*time.Minute, "time limit for the search; the run in progress is then stopped")
	flags.StringVarP(&b.output, "output", "o", "", "also write the result to this file")
	return cmd
}

func (b *bisection) run(cmd *cobra.Command, args []string) error {
	if b.tries < 0 || b.budget <= 0 {
		return cli.Usagef("--tries must not be negative, and --budget must be positive")
	}
	dir, err := cli.FindSingleRun(b.options.Results, cli.RunArgument(args))
	if err != nil {
		return cli.Usage(err)
	}
	report, err := report.LoadVerdict(dir)
	if err != nil {
		return cli.Usage(err)
	}
	if report.Verdict == checker.Pass || report.Verdict == checker.Inconclusive {
		b.app.terminal(os.Stdout).Printf("The verdict of %s is %s, so there is no failure to minimize.\n",
			terminal.RelativePath(dir), report.Verdict)
		return nil
	}
	target, err := failure(dir, report)
	if err != nil {
		return cli.Usage(err)
	}
	defer b.forget()
	recording, err := b.loadTest(cmd.Context(), dir)
	if err == nil {
		recording, err = b.exactly(cmd.Context(), recording)
	}
	if err != nil {
		return err
	}
	e, notes := environment{name: memory.Name}, []string(nil)
	if recording == nil {
		e, notes, err = b.load(cmd, args)
		if errors.Is(err, errNoFault) {
			const text = "It fails without any fault, in 1 of 1 run.\n"
			b.app.terminal(os.Stdout).Printf("\n%s", text)
			return b.write(text)
		}
		if err != nil {
			return err
		}
		if err := b.enter(cmd.Context(), e); err != nil {
			return err
		}
	} else {
		b.dir, b.options.Seed, b.options.Schedule = dir, recording.Order.Seed, recording.Faults
	}
	if b.tries == 0 {
		if b.tries = 3; e.name == simulated || recording != nil && recording.Exact {
			b.tries = 1
		}
	}
	t, search := b.app.terminal(os.Stdout), &bisect.Search{Schedule: b.options.Schedule, Target: target, Tries: b.tries}
	// These two checkers run while the history is recorded. A run can stop at their first violation, since the rest
	// would add nothing.
	live := []string{checker.NameLinearizability, checker.NameRevisions}
	if slices.Contains(live, target.Checker) {
		search.Beside = live
	}
	t.Printf("%s  seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(b.options.Seed)))
	t.Wrapf("%s of %s, on %s", format.Of(len(search.Schedule), "fault"), terminal.RelativePath(b.dir), e.name)
	t.Wrapf("looking for: %s from the checker %s", target.Verdict, target.Checker)
	for _, note := range notes {
		t.Wrapf("%s", note)
	}
	interrupted, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	ctx, cancel := context.WithTimeout(interrupted, b.budget)
	defer cancel()
	begun := time.Now()
	search.Run = func(part []nemesis.Planned) (checker.Report, string, error) {
		if recording != nil {
			return partly(ctx, recording.Order, part)
		}
		if err := b.choose(part); err != nil {
			return checker.Report{}, "", err
		}
		// Keep these intermediate runs apart from the user's own runs.
		f := b.runFlags
		f.options.Results = filepath.Join(b.options.Results, "bisect")
		f.options.Repeat = b.options.Repeat
		f.options.StopAtViolation = search.Beside != nil
		if shown := search.Shown(); shown > 0 {
			f.options.Duration = min(f.options.Duration, enough(part, shown)+f.options.WarmUp)
		}
		watched := bisecting{begun: begun, t: t, run: fmt.Sprintf("run %d, with %s", search.Runs()+1,
			format.Of(len(part), "fault"))}
		t.Status(time.Since(begun), watched.run)
		conclusion, err := f.conclude(ctx, killCtx, e, watched)
		return conclusion.Report, conclusion.Dir, err
	}
	search.Tested = func(part []nemesis.Planned, failed bool, runs int) {
		if failed {
			t.Printf("  fails   %s\n", inWords(part))
		} else {
			t.Printf("  passes  %s  in %s\n", inWords(part), format.Of(runs, "run"))
		}
	}
	found, err := search.Find(ctx)
	switch {
	case err != nil:
		return err
	case interrupted.Err() != nil:
		return errors.New("interrupted")
	case !found.Again:
		why := "raise --tries; or the failure may not depend on the faults"
		if ctx.Err() != nil {
			why = fmt.Sprintf("the budget of %v ran out; raise --budget", b.budget)
		}
		t.Printf("\nThe full schedule did not reproduce the failure in %s: %s.\n", format.Of(found.Runs, "run"), why)
		return cli.ExitCode(checker.Inconclusive.ExitCode())
	}
	text := b.formatResult(found, len(search.Schedule), e)
	t.Printf("\n%s", text)
	return b.write(text)
}

func (b *bisection) write(text string) error {
	if b.output == "" {
		return nil
	}
	return os.WriteFile(b.output, []byte(text), 0o644)
}

// enough returns how long a run must last to include all faults of part and to reproduce a failure first seen at shown.
// It adds a margin, because either may happen later on real nodes.
func enough(part []nemesis.Planned, shown time.Duration) time.Duration {
	lasts := shown + shown/2
	for _, p := range part {
		lasts = max(lasts, p.HealAt)
	}
	return lasts + 10*time.Second
}

// failure returns the first reason that has the run's verdict, or an error if that verdict cannot be minimized.
func failure(dir string, report checker.Report) (checker.Reason, error) {
	if report.Verdict != checker.Violation && report.Verdict != checker.Unavailable {
		return checker.Reason{},
			fmt.Errorf("the verdict of %s is %s: only violation and unavailable can be minimized",
				terminal.RelativePath(dir), report.Verdict)
	}
	for _, r := range report.Reasons {
		if r.Verdict == report.Verdict {
			return r, nil
		}
	}
	return checker.Reason{}, fmt.Errorf("%s gives no reason for its verdict", terminal.RelativePath(dir))
}

// formatResult formats the result of the search. planned is the number of faults in the original schedule.
func (b *bisection) formatResult(found bisect.Result, planned int, e environment) string {
	var text strings.Builder
	if len(found.Smallest) == 0 {
		fmt.Fprintf(&text, "It fails without any fault, in %d of %s.\n", found.Failed, format.Of(found.Of, "run"))
	} else {
		fmt.Fprintf(&text, "%s of %d, which failed in %d of %s:\n", format.Of(len(found.Smallest), "fault"), planned,
			found.Failed, format.Of(found.Of, "run"))
	}
	for _, p := range found.Smallest {
		fmt.Fprintf(&text, "  %6.1fs to %.1fs  %s\n", p.At.Seconds(), p.HealAt.Seconds(), p.Fault)
	}
	if !found.Least {
		text.WriteString("The budget ran out, so a smaller subset may exist.\n")
	}
	fmt.Fprintf(&text, "\n  %-7s %s\n", "run", terminal.RelativePath(found.Dir))
	if len(found.Smallest) > 0 {
		fmt.Fprintf(&text, "  %-7s %s\n", "repeat", b.again(found.Dir, e.name))
	}
	return text.String()
}

// inWords formats a schedule as one line.
func inWords(plan []nemesis.Planned) string {
	if len(plan) == 0 {
		return "no fault"
	}
	var names []string
	for _, p := range plan {
		names = append(names, fmt.Sprintf("%s at %.1fs", p.Fault, p.At.Seconds()))
	}
	return strings.Join(names, ", ")
}

// bisecting is the observer of one run of a bisection. It only updates the status line.
type bisecting struct {
	terminal.Silent
	begun time.Time
	t     *terminal.Terminal
	run   string
}

// Progress implements runner.Observer.
func (b bisecting) Progress(p runner.Progress) {
	b.t.Status(time.Since(b.begun), b.run+": "+terminal.ProgressLine(p))
}
