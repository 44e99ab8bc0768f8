package command

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/command/bench"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/run/runner"
	"coup/systems"
)

// run executes a run and returns the exit code of its verdict. All validation happens before anything is started.
func (f *runFlags) run(cmd *cobra.Command) error {
	if f.assignment != "" {
		return f.runAssignment(cmd)
	}
	environment, err := f.chooseEnvironment(cmd)
	if err != nil {
		return err
	}
	if err := f.fit(cmd, environment); err != nil {
		return err
	}
	f.Options.EarlyFaults = f.isDefaultRun(environment) && !cmd.Flags().Changed("warm-up")
	return f.runIn(cmd, environment)
}

// chooseEnvironment parses the flags, and returns the environment of the run.
func (f *runFlags) chooseEnvironment(cmd *cobra.Command) (e testbed.Environment, err error) {
	if err := f.parse(cmd); err != nil {
		return e, err
	}
	f.NamedBinary = f.Options.Binary
	// Report an unusable binary before probing Docker. A missing binary is reported later, and only if one is needed.
	if cmd.Flags().Changed("binary") && f.environment != testbed.Simulator {
		if f.Options.Binary, err = f.app.PrepareProgram(cmd.Context(), f.System, f.Options.Binary); err != nil {
			return e, cli.Usage(err)
		}
	}
	f.app.Pods.NoTrial = f.dryRun
	if e, err = f.app.ChooseFor(cmd.Context(), f.environment, f.System); err != nil {
		return e, err
	}
	return e, f.CheckWorkers(e.Name)
}

// runIn executes the planned run, or only prints its plan.
func (f *runFlags) runIn(cmd *cobra.Command, environment testbed.Environment) error {
	if f.stopsByDefault(cmd, environment) {
		f.Options.StopAtViolation = true
	}
	if err := f.checkSearch(environment); err != nil {
		return err
	}
	f.Options.Repeat, f.grows = f.repeat(cmd, environment.Name), f.mayGrow(cmd, environment)
	f.useRecord(cmd, environment)
	f.Controlled = f.usesControl(environment)
	if f.dryRun && f.json {
		return cli.Usagef("--json cannot be combined with --dry-run")
	}
	if f.dryRun {
		f.Options.Environment = environment.Name
		t := f.app.terminal(os.Stdout)
		printHeader(t, cmd, f.namedOptions(), environment.Why)
		f.printWorkers(t)
		f.limits(t)
		printPlan(t, f.Options.Spec(f.Selected).Plan(), f.Options, f.Selected)
		return nil
	}
	if err := f.enter(cmd.Context(), environment); err != nil {
		return err
	}
	t := f.runTerminal()
	printHeader(t, cmd, f.namedOptions(), environment.Why)
	f.printWorkers(t)
	if environment.Warn != nil && !f.inProcesses() {
		if err := environment.Warn(f.System); err != nil {
			t.Wrapf("%s", err.Error())
		}
	}
	f.limits(t)
	return f.play(cmd, environment, t)
}

// stopsByDefault reports whether the run ends at its first violation although --stop-at-violation was not given. A
// simulation takes only seconds anyway, and a batch or a sweep decides for its own runs.
func (f *runFlags) stopsByDefault(cmd *cobra.Command, e testbed.Environment) bool {
	changed := cmd.Flags().Changed
	chosen := changed("stop-at-violation") || changed("duration") || f.KeepGoing
	return !chosen && e.Name != testbed.Simulator && !isChild()
}

// usesControl reports whether the run offers known-failure entries, for which it needs a control. A batch or a sweep
// prints none, and nor does a run that stops at a violation. A minimization has its own run without faults.
func (f *runFlags) usesControl(e testbed.Environment) bool {
	offersEntries := f.KeepGoing || !f.Options.StopAtViolation && !f.minimize
	return offersEntries && e.Name != testbed.Simulator && !isChild()
}

// enter prepares the run, and enters the environment.
func (f *runFlags) enter(ctx context.Context, e testbed.Environment) error {
	if err := f.Prepare(ctx, e); err != nil {
		return err
	}
	if f.inProcesses() {
		return nil // each cluster enters it by itself
	}
	return enter(e)
}

// play executes the run, prints the result, and returns the exit code of its verdict.
func (f *runFlags) play(cmd *cobra.Command, e testbed.Environment, t *terminal.Terminal) error {
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	if f.KeepGoing || f.inProcesses() {
		return f.playSearch(stopCtx, killCtx, cmd, e, t)
	}
	// Removing a cluster can take longer than finding its bug. The user's own nodes are restored before the verdict.
	if f.Options.StopAtViolation && e.Disposable() && !f.System.Traits().Preexisting() {
		f.Proven = func(c runner.Conclusion) { t.Proven(c, f.Options, stopCtx.Err() != nil) }
	}
	conclusion, err := f.Conclude(stopCtx, killCtx, e, t)
	if err != nil {
		if _, ok := errors.AsType[*systems.OptionError](err); ok {
			return cli.Usage(err)
		}
		return err
	}
	unwritten := f.Control(stopCtx, killCtx, e, conclusion, func(control time.Duration) {
		t.BeforeControl(control, func() { t.Conclusion(conclusion, f.Options, stopCtx.Err() != nil) })
	})
	t.AfterControl(conclusion)
	f.noteFailures(conclusion.Dir, conclusion.Report, stopCtx.Err() != nil)
	unwritten = errors.Join(conclusion.Unwritten, unwritten)
	if f.write != "" {
		unwritten = errors.Join(unwritten, bench.WriteRecipe(f.write, f.Options, conclusion.Report))
	}
	return cli.Finish(conclusion.Report.Verdict, unwritten, f.json, resultOf(conclusion.Dir, conclusion.Report))
}
