package command

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/checker/record"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format/columns"
	"coup/internal/results/archive"
	"coup/internal/run/runner"
)

func (a *app) newCompare() *cobra.Command {
	var results string
	var failIf []string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "compare A B",
		Short: "Compare two runs, or two sets of runs",
		Long: `Compare the settings and results of two runs: versions, options, verdicts, throughput, latency,
the longest outage, and the recovery time after each fault.

A and B are names from ` + "`coup runs`" + `, or sets of runs: a comma-separated list, or a pattern such
as 'nightly/20261220*'. Sets are compared by their medians. A change counts as better or worse only
if it exceeds the variation within the sets.

With --fail-if, the exit code is 1 if a condition holds or a run in B failed, and 2 if a run in B
is inconclusive or has no verdict.`,
		Example: `  coup compare 20261219T020000Z latest
  coup compare 'nightly/20261219*' 'nightly/20261220*' --fail-if 'recovery > +20%'`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return fmt.Errorf("%s takes two runs, but got %d", cmd.CommandPath(), len(args))
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			var conditions []archive.Condition
			for _, text := range failIf {
				c, err := archive.ParseCondition(text)
				if err != nil {
					return cli.Usagef("--fail-if: %w", err)
				}
				conditions = append(conditions, c)
			}
			var sets, without [2][]archive.Run // without holds the runs that have no verdict
			for i, name := range args {
				var err error
				if sets[i], without[i], err = archive.Select(results, name, cli.FindRun); err != nil {
					return cli.Usage(err)
				}
			}
			rows, err := archive.Compare(sets[0], sets[1])
			if err != nil {
				return err
			}
			t := a.terminal(os.Stdout)
			if asJSON {
				err = printComparison(sets, without, rows)
			} else {
				printComparisonTable(t, sets, without, rows)
			}
			if err != nil {
				return err
			}
			return comparisonExitCode(conditions, rows, slices.Concat(sets[1], without[1]))
		},
	}
	cmd.Flags().StringVar(&results, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().StringArrayVar(&failIf, "fail-if", nil,
		"exit with code 1 if this condition holds, such as 'recovery > +20%' or 'gap > 5s'; may be repeated")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the comparison as JSON")
	return cmd
}

// printComparisonTable prints the differences in the settings, followed by the measurements.
func printComparisonTable(t *terminal.Terminal, sets, without [2][]archive.Run, rows []archive.Row) {
	cells := [][]string{{"", "A", "B", "change", ""}}
	for _, fact := range archive.Facts(sets[0], sets[1]) {
		cells = append(cells, []string{fact.Name, columns.Shorten(fact.A, 40), columns.Shorten(fact.B, 40), "", ""})
	}
	for _, row := range rows {
		change := ""
		if by, known := row.Change(); known {
			change = fmt.Sprintf("%+.0f%%", 100*by)
		}
		cells = append(cells, []string{row.Name, figures(row, row.A), figures(row, row.B), change, row.Assessment()})
	}
	t.Printf("%s\n", t.Table(cells))
	for i, side := range []string{"A", "B"} {
		for _, r := range slices.Concat(sets[i], without[i]) {
			if r.Verdict != string(record.Pass) {
				t.Printf("  %s\n", t.Hanging(fmt.Sprintf("%s %s %s: %s", side, t.Paint(terminal.VerdictColor(r.Verdict), r.Verdict), r.Name,
					firstSentence(r.Why)), 4))
			}
		}
	}
	if len(sets[0]) < 2 || len(sets[1]) < 2 {
		t.Wrapf("Results vary from run to run. Compare sets of runs to separate real changes from noise.")
		return
	}
	changed := false
	for _, is := range []struct {
		assessment string
		color      terminal.Style
	}{{archive.Worse, terminal.Red}, {archive.Better, terminal.Green}} {
		var names []string
		for _, row := range rows {
			if row.Assessment() == is.assessment {
				by, _ := row.Change()
				names = append(names, fmt.Sprintf("%s %+.0f%%", row.Name, 100*by))
			}
		}
		if len(names) > 0 {
			t.Printf("  %s  %s\n", t.Paint(is.color, fmt.Sprintf("%-6s", is.assessment)),
				t.Hanging(strings.Join(names, ", "), 10))
			changed = true
		}
	}
	if !changed {
		t.Wrapf("No change exceeds the variation within the sets.")
	}
}

// figures formats the values of one side: the single value, or the median and the range.
func figures(row archive.Row, values []float64) string {
	switch len(values) {
	case 0:
		return "-"
	case 1:
		return row.String(values[0])
	}
	sorted := slices.Sorted(slices.Values(values))
	return fmt.Sprintf("%s (%s to %s)", row.String(sorted[(len(sorted)-1)/2]), row.String(sorted[0]),
		row.String(sorted[len(sorted)-1]))
}

// printComparison prints the comparison as JSON.
func printComparison(sets, without [2][]archive.Run, rows []archive.Row) error {
	type figure struct {
		Name   string    `json:"figure"`
		Unit   string    `json:"unit,omitempty"`
		A      []float64 `json:"a"`
		B      []float64 `json:"b"`
		Change *float64  `json:"change,omitempty"` // relative change of the median: 0.2 means +20%
		Is     string    `json:"judgement,omitempty"`
	}
	all := []figure{}
	for _, row := range rows {
		f := figure{Name: row.Name, A: append([]float64{}, row.A...), B: append([]float64{}, row.B...), Is: row.Assessment()}
		if row.IsTime {
			f.Unit = "s"
		}
		if row.IsShare {
			f.Unit = "share"
		}
		if by, known := row.Change(); known {
			f.Change = &by
		}
		all = append(all, f)
	}
	return cli.PrintJSON(map[string]any{"a": sets[0], "b": sets[1], "figures": all,
		"without_verdict": slices.Concat([]archive.Run{}, without[0], without[1])})
}

// comparisonExitCode prints why the --fail-if conditions fail or cannot be decided, and returns the exit code.
func comparisonExitCode(conditions []archive.Condition, rows []archive.Row, runsOfB []archive.Run) error {
	verdict, reasons := archive.Evaluate(conditions, rows, runsOfB)
	for _, reason := range reasons {
		cli.Warnf("%s", reason)
	}
	switch verdict {
	case record.Violation:
		return cli.ExitCode(1)
	case record.Inconclusive:
		return cli.ExitCode(2)
	}
	return nil
}
