package command

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/archive"
	"coup/internal/cli"
	"coup/internal/format"
	"coup/internal/runner"
	"coup/internal/terminal"
)

// moment reads a day, or a time back from now. An empty text stands for the beginning of time.
func moment(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if day, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		return day, nil
	}
	if count, days := strings.CutSuffix(text, "d"); days {
		if n, err := strconv.ParseFloat(count, 64); err == nil && n >= 0 {
			return now.Add(-time.Duration(n * 24 * float64(time.Hour))), nil
		}
	}
	if back, err := time.ParseDuration(text); err == nil && back >= 0 {
		return now.Add(-back), nil
	}
	return time.Time{}, fmt.Errorf("%q is no time: write 7d, 12h, or a day such as 2026-12-20", text)
}

func (a *app) newRuns() *cobra.Command {
	var folder, since string
	var failed, asJSON bool
	cmd := &cobra.Command{
		Use:   "runs",
		Short: "List the runs that were kept, with what each came to",
		Long: `List the runs of the results folder, the newest first: when each began, its verdict and why, what it
tested, and how long the cluster took to recover from a fault. Every command that takes a RUN takes
the names in this list, or the end of one that no other run shares.`,
		Example: `  coup runs --failed --since 7d
  coup report verify/20260102T030405Z`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			from, err := moment(since, time.Now())
			if err != nil {
				return cli.Usagef("--since: %w", err)
			}
			runs, err := archive.List(folder)
			if err != nil {
				return err
			}
			runs = slices.DeleteFunc(runs, func(r archive.Run) bool { return failed && !r.Failed() || r.Started.Before(from) })
			if asJSON {
				return cli.PrintJSON(append([]archive.Run{}, runs...))
			}
			printRuns(a.terminal(os.Stdout), runs)
			return nil
		},
	}
	cmd.Flags().StringVar(&folder, "results", runner.Defaults().Results, "folder that keeps runs")
	cmd.Flags().BoolVar(&failed, "failed", false, "only those that did not pass")
	cmd.Flags().StringVar(&since, "since", "", "only those that began since then: 7d, 12h, or a day such as 2026-12-20")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print them as JSON")
	cmd.AddCommand(a.newPrune())
	return cmd
}

// printRuns prints a line a run.
func printRuns(t *terminal.Terminal, runs []archive.Run) {
	if len(runs) == 0 {
		t.Printf("no runs: `%s verify` makes one\n", t.Program)
		return
	}
	rows := [][]string{{"began", "verdict", "run", "system", "in", "faults", "seed", "recovery", "length", "why"}}
	for _, r := range runs {
		recovery := "-"
		if r.Recovery > 0 {
			recovery = format.Latency(r.Recovery)
		}
		rows = append(rows, []string{
			r.Started.Local().Format("2006-01-02 15:04"), r.Verdict, r.Name, cmp.Or(r.Tested(), "-"), cmp.Or(r.Environment, "-"),
			terminal.Shorten(cmp.Or(strings.Join(r.Faults, ","), "none"), 32), fmt.Sprint(r.Seed), recovery,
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

// firstSentence is what a list has room for.
func firstSentence(text string) string { return terminal.Shorten(format.FirstSentence(text), 100) }

func (a *app) newPrune() *cobra.Command {
	var folder, before string
	var keep int
	var passed, dry bool
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Remove old runs",
		Long: `Remove the folders of runs that nobody needs any more, the oldest first. A run that is under way is
never removed.`,
		Example: `  coup runs prune --keep 100
  coup runs prune --older 30d --passed`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("keep") && before == "" {
				return cli.Usagef("say which runs may go: --keep 100, or --older 30d")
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
			runs, err := archive.List(folder)
			if err != nil {
				return err
			}
			t, removed := a.terminal(os.Stdout), 0
			for i, r := range runs {
				if i < keep || r.Started.After(until) || r.Verdict == archive.UnderWay || passed && r.Failed() {
					continue
				}
				if !dry {
					if err := os.RemoveAll(r.Dir); err != nil {
						return err
					}
				}
				removed++
				t.Printf("%s\n", r.Name)
			}
			done := map[bool]string{true: "would be removed", false: "removed"}[dry]
			t.Printf("%s %s, %d left\n", format.Of(removed, "run"), done, len(runs)-removed)
			return nil
		},
	}
	cmd.Flags().StringVar(&folder, "results", runner.Defaults().Results, "folder that keeps runs")
	cmd.Flags().IntVar(&keep, "keep", 0, "how many of the newest runs stay in any case")
	cmd.Flags().StringVar(&before, "older", "", "only those that began earlier: 30d, 12h, or a day such as 2026-12-20")
	cmd.Flags().BoolVar(&passed, "passed", false, "only those that passed")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "remove nothing, and say what would go")
	return cmd
}
