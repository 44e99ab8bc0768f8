package command

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
	"coup/workload"
)

func (a *app) newVerify() *cobra.Command {
	f := a.newRunFlags()
	f.faults.List = catalogue.Default + "," + verifyFaults
	// If the system or the chosen environment cannot change members, the run reports the fault as untested.
	reconfig, _ := catalogue.Find(reconfig.ConcurrentReconfig)
	f.IfPossible = []nemesis.Fault{reconfig}
	f.Options.Name, f.verifies = "verify", true
	f.noBackground = true // they would excuse an outage during the required faults
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Run a one-minute test with common faults",
		Long: `Test a cluster of 5 nodes for about a minute: kill, pause and partition its leader, kill all nodes,
and send concurrent membership changes while the leader fails. The default schedule fills the rest of
the minute. The history must be linearizable, and raftnode's action logs must obey Raft's invariants.
A violation ends the run at once. If a required fault was missed, the run takes longer.
Without --system, it tests raftnode, even if ./coup.toml exists.`,
		Args:        cli.NoArguments,
		Annotations: map[string]string{refusalAnnotation: "verify has fixed settings: use coup run"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.PreferDocker = true
			return f.verify(cmd)
		},
	}
	groupFlags(cmd)
	f.bindCommon(cmd.Flags(), testbed.Any)
	cmd.Flags().Lookup("action-log").Usage = "record and check every node's actions (default: true for raftnode in " +
		"docker and netns)"
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	cmd.Flags().BoolVar(&f.json, "json", false, cli.JSONUsage)
	return cmd
}

// verifyFaults are the faults that `coup verify` must test in every environment.
const verifyFaults = "kill-leader,isolate-leader,split,one-way,pause-leader,kill-all"

// verify is like [runFlags.run], but checks more, and refuses to go without a required fault.
func (f *runFlags) verify(cmd *cobra.Command) error {
	e, err := f.chooseEnvironment(cmd)
	if err != nil {
		return err
	}
	f.strengthenVerify(cmd, e)
	err = f.fit(cmd, e)
	if option, is := errors.AsType[*systems.OptionError](err); is && option.Option == "faults" {
		return cli.Usagef("verify cannot inject its required faults: %s. `coup run` skips the faults that are impossible",
			option.Problem)
	} else if err != nil {
		return err
	}
	if e.Name == testbed.Simulator && f.environment != testbed.Simulator {
		f.requireSkipped(e)
	}
	if f.System.Traits().AdminAPI { // in the first cluster, every added node then needs a snapshot
		f.Options.PreferSettings("snapshot-every=200", "snapshot-keep=10")
	}
	f.Options.EarlyFaults = e.Name != testbed.Simulator && !f.System.Traits().Preexisting()
	return f.runIn(cmd, e)
}

// requireSkipped keeps the run from passing without the faults that it lacks only because no real nodes can run here.
func (f *runFlags) requireSkipped(e testbed.Environment) {
	for i, l := range f.Skipped {
		if slices.Contains(nemesis.Names(f.IfPossible), l.Fault.Name) {
			f.Skipped[i].Reason = fmt.Errorf("needs real nodes, but %s", e.Why)
			f.Skipped[i].Waiver = "add `--env sim`, or `ENV=sim` for make, to test only in the simulator"
		}
	}
}

// strengthenVerify turns on the checks that only raftnode processes allow: their action logs, and retries in sessions.
func (f *runFlags) strengthenVerify(cmd *cobra.Command, e testbed.Environment) {
	local := e.Name == testbed.Docker || e.Name == testbed.Namespaces
	if traits := f.System.Traits(); !local || !traits.AdminAPI || traits.Attached != nil {
		return
	}
	if !cmd.Flags().Changed("action-log") {
		f.Options.ActionLog = true
	}
	f.Options.Sessions = f.Options.Workload == "" || f.Options.Workload == workload.Default
}
