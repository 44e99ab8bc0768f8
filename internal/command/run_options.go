package command

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/raftlab/commands"
	"coup/systems"
	"coup/systems/raftnode"
)

// parse turns the flags into options, and does the validation that does not depend on the environment.
func (f *runFlags) parse(cmd *cobra.Command) (err error) {
	o := &f.options
	if err := f.app.checkPodFlags(f.environment); err != nil {
		return err
	}
	if f.system, err = f.app.findSystem(o.System, o.Containers...); err != nil {
		return cli.Usagef("--system: %w", err)
	}
	o.Workload = systems.WorkloadOf(f.system, o.Workload)
	if err := f.app.checkOwnWorkload(*o); err != nil {
		return cli.Usage(err)
	}
	if err := f.checkWorkers(f.environment); err != nil { // before any machine is contacted
		return err
	}
	if err := f.app.countNodes(cmd.Context(), o, f.system, cmd.Flags().Changed("nodes")); err != nil {
		return cli.Usage(err)
	}
	if f.faults.List == nemesis.Default && !cmd.Flags().Changed("faults") &&
		(fixedScheduleFlag(cmd) != "" || f.faults.UpgradeTo != "") {
		f.faults.List = cli.AllFaults
		if f.faults.UpgradeTo != "" && f.faults.File == "" {
			f.faults.List += "," + nemesis.RollingUpgrade
		}
	}
	if err := f.readFaults(cmd); err != nil {
		return cli.Usage(err)
	}
	if o.Seed, err = cli.ParseSeed(f.seed); err != nil {
		return err
	}
	if err := o.Validate(f.selected); err != nil {
		return cli.Usage(err)
	}
	return f.app.validate(cmd, f.environment)
}

// fit selects the faults that the environment supports, and fits the run's timing to them.
func (f *runFlags) fit(cmd *cobra.Command, e environment) error {
	o := &f.options
	var err error
	if o.Recipe == "" {
		if f.chosen, err = f.faults.Choose(systems.Faults(f.system)...); err != nil {
			return err
		}
	}
	if e.name == simulated {
		err = f.simulated(cmd, f.chosen.Background())
	} else {
		err = f.checkRealNodes(e.name)
	}
	if err != nil {
		return cli.Usage(err)
	}
	changed := cmd.Flags().Changed
	p, err := plan.Make(plan.Request{
		Options: *o, System: f.system, Cluster: e.dryRun(cmd.Context(), o.Nodes, f.system),
		Selection: f.chosen.Selection, IfPossible: f.ifPossible,
		Chosen: plan.Chosen{
			Duration: cmd.Name() != "run" || changed("duration"), Interval: changed("interval"),
			Overtime: changed("overtime"), Rate: changed("rate"), FixedTiming: fixedScheduleFlag(cmd),
			PowerLoss: f.app.containers.DiskHelper || o.LoseUnsynced && changed("lose-unsynced"),
		},
	})
	if power, is := errors.AsType[*plan.PowerLossError](err); is && f.app.containers.DiskHelper {
		return cli.Usagef("--disk-helper: %w", power.Cause)
	} else if is {
		return cli.Usagef("--lose-unsynced: a killed node of %s keeps its unsynced writes here, so omit this flag (%w)",
			f.system.Name(), power.Cause)
	} else if err != nil {
		return cli.Usage(err)
	}
	f.options, f.selected, f.possible, f.left = p.Options, p.Faults, p.Possible, p.Skipped
	return nil
}

// fixedScheduleFlag returns the name of a given flag that only a fixed schedule can honor, or "" if there is none.
func fixedScheduleFlag(cmd *cobra.Command) string {
	for _, name := range []string{"interval", "overlap", "window"} {
		// For a soak, --window is the length of a checked window, not of a fault.
		if cmd.Flags().Changed(name) && (name != "window" || cmd.Name() != "soak") {
			return name
		}
	}
	return ""
}

// simulated adapts the options to the simulator, and rejects flags that do not apply there.
func (f *runFlags) simulated(cmd *cobra.Command, troubles []string) error {
	if f.options.Recipe != "" {
		return fmt.Errorf("--recipe: %s stops, adds and removes real nodes: use --env %s",
			f.options.Recipe, named(realOf))
	}
	for _, flag := range []string{"binary", "node-flag", "lose-unsynced", "api", "reads", "sessions", "value-size"} {
		if cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s: sim has no raftnode process: omit the flag, or use --env %s", flag, named(realOf))
		}
	}
	if f.system.Name() != "raftnode" {
		return fmt.Errorf("--system: the simulator runs raftnode only: use --env %s for %s", named(realOf), f.system.Name())
	}
	if err := raftnode.CheckWorkload(f.options.Workload); err != nil {
		return err
	}
	if cmd.Flags().Changed("mix") && f.options.Mix != runner.BasicMix {
		return fmt.Errorf("--mix: the simulator has only the basic mix: omit the flag, or use --env %s", named(realOf))
	}
	f.options.Trouble, f.options.Mix = troubles, ""
	return commands.CheckStore(f.options.Store)
}

// checkRealNodes rejects options that apply only to the simulator, or that the system does not support.
func (f *runFlags) checkRealNodes(environment string) error {
	if f.options.Like != 0 {
		return fmt.Errorf("--like does not apply to %s: omit it, or use --env sim", environment)
	}
	if f.options.Store != "" {
		return fmt.Errorf("--store: nodes in %s always use pebble: omit the flag, or use --env sim", environment)
	}
	err := f.system.Check(f.options.Settings())
	if silent, is := errors.AsType[*systems.ClientError](err); is && f.dryRun {
		cli.Warnf("%v. A real run would stop here.", silent)
		return nil
	}
	return err
}
