package command

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/campaign/series"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis/catalogue"
	"coup/systems/raftnode"
)

// realOps is the default number of operations per run on real nodes. Such a run lasts one or two minutes.
const realOps = 9000

// realNodes is the default range of cluster sizes for raftnode on real nodes.
const realNodes = "3-5"

// systemSeeds is the default number of seeds for a system other than raftnode.
const systemSeeds = 10

// passedToRuns has the roles of the settings that a sweep of a system passes on to each run.
const passedToRuns = spec.Program | spec.Configuration | spec.Conditions | spec.Access | spec.Schedule

// A sweepPlan says which run each seed of a sweep on real nodes stands for.
type sweepPlan struct {
	series.Series
	name        string // of the system
	printLimits func(*terminal.Terminal)
}

// planRaftnode parses the flags of a sweep of raftnode, whose seeds also choose the settings of the nodes.
func (f *sweepFlags) planRaftnode(cmd *cobra.Command) (p sweepPlan, err error) {
	if err := f.app.validate(f.environment); err != nil {
		return p, err
	}
	e, err := f.app.ChooseEnvironment(cmd.Context(), f.environment)
	if err != nil {
		return p, err
	}
	if err := e.RequireRealNodes("a sweep with --env " + f.environment); err != nil {
		return p, err
	}
	if !cmd.Flags().Changed("ops") {
		f.Options.Ops = realOps
	}
	if !cmd.Flags().Changed("nodes") {
		f.Nodes = realNodes
	}
	o := &f.Options
	if err := f.ParseCounts(); err != nil {
		return p, err
	}
	chosen, err := f.Faults.Choose()
	if err != nil {
		return p, err
	}
	var left []catalogue.LeftOut
	p.Series, left, err = launch.RaftnodeSeries(cmd.Context(), e, *o, chosen.Selection, f.app.raftnodeSuffix())
	p.name, f.FaultList = raftnode.Name, chosen.List
	p.printLimits = func(t *terminal.Terminal) { printSkipped(t, left) }
	return p, err
}

// planSystem parses the flags of a sweep of any other system. Each seed is a `coup run`, so that command validates
// them.
func (f *sweepFlags) planSystem(cmd *cobra.Command) (p sweepPlan, err error) {
	o, flags := &f.Options, cmd.Flags()
	if !flags.Changed("seeds") && o.Budget == 0 {
		o.Seeds = systemSeeds
	}
	if err := f.ParseCountsFor(1); err != nil {
		return p, err
	}
	common := specOf(cmd).For("run").Only(passedToRuns).Unset("ops").With("system", f.system)
	if flags.Changed("ops") && (common.Has("duration") || common.Has("rate")) {
		return p, cli.Usagef("--ops cannot be combined with --duration or --rate, which also set the number of operations")
	}
	if d := runner.Defaults(); flags.Changed("ops") {
		duration := max(d.WarmUp+2*d.Interval, time.Duration(float64(o.Ops)/d.Rate)*time.Second)
		common = common.With("duration", duration)
	}
	lines := []spec.Spec{common}
	if flags.Changed("nodes") {
		lines = nil
		for nodes := o.MinNodes; nodes <= o.MaxNodes; nodes++ {
			lines = append(lines, common.With("nodes", nodes))
		}
	}
	var runs []series.Choice
	var run *runFlags
	for _, line := range lines {
		if run, err = f.planRun(cmd.Context(), line.Flags()); err != nil {
			return p, err
		}
		runs = append(runs, series.Choice{Options: run.Options, Command: line.With("env", f.environment)})
	}
	if !flags.Changed("nodes") {
		f.Nodes, o.MaxNodes = fmt.Sprint(run.Options.Nodes), run.Options.Nodes
	}
	f.FaultList, o.Ops = run.chosen.List, int(run.Options.Rate*run.Options.Duration.Seconds())
	p.System, p.Environment, p.Choose = f.system, f.environment, series.OfSystem(runs)
	p.name, p.printLimits = run.System.Name(), run.limits
	return p, run.Build(cmd.Context()) // before several processes try to
}

// planRun plans `coup run` with the given flags, and resolves the sweep's environment.
func (f *sweepFlags) planRun(ctx context.Context, flags []string) (*runFlags, error) {
	run := f.app.fresh().newRunFlags()
	run.app.OnlyValidate, run.app.warnings = f.app.OnlyValidate, f.app.warnings
	defer func() { f.app.warnings = run.app.warnings }()
	cmd := run.command()
	cmd.SetContext(ctx)
	if err := cmd.ParseFlags(flags); err != nil {
		return nil, cli.Usage(err)
	}
	run.environment, run.seed, run.Workers = f.environment, fmt.Sprint(f.Options.First), max(1, f.Options.Workers)
	if err := run.parse(cmd); err != nil {
		return nil, err
	}
	e, err := run.app.ChooseFor(ctx, f.environment, run.System)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(e.RequireRealNodes("a sweep of "+run.System.Name()), run.CheckWorkers(e.Name)); err != nil {
		return nil, err
	}
	f.environment, run.Options.Environment = e.Name, e.Name
	return run, run.fit(cmd, e)
}
