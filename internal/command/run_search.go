package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/campaign/search"
	"coup/internal/command/cli"
	"coup/internal/present/terminal"
	"coup/internal/present/web"
	"coup/internal/run/runner"
	"coup/systems"
)

// assignmentFlag makes `coup run` execute one cluster for a run with --workers.
const assignmentFlag = "assignment"

// bindSearch adds the flags that give a run several clusters.
func (f *runFlags) bindSearch(flags *pflag.FlagSet) {
	flags.BoolVar(&f.keepGoing, "keep-going", false,
		"after a failure, go on with a fresh cluster that avoids its cause; known failures do not fail the run")
	flags.StringVar(&f.knownFile, "known", "", "TOML `file` that lists known failures, besides those of the system file")
	flags.IntVar(&f.workers, "workers", f.workers, "clusters that run at once under one verdict; each needs about one CPU")
	flags.StringVar(&f.assignment, assignmentFlag, "", "run the cluster that this directory describes")
	_ = flags.MarkHidden(assignmentFlag) // cannot fail: the flag exists
}

// checkSearch reads --known, and rejects --keep-going where it is impossible.
func (f *runFlags) checkSearch(e environment) (err error) {
	if f.knownFile != "" {
		if f.known, err = search.ReadKnown(f.knownFile); err != nil {
			return cli.Usagef("--known: %w", err)
		}
	}
	if f.keepGoing && e.name == simulated {
		return cli.Usagef("--keep-going: a simulated run is one seed: use `coup sweep --keep-going` for many")
	}
	if err := search.Supports(runner.Setup{Options: f.options, System: f.system}); f.keepGoing && err != nil {
		return cli.Usagef("--keep-going: %w", err)
	}
	return nil
}

// checkWorkers rejects --workers where a cluster cannot be duplicated. The environment may still be auto.
func (f *runFlags) checkWorkers(environment string) error {
	if environment == "auto" && len(f.app.machines.Names) > 0 {
		environment = hostsName
	}
	unsupported := search.Supports(runner.Setup{Options: f.options, System: f.system})
	switch {
	case f.workers < 1 || f.workers > search.MaxWorkers:
		return cli.Usagef("--workers: %d: it must be from 1 to %d", f.workers, search.MaxWorkers)
	case f.workers == 1:
		return nil
	case environment == simulated:
		return cli.Usagef("--workers: a simulated run is one seed: use `coup sweep --workers` for many")
	case unsupported != nil:
		return cli.Usagef("--workers: %w", unsupported)
	case environment != "auto" && environment != inNamespaces.name && environment != dockerName:
		return cli.Usagef("--workers: --env %s has only one set of nodes: omit --workers, or use --env %s or %s",
			environment, inNamespaces.name, dockerName)
	}
	return nil
}

// printWorkers prints how the clusters share the work, and warns if the machine is too small for them.
func (f *runFlags) printWorkers(t *terminal.Terminal) {
	if f.workers < 2 {
		return
	}
	how := "each with its own seed"
	if f.options.Adaptive {
		how = "which divide the strategies and the required faults"
	} else if f.dryRun && len(f.selected) > 0 {
		how += "; the times below are those of the first"
	}
	t.Wrapf("%d such clusters at once, %s", f.workers, how)
	for _, warning := range search.ThisMachine().Warnings(f.workers, f.options.Nodes) {
		t.Wrapf("%s %s", t.Paint(terminal.Yellow, "warning:"), warning)
	}
}

// runSearch executes a run with --keep-going or --workers, and prints its result.
func (f *runFlags) runSearch(stopCtx, killCtx context.Context, e environment,
	t *terminal.Terminal) (search.Result, error) {
	s := search.Search{Setup: f.setup(e, t), KeepGoing: f.keepGoing, Workers: f.workers, Run: runner.Run,
		Starting: t.NextCluster}
	if f.workers > 1 {
		watch := search.WatchMachine()
		defer watch.Close()
		s.Observe, s.Overload = t.Workers(f.workers), watch.Overload
		s.Run = search.Processes{Binary: f.namedBinary, Stderr: os.Stderr,
			CPUs:      search.ThisMachine().CPUsOfWorker(f.workers),
			Arguments: []string{"run", fmt.Sprint("--disk-helper=", f.app.containers.DiskHelper), "--" + assignmentFlag}}.Run
	}
	result, err := s.Do(stopCtx, killCtx)
	_ = web.WriteIndex(f.options.Results) // the run's own report already covers write errors
	if _, ok := errors.AsType[*runner.OptionError](err); ok {
		return result, cli.Usage(err)
	}
	if err == nil {
		t.Search(result, stopCtx.Err() != nil)
	}
	return result, err
}

// runAssignment executes one cluster of a run with --workers. That run has done the planning, and prints the results.
func (f *runFlags) runAssignment(cmd *cobra.Command) error {
	a, err := search.ReadAssignment(f.assignment)
	if err != nil {
		return cli.Usagef("--%s: %w", assignmentFlag, err)
	}
	f.options = a.Options
	e, err := f.app.findEnvironment(f.options.Environment)
	if err != nil {
		return err
	}
	if err := e.enter(); err != nil { // the programs have been built
		return err
	}
	if f.system, err = f.app.findSystem(f.options.System); err != nil {
		return err
	}
	// The environment is not probed again, which takes seconds in Docker.
	if u, can := f.system.(systems.Unpackable); can && e.name != dockerName && f.system.Traits().Containers {
		if err := u.Unpack(); err != nil {
			return err
		}
	}
	if f.selected, err = a.Faults(f.system); err != nil {
		return err
	}
	if err := f.checkRealNodes(e.name); err != nil {
		return err
	}
	if err := f.build(cmd.Context()); err != nil {
		return err
	}
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), &terminal.Terminal{Out: io.Discard})
	defer release()
	return a.Run(stopCtx, killCtx, f.setup(e, nil), os.Stdout,
		func(stopCtx, killCtx context.Context, s runner.Setup) (runner.Conclusion, error) {
			if e.warn != nil {
				if err := e.warn(f.system); err != nil {
					s.Observer.Note(0, err.Error())
				}
			}
			return runner.Run(stopCtx, killCtx, s)
		})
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
	t.Search(result, false)
	return cli.Finish(result.Report.Verdict, result.Unwritten, asJSON, resultOf(dir, result.Report))
}
