package command

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/format/columns"
	"coup/internal/plaintext"
	"coup/internal/results/archive"
	"coup/internal/results/failurerecord"
	"coup/internal/run/runner"
)

// moment parses a date, or an age such as 7d or 12h. An empty string yields the zero time.
func moment(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if day, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		return day, nil
	}
	if back, err := plaintext.ParseDuration(text); err == nil && back >= 0 {
		return now.Add(-back), nil
	}
	return time.Time{}, fmt.Errorf("%q is not a time: use 7d, 12h, or a date such as 2026-12-20", text)
}

func (a *app) newRuns() *cobra.Command {
	var directory, since string
	var failed, grouped, asJSON bool
	cmd := &cobra.Command{
		Use:   "runs",
		Short: "List stored runs and their verdicts",
		Long: `List the runs in the results directory, newest first, with their start time, verdict, reason,
system, faults and recovery time. Every command that takes a RUN accepts a name from this list, or
a unique suffix of one.

Below the list, the failures are grouped by signature, with their state (new, back, open, known or
fixed), their rate, and their first and last run.`,
		Example: `  coup runs --failed --since 7d
  coup report verify/20260102T030405Z`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			from, err := moment(since, time.Now())
			if err != nil {
				return cli.Usagef("--since: %w", err)
			}
			runs, err := archive.List(directory)
			if err != nil {
				return err
			}
			runs = slices.DeleteFunc(runs, func(r archive.Run) bool { return r.Started.Before(from) })
			record, err := failurerecord.Load(directory)
			if err != nil {
				cli.Warnf("warning: %v", err)
			}
			groups := archive.Failures(record, runs, from) // the rates count the runs that passed
			runs = slices.DeleteFunc(runs, func(r archive.Run) bool { return failed && !r.Failed() })
			switch t := a.terminal(os.Stdout); {
			case asJSON && grouped:
				return cli.PrintJSON(groups)
			case asJSON:
				return cli.PrintJSON(append([]archive.Run{}, runs...))
			case grouped && len(groups) == 0:
				t.Printf("no run has a failure\n")
			case grouped:
				printFailureGroups(t, groups)
			default:
				if printRuns(t, runs); len(groups) > 0 {
					t.Printf("\n")
					printFailureGroups(t, groups)
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&directory, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().BoolVar(&failed, "failed", false, "list only runs that did not pass")
	cmd.Flags().BoolVar(&grouped, "by-signature", false, "list only the failures, grouped by signature")
	cmd.Flags().StringVar(&since, "since", "", "list only runs started since then: 7d, 12h, or a date such as 2026-12-20")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the list as JSON")
	cmd.AddCommand(a.newPrune())
	return cmd
}

// printRuns prints one line per run.
func printRuns(t *terminal.Terminal, runs []archive.Run) {
	if len(runs) == 0 {
		t.Printf("no runs yet: start one with `%s verify`\n", t.Program)
		return
	}
	rows := [][]string{{"started", "verdict", "run", "system", "env", "faults", "seed", "recovery", "duration", "reason"}}
	for _, r := range runs {
		recovery := "-"
		if r.Recovery > 0 {
			recovery = format.Latency(r.Recovery)
		}
		rows = append(rows, []string{
			r.Started.Local().Format("2006-01-02 15:04"), r.Verdict, r.Name, cmp.Or(r.Tested(), "-"), cmp.Or(r.Environment, "-"),
			columns.Shorten(cmp.Or(strings.Join(r.Faults, ","), "none"), 32), fmt.Sprint(r.Seed), recovery,
			format.Time(r.Length), firstSentence(r.Why),
		})
	}
	for i, row := range terminal.Align(rows, len(rows[0])) {
		if i > 0 {
			row[1] = t.Paint(terminal.VerdictColor(strings.TrimSpace(row[1])), row[1])
		}
		text := strings.TrimRight(strings.Join(row, "  "), " ")
		if i == 0 {
			text = t.Paint(terminal.Dim, text)
		}
		t.Printf("%s\n", text)
	}
}

// printFailureGroups prints one line per signature.
func printFailureGroups(t *terminal.Terminal, groups []archive.FailureGroup) {
	rows := [][]string{{"state", "runs", "first", "last", "system", "signature", "known"}}
	for _, g := range groups {
		rows = append(rows, []string{cmp.Or(string(g.State), "-"), g.Rate(), g.FirstRun, g.LastRun, g.SystemName,
			cmp.Or(g.Signature, g.Title), g.Known})
	}
	t.List(format.Texts(rows, format.Readable))
}

// firstSentence shortens a message to fit into a list.
func firstSentence(text string) string { return columns.Shorten(format.FirstSentence(text), 100) }

func (a *app) newPrune() *cobra.Command {
	var directory, before string
	var keep int
	var passed, dry bool
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Remove old runs",
		Long: `Remove the directories of old runs. A run that is still in progress is never removed, and neither
is the record of failures with its reproducers.`,
		Example: `  coup runs prune --keep 100
  coup runs prune --older 30d --passed`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("keep") && before == "" {
				return cli.Usagef("choose which runs to remove, with --keep 100 or --older 30d")
			}
			if keep < 0 {
				return cli.Usagef("--keep %d: use 0 or more", keep)
			}
			until := time.Now()
			if before != "" {
				var err error
				if until, err = moment(before, until); err != nil {
					return cli.Usagef("--older: %w", err)
				}
			}
			t := a.terminal(os.Stdout)
			pruning := archive.Pruning{Keep: keep, Until: until, OnlyPassed: passed, DryRun: dry}
			removed, left, err := pruning.Apply(directory, func(r archive.Run) { t.Printf("%s\n", r.Name) })
			if err != nil {
				return err
			}
			done := map[bool]string{true: "would be removed", false: "removed"}[dry]
			t.Printf("%s %s, %d left\n", format.Of(removed, "run"), done, left)
			return nil
		},
	}
	cmd.Flags().StringVar(&directory, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().IntVar(&keep, "keep", 0, "always keep this many of the newest runs")
	cmd.Flags().StringVar(&before, "older", "", "remove only runs started before then: 30d, 12h, or a date such as 2026-12-20")
	cmd.Flags().BoolVar(&passed, "passed", false, "remove only runs that passed")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "list what would be removed without removing it")
	return cmd
}
