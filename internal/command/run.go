package command

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/present/terminal"
	"coup/internal/present/web"
	"coup/internal/run/runner"
	"coup/internal/testing/bench"
	"coup/internal/version"
	"coup/nemesis"
	"coup/raftlab/sweep"
	"coup/systems"
)

// run executes a run and returns the exit code of its verdict. All validation happens before anything is started.
func (f *runFlags) run(cmd *cobra.Command) error {
	if f.assignment != "" {
		return f.runAssignment(cmd)
	}
	err := f.parse(cmd)
	if err != nil {
		return err
	}
	f.namedBinary = f.options.Binary
	// Report an unusable binary before probing Docker. A missing binary is reported later, and only if one is needed.
	if cmd.Flags().Changed("binary") && f.environment != simulated {
		if f.options.Binary, err = f.app.prepareProgram(cmd.Context(), f.system, f.options.Binary); err != nil {
			return cli.Usage(err)
		}
	}
	f.app.pods.NoTrial = f.dryRun
	environment, err := f.app.chooseFor(cmd.Context(), f.environment, f.system)
	if err != nil {
		return err
	}
	if err := f.checkWorkers(environment.name); err != nil {
		return err
	}
	if err := f.fit(cmd, environment); err != nil {
		return err
	}
	if err := f.checkSearch(environment); err != nil {
		return err
	}
	f.options.Repeat = f.repeat(cmd, environment.name)
	if f.dryRun && f.json {
		return cli.Usagef("--json cannot be combined with --dry-run")
	}
	if f.dryRun {
		f.options.Environment = environment.name
		t := f.app.terminal(os.Stdout)
		printHeader(t, cmd, f.namedOptions(), environment.why)
		f.printWorkers(t)
		f.limits(t)
		printPlan(t, f.options.Spec(f.selected).Plan(), f.options, f.selected)
		return nil
	}
	if err := f.enter(cmd.Context(), environment); err != nil {
		return err
	}
	t := f.runTerminal()
	printHeader(t, cmd, f.namedOptions(), environment.why)
	f.printWorkers(t)
	if environment.warn != nil && f.workers == 1 {
		if err := environment.warn(f.system); err != nil {
			t.Wrapf("%s", err.Error())
		}
	}
	f.limits(t)
	return f.play(cmd, environment, t)
}

// build builds the nodes' program and any release that they will be upgraded to. It must happen before entering the
// environment, which may have no network access.
func (f *runFlags) build(ctx context.Context) (err error) {
	if f.options.Binary, err = f.app.prepareProgram(ctx, f.system, f.options.Binary); err != nil {
		return cli.Usage(err)
	}
	for _, fault := range f.selected {
		if fault.Name != nemesis.RollingUpgrade {
			continue
		}
		if err := f.app.reporting(ctx, func(ctx context.Context) error {
			_, err := systems.Upgrade(ctx, f.system, fault.Value.Now)
			return err
		}); err != nil {
			return cli.Usagef("--upgrade-to: %w", err)
		}
	}
	return nil
}

// enter checks that the results directory is writable, builds the nodes' programs, and enters the environment.
func (f *runFlags) enter(ctx context.Context, e environment) error {
	if err := f.options.Writable(); err != nil {
		return cli.Usage(err)
	}
	if e.name != simulated {
		if err := f.build(ctx); err != nil {
			return err
		}
	}
	if f.options.Environment = e.name; f.workers > 1 {
		return nil // each cluster enters it by itself
	}
	return e.enter()
}

// play executes the run, prints the result, and returns the exit code of its verdict.
func (f *runFlags) play(cmd *cobra.Command, e environment, t *terminal.Terminal) error {
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	if f.keepGoing || f.workers > 1 {
		result, err := f.runSearch(stopCtx, killCtx, e, t)
		if err != nil {
			return err
		}
		f.noteFailures(result.Dir, result.Report, stopCtx.Err() != nil)
		return cli.Finish(result.Report.Verdict, result.Unwritten, f.json, resultOf(result.Dir, result.Report))
	}
	conclusion, err := f.conclude(stopCtx, killCtx, e, t)
	if err != nil {
		if _, ok := errors.AsType[*runner.OptionError](err); ok {
			return cli.Usage(err)
		}
		return err
	}
	t.Conclusion(conclusion, f.options, stopCtx.Err() != nil)
	f.noteFailures(conclusion.Dir, conclusion.Report, stopCtx.Err() != nil)
	unwritten := conclusion.Unwritten
	if f.write != "" {
		unwritten = errors.Join(unwritten, bench.WriteRecipe(f.write, f.options, conclusion.Report))
	}
	return cli.Finish(conclusion.Report.Verdict, unwritten, f.json, resultOf(conclusion.Dir, conclusion.Report))
}

// setup returns the planned run on real nodes.
func (f *runFlags) setup(e environment, observer runner.Observer) runner.Setup {
	setup := runner.Setup{
		Options: f.options, Faults: f.selected, System: f.system, Start: e.start, Observer: observer, Command: os.Args,
		Version: version.Self(), Skipped: f.left, Known: f.known, ReportOnlyFailures: f.onlyFailures, Keep: f.files,
	}
	if f.chosen.File != nil {
		setup.Keep = map[string][]byte{keptFile: f.chosen.File}
	}
	return setup
}

// conclude executes the run and updates the index of the results directory.
func (f *runFlags) conclude(stopCtx, killCtx context.Context, e environment,
	observer runner.Observer) (runner.Conclusion, error) {
	setup := f.setup(e, observer)
	logged := func() error { return nil }
	if e.name == simulated {
		setup.Simulate, logged = sweep.Simulator(f.options)
	}
	conclusion, err := runner.Run(stopCtx, killCtx, setup)
	_ = web.WriteIndex(f.options.Results) // the run's own report already covers write errors
	if kept := logged(); kept != nil {
		conclusion.Unwritten = errors.Join(conclusion.Unwritten, fmt.Errorf("the action log could not be written: %w", kept))
	}
	return conclusion, err
}
