package command

import (
	"time"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/run/testbed"
	"coup/nemesis"
)

// verifyDuration is long enough to inject each fault once. concurrent-reconfig takes longer than the others, so a
// second injection could add 15 seconds.
const verifyDuration = 55 * time.Second

func (a *app) newVerify() *cobra.Command {
	f := a.newRunFlags()
	f.faults.List = verifyFaults
	// If the system or the environment cannot change members, the run goes ahead and reports the fault as untested.
	reconfig, _ := nemesis.Find(nemesis.ConcurrentReconfig)
	f.IfPossible = []nemesis.Fault{reconfig}
	f.Options.Name = "verify"
	f.Options.Duration = verifyDuration
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Run a one-minute test with common faults",
		Long: `Test a cluster of 5 nodes for about a minute: kill, pause and partition its leader, kill all nodes,
and send concurrent membership changes while the leader fails. Then check that the history is
linearizable. If a fault was missed, for example because there was no leader, the run takes up to twice
as long. Without --system, it tests raftnode, even if ./coup.toml exists.`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.PreferDocker = true
			return f.run(cmd)
		},
	}
	groupFlags(cmd)
	f.bindCommon(cmd.Flags(), testbed.Any)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	cmd.Flags().BoolVar(&f.json, "json", false, cli.JSONUsage)
	return cmd
}

// verifyFaults are the faults that `coup verify` injects in every environment.
const verifyFaults = "kill-leader,isolate-leader,split,one-way,pause-leader,kill-all"
