package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/memory"
	"coup/internal/campaign/bisect"
	"coup/internal/campaign/exactreplay"
	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/results/answers"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// bisection holds the flags of `coup bisect`.
type bisection struct {
	replayFlags
	tries, workers int
	budget         time.Duration
	output         string
	toStderr       bool // standard output already has the JSON of a run

	own         []nemesis.Fault // the system's custom faults
	interrupted bool
}

func (a *app) newBisect() *cobra.Command { return a.newBisection().command() }

func (a *app) newBisection() *bisection {
	return &bisection{replayFlags: a.newReplayFlags()}
}

func (b *bisection) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bisect [RUN]",
		Short: "Minimize the faults of a failed run",
		Long: `Find the fewest and simplest faults that still cause a run's failure. coup starts from the suspects,
and tries several clusters at once. It prints the steps that remain, how often they failed, and a
command that repeats them. If a script can express them, it writes that as a regression test. If you
interrupt it, it prints the best result so far. RUN is a run directory, and defaults to the latest run.

Exit codes: 0 steps were found or the run had not failed, 2 the failure could not be reproduced,
254 usage error, 255 the runs could not be completed.`,
		Example: `  coup bisect
  coup bisect results/runs/run/20260102T030405Z --env netns --tries 10`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return b.run(cmd, args) },
	}
	b.bind(cmd, replay.MinimizedName)
	flags := cmd.Flags()
	flags.IntVar(&b.tries, "tries", 0,
		"maximum runs for each set of faults (default: 1 where runs are deterministic, otherwise up to 3)")
	flags.IntVar(&b.workers, "workers", 0,
		fmt.Sprintf("clusters that run at once, at most %d (default: one more than there are CPUs)", bisect.MaxJobs))
	flags.DurationVar(&b.budget, "budget", 30*time.Minute, "time limit for the search; runs in progress are then stopped")
	flags.StringVarP(&b.output, "output", "o", "", "also write the result to this file")
	return cmd
}

func (b *bisection) run(cmd *cobra.Command, args []string) (err error) {
	defer b.Forget()
	if b.tries < 0 || b.workers < 0 || b.budget <= 0 {
		return cli.Usagef("--tries and --workers must not be negative, and --budget must be positive")
	}
	if b.workers > bisect.MaxJobs {
		return cli.Usagef("--workers: %d: at most %d clusters can run at once", b.workers, bisect.MaxJobs)
	}
	if err := b.find(cmd, args); err != nil {
		return err
	}
	t := b.app.terminal(cli.HumanOutput(b.json || b.toStderr))
	target, err := b.target(cmd)
	if err != nil {
		return err
	}
	if target == nil {
		return b.nothingToMinimize(t)
	}
	search, recorded, err := b.prepare(cmd, t, *target)
	if err != nil {
		return err
	}
	summarize := func(r bisect.Result) bisect.Summary {
		s := bisect.Summarize(*target, recorded, r, b.own)
		if r.Reproduced {
			s.Run, s.Repeat = terminal.RelativePath(r.Dir), b.again(r.Dir, b.Options.Environment)
			s.AddScript(r, b.systemName())
			_ = s.Save(b.Dir) // the recorded run may be read-only, and the result is printed in any case
		}
		return s
	}
	search.Tested = func(c bisect.Candidate, o bisect.Outcome, best bisect.Result) {
		t.Printf("  %s\n", format.Readable(describeTrial(c, o, recorded.PowerLoss)))
		summarize(best)
	}
	interrupted, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	ctx, cancel := context.WithTimeout(interrupted, b.budget)
	defer cancel()
	progress, stop := repeatProgress(t.Status)
	progress("minimizing, with up to " + format.Of(search.Jobs, "cluster") + " at once")
	found, failed := search.Find(ctx)
	stop()
	t.Erase()
	b.interrupted = interrupted.Err() != nil
	if failed != nil && !found.Reproduced {
		return failed
	}
	return errors.Join(failed, b.finish(t, summarize(found), ctx.Err()))
}

// nothingToMinimize reports a run without a failure.
func (b *bisection) nothingToMinimize(t *terminal.Terminal) error {
	verdict, err := rundir.LoadVerdict(b.Dir)
	if err != nil {
		return cli.Usage(err)
	}
	if verdict.Verdict == record.Harness {
		return cli.Usagef("the verdict of %s is %s: only violation and unavailable can be minimized",
			terminal.RelativePath(b.Dir), verdict.Verdict)
	}
	t.Printf("The verdict of %s is %s, so there is no failure to minimize.\n",
		terminal.RelativePath(b.Dir), verdict.Verdict)
	if b.json {
		return cli.PrintJSON(bisect.Summarize(checker.Failure{}, bisect.Candidate{}, bisect.Result{Finished: true}, nil))
	}
	return nil
}

// prepare returns the search for a failure, and all faults of the recorded run. It prints what the search will do.
func (b *bisection) prepare(cmd *cobra.Command, t *terminal.Terminal,
	target checker.Failure) (search *bisect.Search, recorded bisect.Candidate, err error) {
	// A cluster mostly waits for timeouts, so one more than there are CPUs still gets its share.
	search = &bisect.Search{Suspects: replay.SuspectIDs(target), Tries: cmp.Or(b.tries, 3), Quick: b.tries == 0,
		Jobs: cmp.Or(b.workers, min(runtime.GOMAXPROCS(0)+1, bisect.MaxJobs))}
	if len(target.Suspects) > 0 {
		search.First = target.Suspects[0]
	}
	test, err := b.loadTest(cmd.Context(), b.Dir)
	if err == nil {
		test, err = b.exactly(cmd.Context(), test)
	}
	var notes []string
	if err == nil && test != nil {
		b.prepareTest(search, test, target)
	} else if err == nil {
		notes, err = b.prepareRun(cmd, search, target)
	}
	if err != nil {
		return nil, recorded, err
	}
	recorded = bisect.Candidate{Faults: b.Options.Schedule, PowerLoss: search.Recorded.PowerLoss}
	t.Printf("%s  seed %s\n", t.Paint(terminal.Bold, string(b.app.program)+" bisect"),
		t.Paint(terminal.Bold, fmt.Sprint(b.Options.Seed)))
	t.Wrapf("%s of %s, on %s", format.Of(recorded.Size(), "fault"), terminal.RelativePath(b.Dir), b.Options.Environment)
	t.Wrapf("looking for: %s", format.Readable(target.Title))
	for _, note := range notes {
		t.Wrapf("%s", note)
	}
	return search, recorded, nil
}

// prepareTest sets up the search for a run that couptest.Simulate wrote.
func (b *bisection) prepareTest(search *bisect.Search, test *exactreplay.Recording, target checker.Failure) {
	b.Options.Environment, b.Options.Seed, b.Options.Schedule = memory.Name, test.Order.Seed, test.Faults
	if search.UseTest(test, target); test.Exact {
		search.Tries = cmp.Or(b.tries, 1)
	}
}

// prepareRun sets up the search for a run of the command line.
func (b *bisection) prepareRun(cmd *cobra.Command, search *bisect.Search, target checker.Failure) ([]string, error) {
	e, notes, err := b.load(cmd)
	if err != nil {
		return nil, err
	}
	if b.own = systems.Faults(b.System); e.Name == testbed.Simulator {
		search.Tries = cmp.Or(b.tries, 1)
	}
	if workload.TraitsOf(b.Options.Workload).SQL {
		search.Statements = runner.Setup{System: b.System, Options: b.Options}.Optional()
	}
	return notes, b.PrepareBisect(cmd.Context(), e, search, target)
}

// finish prints the result. cutShort is the reason why the search did not finish, if there is one.
func (b *bisection) finish(t *terminal.Terminal, s bisect.Summary, cutShort error) (err error) {
	if b.json {
		err = cli.PrintJSON(s)
	}
	for _, d := range s.Deviations {
		t.Printf("\n%s ended differently, which may be another bug: %s\n", format.Of(d.Runs, "run"),
			format.Readable(d.Title))
		if d.Run != "" {
			t.Printf("  %-7s %s\n", "run", terminal.RelativePath(d.Run))
		}
	}
	if !s.Reproduced {
		why := "raise --tries"
		if errors.Is(cutShort, context.DeadlineExceeded) {
			why = fmt.Sprintf("the budget of %v ran out; raise --budget", b.budget)
		} else if cutShort != nil {
			why = "the search was interrupted"
		}
		t.Printf("\nThe failure was not reproduced in %s: %s.\n", format.Of(s.Runs, "run"), why)
		return cmp.Or(err, error(cli.ExitCode(record.Inconclusive.ExitCode())))
	}
	t.Printf("\n%s", s.Text())
	t.Printf("  %-7s %s report %s --bug-report DIRECTORY\n", "share", b.app.program,
		format.Quote(terminal.RelativePath(b.Dir)))
	if s.Script != "" {
		b.printKeep(t, s)
	}
	if b.output != "" {
		err = errors.Join(err, os.WriteFile(b.output, []byte(s.Text()), 0o644))
	}
	return err
}

// systemName returns the name of the system under test, or "" for a Go test.
func (b *bisection) systemName() string {
	if b.System == nil {
		return ""
	}
	return b.System.Name()
}

// printKeep says how to make the script a regression test, and adds it to the reports of the recorded run.
func (b *bisection) printKeep(t *terminal.Terminal, s bisect.Summary) {
	saved := answers.MinimizedOf(b.Dir, checker.Failure{Signature: s.Signature})
	if saved.Script == "" { // the recorded run is read-only
		t.Printf("\nTo keep the script as a regression test, save it in your project as %s.\n", s.KeepAs)
		return
	}
	t.Printf("\nTo keep the script as a regression test, run this in your project, and commit the file:\n  %s\n",
		saved.KeepCommand())
	if err := report.Refresh(b.Dir); err != nil {
		cli.Warnf("warning: the run's report does not show the script: %v", err)
	}
}

// describeTrial formats the result of one run as a line. powerLoss is the setting of the recorded run.
func describeTrial(c bisect.Candidate, o bisect.Outcome, powerLoss bool) string {
	var names []string
	for _, p := range c.Faults {
		name := fmt.Sprintf("%s at %.1fs", p.Fault, p.At.Seconds())
		if hits := len(replay.Hits(p)); hits > 1 {
			name += fmt.Sprintf(" (%d hits)", hits)
		} else if p.Script != "" {
			name += " (" + format.Of(p.Steps().Size(), "step") + ")"
		}
		names = append(names, name)
	}
	const maxNames = 6
	if len(names) > maxNames {
		names = append([]string{format.Of(len(names)-maxNames+1, "earlier fault")}, names[len(names)-maxNames+1:]...)
	}
	faults := cmp.Or(strings.Join(names, ", "), "no fault")
	if powerLoss && !c.PowerLoss {
		faults += ", with plain kills"
	}
	if len(c.Omit) > 0 {
		faults += ", without " + format.Of(len(c.Omit), "kind") + " of statements"
	}
	switch {
	case o.Failed:
		return "fails   " + faults
	case o.Problem != "":
		return "error   " + faults + ": " + o.Problem
	case o.Other != "":
		return "differs " + faults + ": " + o.Other
	}
	return "passes  " + faults
}
