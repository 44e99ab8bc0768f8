package command

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/history"
	"coup/internal/cli"
	"coup/internal/report"
	"coup/internal/runner"
)

func newExport() *cobra.Command {
	folder, key, out := runner.Defaults().Results, "", ""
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
			dir, err := cli.FindSingleRun(folder, cli.RunArgument(args))
			if err != nil {
				return cli.Usage(err)
			}
			events, torn, err := report.LoadEvents(dir)
			if err != nil {
				return err
			}
			if torn {
				fmt.Fprintln(cmd.ErrOrStderr(), "coup: the last line of the history is incomplete and was skipped")
			}
			if cmd.Flags().Changed("key") {
				if events, err = ofKey(events, key); err != nil {
					return cli.Usagef("--key: %w", err)
				}
				events = begunByWrite(events)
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
	flags.StringVar(&folder, "results", folder, "directory that holds runs")
	flags.StringVar(&key, "key", "", "export only the operations on this key, with plain values")
	flags.StringVarP(&out, "output", "o", "", "write to this file instead of standard output")
	return cmd
}

// ofKey returns the events on one key as a history of their own, renumbered and without the key.
func ofKey(events []history.Event, key string) (left []history.Event, err error) {
	const mostNamed = 5
	var others []string
	for _, e := range events {
		if e.Key != key {
			if len(others) <= mostNamed && !slices.Contains(others, e.Key) {
				others = append(others, e.Key) // an extra one marks the list as incomplete
			}
			continue
		}
		e.Index, e.Key = int64(len(left)), ""
		left = append(left, e)
	}
	if len(left)+len(others) == 0 {
		return nil, errors.New("the run has no operations")
	}
	if len(left) == 0 {
		if len(others) > mostNamed {
			others[mostNamed] = "and others"
		}
		return nil, fmt.Errorf("the run has no operation on %q, only on %s", key, strings.Join(others, ", "))
	}
	return left, nil
}

// begunByWrite rewrites a single-key history so that the key is never absent. It prepends a write of an unused number,
// and substitutes that number for absence everywhere. A history that never refers to an absent key is returned
// unchanged.
func begunByWrite(events []history.Event) []history.Event {
	absent := history.Int(0)
	process, tells := 0, false
	for _, e := range events {
		process = max(process, e.Process+1)
		tells = tells || e.F == history.Delete || e.F == history.Read && e.Type == history.OK && e.Value == nil
		for _, v := range valuesOf(e) {
			if n, ok := v.(history.Int); ok {
				absent = min(absent, n-1)
			}
			tells = tells || v == history.Value(history.Absent{})
		}
	}
	if !tells {
		return events
	}
	write := history.Event{Process: process, Type: history.Invoke, F: history.Write, Value: absent}
	written := write
	written.Index, written.Type = 1, history.OK
	begun := []history.Event{write, written}
	for _, e := range events {
		e.Index += 2
		if change, ok := e.Value.(history.Change); ok && change.Old == (history.Absent{}) {
			e.Value = history.ChangeOf(absent, change.New)
		} else if e.F == history.Read && e.Type == history.OK && e.Value == nil {
			e.Value = absent
		} else if e.F == history.Delete {
			e.F, e.Value = history.Write, absent
		}
		if e.Held == (history.Absent{}) {
			e.Held = absent
		}
		begun = append(begun, e)
	}
	return begun
}

// valuesOf returns the register values that an event mentions.
func valuesOf(e history.Event) []history.Value {
	switch v := e.Value.(type) {
	case history.Pair:
		return []history.Value{history.Int(v[0]), history.Int(v[1])}
	case history.Change:
		return []history.Value{v.Old, v.New}
	}
	return []history.Value{e.Value}
}
