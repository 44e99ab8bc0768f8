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

// bisection is what `coup bisect` is told.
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
		Short: "Find the smallest part of a run's faults that still fails",
		Long: `Run a cluster again and again under parts of the schedule that a failed run recorded, and find the
fewest faults that still make the run fail: the same checker comes to the same verdict. RUN is the folder of a run.
Without it, the latest run is taken.

On real nodes a failure may come in some runs and not in others: a part counts as failing when one of --tries runs
fails. In the end the smallest part is run --tries times, and it is told how many of these fail.

Exit codes: 0 a part was found, or nothing was wrong with the run, 2 the whole schedule did not fail again, 254 wrong usage, 255 a run could not be
done.`,
		Example: `  coup bisect
  coup bisect results/runs/run/20260102T030405Z --env netns --tries 3`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return b.run(cmd, args) },
	}
	b.bind(cmd, "bisect")
	flags := cmd.Flags()
	flags.IntVar(&b.tries, "tries", 0,
		"runs in which a part of the schedule must have failed once (default: 1 in sim, where a run is always the same, else 3)")
	flags.DurationVar(&b.budget, "budget", 30*time.Minute, "how long to look; the run that is under way then is ended")
	flags.StringVarP(&b.output, "output", "o", "", "file to write what was found to")
	return cmd
}

func (b *bisection) run(cmd *cobra.Command, args []string) error {
	if b.tries < 0 || b.budget <= 0 {
		return cli.Usagef("--tries cannot be negative, and --budget must be above 0")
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
		b.app.terminal(os.Stdout).Printf("Nothing was wrong with %s, which is %s: there is nothing to bisect.\n",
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
	// These two judge the history while it is recorded: a run ends when one of them complains, since nothing after it
	// tells more.
	live := []string{checker.NameLinearizability, checker.NameRevisions}
	if slices.Contains(live, target.Checker) {
		search.Beside = live
	}
	t.Printf("%s  seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(b.options.Seed)))
	t.Wrapf("%s of %s, on %s", format.Of(len(search.Schedule), "fault"), terminal.RelativePath(b.dir), e.name)
	t.Wrapf("looked for: %s by %s", target.Verdict, target.Checker)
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
		// These runs stand beside the others of the results folder: nobody asked for them.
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
		why := "more --tries may see it, or it was not the faults"
		if ctx.Err() != nil {
			why = fmt.Sprintf("%v were over. --budget gives it more time", b.budget)
		}
		t.Printf("\nThe whole schedule did not fail again in %s: %s.\n", format.Of(found.Runs, "run"), why)
		return cli.ExitCode(checker.Inconclusive.ExitCode())
	}
	text := b.tell(found, len(search.Schedule), e)
	t.Printf("\n%s", text)
	return b.write(text)
}

func (b *bisection) write(text string) error {
	if b.output == "" {
		return nil
	}
	return os.WriteFile(b.output, []byte(text), 0o644)
}

// enough is how long a run lasts to show a failure again, and to have all of its faults: on real nodes either may come
// later.
func enough(part []nemesis.Planned, shown time.Duration) time.Duration {
	lasts := shown + shown/2
	for _, p := range part {
		lasts = max(lasts, p.HealAt)
	}
	return lasts + 10*time.Second
}

// failure is why a run did not pass: the strongest reason, the first of these.
func failure(dir string, report checker.Report) (checker.Reason, error) {
	if report.Verdict != checker.Violation && report.Verdict != checker.Unavailable {
		return checker.Reason{},
			fmt.Errorf("%s is %s: only a violation or an unavailable cluster has a cause among the faults",
				terminal.RelativePath(dir), report.Verdict)
	}
	for _, r := range report.Reasons {
		if r.Verdict == report.Verdict {
			return r, nil
		}
	}
	return checker.Reason{}, fmt.Errorf("%s gives no reason for its verdict", terminal.RelativePath(dir))
}

// tell says what was found.
func (b *bisection) tell(found bisect.Result, planned int, e environment) string {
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
		text.WriteString("The time was up: there may be a smaller part.\n")
	}
	fmt.Fprintf(&text, "\n  %-7s %s\n", "run", terminal.RelativePath(found.Dir))
	if len(found.Smallest) > 0 {
		fmt.Fprintf(&text, "  %-7s %s\n", "repeat", b.again(found.Dir, e.name))
	}
	return text.String()
}

// inWords is a schedule in one line.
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

// bisecting is the observer of one of many runs: it shows that time goes by.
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
