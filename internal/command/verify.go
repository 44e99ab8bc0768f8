package command

import (
	"time"

	"github.com/spf13/cobra"

	"coup/internal/cli"
)

// verifyDuration is long enough for each of verify's faults to come once.
const verifyDuration = 65 * time.Second

func (a *app) newVerify() *cobra.Command {
	f := a.newRunFlags()
	f.faults.List = verifyFaults
	f.options.Name = "verify"
	f.options.Duration = verifyDuration
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "A short run of everything: start here",
		Long: `Test a cluster of 5 nodes for about a minute: kill, isolate, pause and cut off its leader, split the
cluster, kill all nodes, and check that the history is linearizable. If a fault was missed, for example
because there was no leader, the run goes on for up to as long again.`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bindCommon(cmd.Flags())
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	cmd.Flags().BoolVar(&f.json, "json", false, cli.JSONUsage)
	return cmd
}

// verifyFaults are the faults of `coup verify`.
const verifyFaults = "kill-leader,isolate-leader,split,one-way,pause-leader,kill-all"
