package command

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
	"coup/raftlab/commands"
	"coup/systems"
	"coup/systems/declaration"
	"coup/systems/endpoints"
	"coup/systems/raftnode"
)

// parse turns the flags into options, and does the validation that does not depend on the environment.
func (f *runFlags) parse(cmd *cobra.Command) (err error) {
	o := &f.Options
	if err := f.useRegression(cmd); err != nil {
		return cli.Usagef("--faults: %w", err)
	}
	if err := f.app.checkBatchedEndpoints(); err != nil {
		return cli.Usage(err)
	}
	if err := cmp.Or(f.app.CheckEndpoints(f.environment), f.app.CheckPods(f.environment)); err != nil {
		return err
	}
	if f.app.Endpoints.Given() {
		if err := f.useEndpoints(cmd); err != nil {
			return cli.Usage(err)
		}
	} else if f.System, err = f.app.FindSystem(o.System, o.Containers...); err != nil {
		return cli.Usagef("--system: %w", err)
	}
	o.Workload = systems.WorkloadOf(f.System, o.Workload)
	if cmd.Flags().Changed("isolation") && !declaration.Applies("isolation", o.Workload) {
		f.app.warnf("--isolation has no effect, because this workload has no transactions")
	}
	if err := f.app.CheckOwnWorkload(*o); err != nil {
		return cli.Usage(err)
	}
	if err := f.CheckWorkers(f.environment); err != nil { // before any machine is contacted
		return err
	}
	if err := f.app.CountNodes(cmd.Context(), o, f.System, cmd.Flags().Changed("nodes")); err != nil {
		return cli.Usage(err)
	}
	if f.faultsFile != "" && !f.app.Endpoints.Given() {
		return cli.Usagef("--faults-file applies only with --endpoints: select faults with --faults")
	}
	if f.faults.List == catalogue.Default && !cmd.Flags().Changed("faults") {
		f.faults.List = defaultFaults(cmd)
	}
	if err := f.readFaults(cmd); err != nil {
		return cli.Usage(err)
	}
	if o.Seed, err = cli.ParseSeed(f.seed); err != nil {
		return err
	}
	if err := o.Validate(f.Selected); err != nil {
		return cli.Usage(err)
	}
	f.app.parsed = f
	return f.app.validate(f.environment)
}

// fit does the validation that depends on the environment, and plans the run.
func (f *runFlags) fit(cmd *cobra.Command, e testbed.Environment) error {
	o := &f.Options
	var err error
	if o.Recipe == "" {
		if f.chosen, err = f.chooseFaults(); err != nil {
			return err
		}
	}
	background := f.chosen.Background()
	if f.noBackground {
		background = nil
	}
	if e.Name == testbed.Simulator {
		err = f.simulated(cmd, background)
	} else {
		err = f.CheckRealNodes(e.Name)
	}
	if silent, is := errors.AsType[*systems.ClientError](err); is && f.dryRun {
		cli.Warnf("%v. A real run would stop here.", silent)
	} else if err != nil {
		return cli.Usage(err)
	}
	changed := cmd.Flags().Changed
	f.FlagWarnings = f.app.warnings
	if s, is := f.System.(*endpoints.System); is {
		f.FaultsFile = s.FaultsText()
	}
	return f.Plan(cmd.Context(), e, f.chosen.Selection, plan.Chosen{
		Duration: !f.searches || changed("duration"), Interval: changed("interval"),
		Overtime: changed("overtime"), Rate: changed("rate"), FixedTiming: fixedScheduleFlag(cmd),
		PowerLoss: f.app.Containers.DiskHelper || o.LoseUnsynced && changed("lose-unsynced"),
		Soak:      cmd.Name() == "soak",
	})
}

// defaultFaults returns the faults of a run or a soak that names none.
func defaultFaults(cmd *cobra.Command) string {
	switch {
	case specOf(cmd).Value("upgrade-to") != "":
		return cli.AllFaults + "," + primitive.RollingUpgrade
	case fixedScheduleFlag(cmd) == "":
		return catalogue.Default
	case cmd.Name() == "soak":
		return soakFaults
	}
	return cli.AllFaults
}

// fixedScheduleFlag returns the name of a given flag that only a fixed schedule can honor, or "" if there is none.
func fixedScheduleFlag(cmd *cobra.Command) string {
	given := specOf(cmd)
	if cmd.Name() == "soak" {
		given = given.Unset("window") // it is the length of a checked window, not of a fault
	}
	return given.First(spec.FixedTiming)
}

// simulated adapts the options to the simulator, and rejects flags that do not apply there.
func (f *runFlags) simulated(cmd *cobra.Command, troubles []string) error {
	if f.Options.Recipe != "" {
		return fmt.Errorf("--recipe: %s stops, adds and removes real nodes: use --env %s",
			f.Options.Recipe, testbed.Names(testbed.Real))
	}
	if flag := specOf(cmd).First(spec.NeedsProcess); flag != "" {
		return fmt.Errorf("--%s: sim has no raftnode process: omit the flag, or use --env %s", flag,
			testbed.Names(testbed.Real))
	}
	if f.System.Name() != "raftnode" {
		return fmt.Errorf("--system: the simulator runs raftnode only: use --env %s for %s", testbed.Names(testbed.Real), f.System.Name())
	}
	if err := raftnode.CheckWorkload(f.Options.Workload); err != nil {
		return err
	}
	if cmd.Flags().Changed("mix") && f.Options.Mix != runner.BasicMix {
		return fmt.Errorf("--mix: the simulator has only the basic mix: omit the flag, or use --env %s", testbed.Names(testbed.Real))
	}
	f.Options.Trouble, f.Options.Mix = troubles, ""
	return commands.CheckStore(f.Options.Store)
}
