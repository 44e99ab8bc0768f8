package command

import (
	"cmp"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker/record"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/plaintext"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

func (a *app) newLogs() *cobra.Command {
	var results, at string
	var around time.Duration
	var only bool
	cmd := &cobra.Command{
		Use:   "logs RUN [NODE...]",
		Short: "Show node logs merged with faults and operations",
		Long: `Show the logs of all nodes in time order, together with the faults. With --at, show only the period
around that time, and include client operations. Times count from the start of the run, as in the
report. Lines from the named nodes are marked, and --only hides the other nodes. A terminal shows
a JSON record as its time, level, message and fields. For the raw text, pipe the output.`,
		Example: `  coup logs latest n2 --at 9.79s`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fmt.Errorf("%s needs the name of a run, such as latest", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			middle, err := parseRunTime(at)
			if err != nil {
				return cli.Usage(err)
			}
			if around <= 0 {
				return cli.Usagef("--around %v: must be positive", around)
			}
			dir, err := cli.FindSingleRun(results, args[0])
			if err != nil {
				return cli.Usage(err)
			}
			var period *record.Span
			if cmd.Flags().Changed("at") {
				period = &record.Span{From: middle - around, To: middle + around}
			}
			return a.showLogs(dir, period, args[1:], only)
		},
	}
	cmd.Flags().StringVar(&results, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().StringVar(&at, "at", "",
		"time since the start of the run, such as 9.79s or 1m5s (default: the whole run)")
	cmd.Flags().DurationVar(&around, "around", 500*time.Millisecond, "how much to show before and after --at")
	cmd.Flags().BoolVar(&only, "only", false, "show only the named nodes")
	return cmd
}

// showLogs prints the logs and operations of the run in dir during a period. nil means all logs, without operations.
func (a *app) showLogs(dir string, period *record.Span, marked []string, only bool) error {
	info, evidence, err := judge.LoadEvents(dir, period)
	if err != nil {
		return err
	}
	logs, err := rundir.OpenLogs(dir, info)
	if err != nil {
		return err
	}
	defer logs.Close()
	if err := knownNodes(marked, slices.Concat(info.Check.Members, logs.Nodes())); err != nil {
		return cli.Usage(err)
	}
	shown := cmp.Or(period, &record.Span{From: min(0, info.Started.Sub(info.LogClock())), To: record.Never})
	events := report.EventLines(evidence, shown.From, shown.To, period != nil)
	t := a.terminal(os.Stdout)
	printLogs(t, logs.Lines(shown.From, shown.To, events), marked, only)
	if len(logs.Untimed) > 0 {
		t.Wrapf("%s", "The logs of "+strings.Join(logs.Untimed, ", ")+
			" have no recognizable timestamps. See nodes/ in the run directory.")
	}
	return logs.Err
}

// parseRunTime parses a time relative to the start of a run. A number without a unit means seconds.
func parseRunTime(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil {
		text = fmt.Sprint(seconds, "s")
	}
	d, err := plaintext.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("--at %q: give a time since the start of the run, such as 9.79s or 1m5s", text)
	}
	return d, nil
}

func knownNodes(named, known []string) error {
	slices.Sort(known)
	known = slices.Compact(known)
	for _, name := range named {
		if len(known) > 0 && !slices.Contains(known, name) {
			return fmt.Errorf("unknown node %q: the run has %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// printLogs prints lines as they are read.
func printLogs(t *terminal.Terminal, lines iter.Seq[rundir.Line], marked []string, only bool) {
	const batchBytes = 32 << 10
	var batch strings.Builder
	empty := true
	for l := range lines {
		empty = false
		mark, color := " ", terminal.Style("")
		switch {
		case l.Node == "fault":
			color = terminal.Yellow
		case l.Node == "op":
			color = terminal.Dim
		case slices.Contains(marked, l.Node):
			mark = ">"
		case only && len(marked) > 0:
			continue
		}
		if t.Live {
			l.Text = report.ReadableLog(l.Text)
		}
		if l.File != "" {
			l.Text = "[" + l.File + "] " + l.Text
		}
		text := fmt.Sprintf("%s %9.3fs  %-6s %s", mark, l.At.Seconds(), format.OneLine(l.Node), format.OneLine(l.Text))
		if color != "" {
			text = t.Paint(color, text)
		}
		batch.WriteString(text + "\n")
		if batch.Len() >= batchBytes {
			t.Printf("%s", batch.String())
			batch.Reset()
		}
	}
	if empty {
		batch.WriteString("nothing was logged in that period\n")
	}
	t.Printf("%s", batch.String())
}
