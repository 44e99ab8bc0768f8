package command

import (
	"bytes"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"coup/history"
	"coup/internal/command/cli"
	"coup/internal/results/knossos"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

func newExport() *cobra.Command {
	results, key, out := runner.Defaults().Results, "", ""
	cmd := &cobra.Command{
		Use:   "export [RUN]",
		Short: "Export a run's history as EDN for Jepsen and Knossos",
		Long: `Export the history of a run in Jepsen's format: one map per line, with values as the [key value]
tuples of jepsen.independent. RUN is a run directory, and defaults to the latest run.

With --key, only the operations on that key are exported, with plain values as Knossos expects.
Knossos treats a read of nil as a read of an unknown value. So if the key was ever absent, the
history starts with a write of an otherwise unused number, which then stands for nil.`,
		Example: `  coup export -o history.edn
  coup export results/runs/verify/20260102T030405Z --key k3`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := cli.FindSingleRun(results, cli.RunArgument(args))
			if err != nil {
				return cli.Usage(err)
			}
			events, torn, err := rundir.LoadEvents(dir)
			if err != nil {
				return err
			}
			if torn {
				fmt.Fprintln(cmd.ErrOrStderr(), "coup: the last line of the history is incomplete and was skipped")
			}
			if cmd.Flags().Changed("key") {
				if events, err = knossos.OfKey(events, key); err != nil {
					return cli.Usagef("--key: %w", err)
				}
				events = knossos.WithoutAbsence(events)
			}
			var text bytes.Buffer
			if err := history.EncodeEDN(&text, events); err != nil {
				return err
			}
			if out != "" {
				return os.WriteFile(out, text.Bytes(), 0o644)
			}
			_, err = text.WriteTo(cmd.OutOrStdout())
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&results, "results", results, "directory that holds runs")
	flags.StringVar(&key, "key", "", "export only the operations on this key, with plain values")
	flags.StringVarP(&out, "output", "o", "", "write to this file instead of standard output")
	return cmd
}
