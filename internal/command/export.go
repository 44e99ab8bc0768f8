package command

import (
	"errors"
	"fmt"
	"io"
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
			var only *string
			if cmd.Flags().Changed("key") {
				only = &key
			}
			write, err := prepareExport(dir, only, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if out == "" {
				return write(cmd.OutOrStdout())
			}
			file, err := os.Create(out)
			if err != nil {
				return err
			}
			err = write(file)
			return errors.Join(err, file.Close())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&results, "results", results, "directory that holds runs")
	flags.StringVar(&key, "key", "", "export only the operations on this key, with plain values")
	flags.StringVarP(&out, "output", "o", "", "write to this file instead of standard output")
	return cmd
}

// prepareExport reads the history of the run in dir, so that its errors precede any output, and returns a function that
// writes it. Only the events of key stay in memory, unless that is nil; the function then reads the history again.
func prepareExport(dir string, key *string, warn io.Writer) (write func(io.Writer) error, err error) {
	var keyed bool
	var kept []history.Event
	seen := map[string]bool{}
	torn, err := rundir.ScanEvents(dir, func(events []history.Event) error {
		keyed = keyed || history.HasKeys(events)
		if key == nil {
			return nil
		}
		for _, e := range events {
			if e.Key == *key || !seen[e.Key] { // an error names other keys
				seen[e.Key] = true
				kept = append(kept, e)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if torn {
		fmt.Fprintln(warn, "coup: the last line of the history is incomplete and was skipped")
	}
	if key == nil {
		return func(w io.Writer) error {
			_, err := rundir.ScanEvents(dir, func(part []history.Event) error { return history.EncodeEDNPart(w, part, keyed) })
			return err
		}, nil
	}
	kept, err = knossos.OfKey(kept, *key)
	if err != nil {
		return nil, cli.Usagef("--key: %w", err)
	}
	return func(w io.Writer) error { return history.EncodeEDN(w, knossos.WithoutAbsence(kept)) }, nil
}
