package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/campaign/search"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/process"
	"coup/internal/run/runner"
)

// knownUsage is the help text of --known.
const knownUsage = "TOML `file` that lists known failures, in addition to any in the system file"

// bindSearch adds the flags that give a run several clusters.
func (f *runFlags) bindSearch(flags *pflag.FlagSet) {
	flags.BoolVar(&f.KeepGoing, "keep-going", false,
		"after a failure, go on with a fresh cluster that avoids its cause; known failures do not fail the run")
	flags.StringVar(&f.knownFile, "known", "", knownUsage)
	flags.IntVar(&f.Workers, "workers", f.Workers, "clusters that run at once under one verdict; each needs about "+
		"one CPU (default: 1, but a default run adds clusters while CPUs are idle)")
	flags.Lookup("workers").DefValue = "0" // hide the default, which the usage text explains
	flags.StringVar(&f.assignment, launch.AssignmentFlag, "", "run the cluster that this directory describes")
	_ = flags.MarkHidden(launch.AssignmentFlag) // cannot fail: the flag exists
}

// checkSearch reads --known, and rejects --keep-going where it is impossible.
func (f *runFlags) checkSearch(e testbed.Environment) (err error) {
	if f.knownFile != "" {
		if f.Known, err = search.ReadKnown(f.knownFile); err != nil {
			return cli.Usagef("--known: %w", err)
		}
	}
	if f.KeepGoing && e.Name == testbed.Simulator {
		return cli.Usagef("--keep-going: a simulated run is one seed: use `coup sweep --keep-going` for many")
	}
	if t := f.System.Traits(); f.KeepGoing && t.Preexisting() && t.Attached.Compose != "" {
		// Users add that key when coup asks for it, which may be long after `coup init --ci` has written this flag.
		f.KeepGoing = false
		f.FlagWarnings = append(f.FlagWarnings, "--keep-going has no effect, because clusters are not fresh if the "+
			"system file sets `shared`. Known failures fail this run.")
	}
	if err := search.Supports(runner.Setup{Options: f.Options, System: f.System}); f.KeepGoing && err != nil {
		return cli.Usagef("--keep-going: %w", err)
	}
	return nil
}

// isDefaultRun reports whether the command is `coup run` with the default faults, on nodes that it creates.
func (f *runFlags) isDefaultRun(e testbed.Environment) bool {
	return f.searches && e.Disposable() && !f.System.Traits().Preexisting() &&
		f.Options.Adaptive && f.chosen.Selection.Adaptive()
}

// mayGrow reports whether the run adds clusters by itself. A run of a sweep does not, because its parent decides how
// busy the machine is. A batch runs one cell at a time.
func (f *runFlags) mayGrow(cmd *cobra.Command, e testbed.Environment) bool {
	alone := os.Getenv(process.ChildVariable) == "" || os.Getenv(runner.BatchResultsVariable) != ""
	return (f.isDefaultRun(e) || f.verifies) && !cmd.Flags().Changed("workers") && alone &&
		f.MayGrow(e) && !f.HasOneClusterAtATime(cmd.Context())
}

// inProcesses reports whether each cluster runs in a process of its own.
func (f *runFlags) inProcesses() bool { return f.Workers > 1 || f.grows }

// playSearch is like play, for a run that may have several clusters.
func (f *runFlags) playSearch(stopCtx, killCtx context.Context, cmd *cobra.Command, e testbed.Environment,
	t *terminal.Terminal) error {
	announce := func(r search.Result, control time.Duration) {
		t.BeforeControl(control, func() { t.Search(r, f.Options, stopCtx.Err() != nil) })
	}
	result, err := f.Search(stopCtx, killCtx, e, search.Search{Grows: f.grows, Room: f.app.room, Announce: announce,
		Smaller: !cmd.Flags().Changed("nodes")}, t)
	if err != nil {
		return err
	}
	t.AfterControlOfSearch(result)
	f.noteFailures(result.Dir, result.Report, stopCtx.Err() != nil)
	return cli.Finish(result.Report.Verdict, result.Unwritten, f.json, resultOfSearch(result))
}

// printWorkers prints how the clusters share the work, and warns if the machine is too small for them.
func (f *runFlags) printWorkers(t *terminal.Terminal) {
	if f.grows && f.dryRun {
		t.Wrapf("more clusters share the faults if CPUs are idle; --workers 1 prevents that")
	}
	if f.Workers < 2 {
		return
	}
	how := "each with its own seed"
	if f.Options.Adaptive {
		how = "which divide the faults among them"
	} else if f.dryRun && len(f.Selected) > 0 {
		how += "; the times below are those of the first"
	}
	t.Wrapf("%d such clusters at once, %s", f.Workers, how)
	for _, warning := range search.ThisMachine().Warnings(f.Workers, f.Options.Nodes) {
		t.Wrapf("%s %s", t.Paint(terminal.Yellow, "warning:"), warning)
	}
}

// runAssignment executes one cluster of a run that has several. That run has done the planning, and prints the results.
func (f *runFlags) runAssignment(cmd *cobra.Command) error {
	a, err := search.ReadAssignment(f.assignment)
	if err != nil {
		return cli.Usagef("--%s: %w", launch.AssignmentFlag, err)
	}
	e, err := f.app.FindEnvironment(a.Options.Environment)
	if err != nil {
		return err
	}
	defer launch.UsePrivateTmp(a, e)()
	if err := enter(e); err != nil { // the programs have been built
		return err
	}
	if err := f.Accept(cmd.Context(), a, e); err != nil {
		return err
	}
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), &terminal.Terminal{Out: io.Discard})
	defer release()
	return f.RunAssignment(stopCtx, killCtx, a, e)
}

// checkClusters checks a run of several clusters again.
func (a *app) checkClusters(parent context.Context, dir string, asJSON bool) error {
	t := a.terminal(cli.HumanOutput(asJSON))
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	result, err := search.Check(stopCtx, dir)
	if err != nil {
		return fmt.Errorf("check %s: %w", terminal.RelativePath(dir), err)
	}
	t.Search(result, runner.Options{Repeat: result.Repeat}, false)
	return cli.Finish(result.Report.Verdict, result.Unwritten, asJSON, resultOfSearch(result))
}
