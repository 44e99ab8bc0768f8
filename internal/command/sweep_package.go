package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/exactreplay"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/judge"
)

// testSweepFlags lists the flags that apply to a sweep of a Go test. The test's Plan provides all other settings.
var testSweepFlags = []string{"run", "first", "seeds", "budget", "workers", "keep-going", "results"}

// sweepTest sweeps a test that calls couptest.Simulate, running each seed in its own process.
func (f *sweepFlags) sweepTest(cmd *cobra.Command, name string) (err error) {
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if !slices.Contains(testSweepFlags, flag.Name) {
			err = cli.Usagef("--%s: the test's plan sets this: omit the flag", flag.Name)
		}
	})
	if err == nil && f.test == "" {
		err = cli.Usagef("--run: name the test of %s that calls couptest.Simulate", name)
	}
	if err == nil {
		err = f.ParseCounts()
	}
	if err != nil {
		return err
	}
	results, err := filepath.Abs(f.results)
	if err != nil {
		return err
	}
	dir, err := exactreplay.MkdirTemp("", "coup-tests-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	t, o := f.app.terminal(os.Stdout), f.Options
	ctx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	f.printTitle(t, cmd)
	t.Wrapf("building the tests of %s. %s", name, firstBuildNote)
	begun := time.Now()
	test, err := exactreplay.Build(ctx, "", name, f.test, dir)
	if err != nil {
		return cli.Usage(err)
	}
	t.Wrapf("built in %.1f s", time.Since(begun).Seconds())
	warnInexact(t, test)

	begun = time.Now()
	sweep := exactreplay.Sweep{Test: test, Results: results, Seeds: o.Selection(), KeepGoing: o.KeepGoing}
	total, err := sweep.Run(ctx, func(done exactreplay.Outcome, total exactreplay.Total) {
		if total.Runs == 1 && done.OtherCalls > 0 {
			t.Wrapf("The test calls Simulate %d times, and only the first call is swept, so the sweep cannot pass. "+
				"Give each call its own subtest, and select one with --run.", done.OtherCalls+1)
		}
		if done.Failed() || done.Verdict == record.Inconclusive && total.Verdicts[done.Verdict] == 1 {
			t.Printf("%s", seedSummary(t, done))
		}
		t.Status(time.Since(begun), total.Verdicts.String())
	})
	if err != nil {
		return err
	}
	t.Printf("\n%s in %.0f s: %s; %s; trace %016x\n", t.Paint(terminal.Bold, string(total.Verdict)),
		time.Since(begun).Seconds(), total.Verdicts, exactreplay.Speed(total.Runs, total.CPUTime), total.Trace)
	return cli.Finish(total.Verdict, nil, false, nil)
}

const firstBuildNote = "The first build with each Go version recompiles all packages and takes minutes."

// warnInexact prints a warning if a test was built without the patched runtime.
func warnInexact(t *terminal.Terminal, test exactreplay.Test) {
	if test.Inexact != "" {
		t.Wrapf("warning: %s. Runs behave as under go test, so a seed that fails may pass when you replay it.", test.Inexact)
	}
}

// maxCrashLines is how much of the output of a crashed node a sweep prints.
const maxCrashLines = 20

// seedSummary describes a run that did not pass.
func seedSummary(t *terminal.Terminal, done exactreplay.Outcome) string {
	text := fmt.Sprintf("\nseed %d  %s\n", done.Seed, t.Paint(terminal.Bold, string(done.Verdict)))
	for _, r := range done.Reasons[:min(3, len(done.Reasons))] {
		text += fmt.Sprintf("  %s: %s\n", r.Checker, r.Text)
		if r.Checker == checker.NameProcesses { // the details are the node's output, such as a stack trace
			for _, line := range r.Details[:min(maxCrashLines, len(r.Details))] {
				text += "    " + line + "\n"
			}
		}
	}
	for _, waiver := range judge.Waivers(done.Reasons) {
		text += "  To waive it, " + waiver + ".\n"
	}
	if done.Hint != "" {
		text += "  " + done.Hint + "\n"
	}
	if done.Report != "" {
		dir := format.Quote(terminal.RelativePath(filepath.Dir(done.Report)))
		text += fmt.Sprintf("  report  %s\n  repeat  %s replay %s\n", terminal.RelativePath(done.Report), t.Program, dir)
		if done.Verdict != record.Inconclusive {
			text += fmt.Sprintf("  reduce  %s bisect %s\n", t.Program, dir)
		}
	}
	return text
}
