package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/campaign/search"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/command/historyfile"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

func (a *app) newCheck() *cobra.Command {
	directory := runner.Defaults().Results
	var options checker.Options
	var initial, losses string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check [RUN|FILE|DIR]",
		Short: "Check a run again, or check a history from another tool",
		Long: `Check a recorded run again and regenerate its reports, or check a history from another tool.

RUN is a run directory or latest, which is the default. A run that was killed is checked as far as
it was recorded. For a batch or a sweep, coup checks the runs that were kept, and combines them with
the stored verdicts of the others by the same rules as before.

FILE is a history from any system: a history.edn from Jepsen or Knossos, a Jepsen log or Porcupine
test log (.txt, .log), or JSON events in coup's format (.jsonl). It may be compressed with gzip.

DIR is a directory of such files or of runs. coup prints one table row for each.

coup infers the model of each object from its operations, unless --model names one:

` + modelsHelp(),
		Example: `  coup check
  coup check results/runs/verify/20260102T030405Z
  coup check store/latest/history.edn --pages broken`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := cli.RunArgument(args)
			if err := model.CanCheck(options.Model, nil); options.Model != "" && err != nil {
				return cli.Usagef("--model: %w", err)
			}
			if _, err := txn.FindLevel(options.Isolation); options.Isolation != "" && err != nil {
				return cli.Usagef("--isolation: %w", err)
			}
			if err := options.Queue.Validate(); err != nil {
				return cli.Usagef("--%w", err)
			}
			var err error
			if options.LossWindows, err = lossWindows(options, losses); err != nil {
				return err
			}
			if cmd.Flags().Changed("initial") {
				options.Initial = history.ParseScalar(initial)
				if err := model.CanBegin(options.Model, options.Initial); options.Model != "" && err != nil {
					return cli.Usagef("--initial: %w", err)
				}
			}
			if historyfile.Is(name) {
				return a.checkHistory(cmd.Context(), name, options, asJSON)
			}
			found := name
			if dir, err := cli.FindRun(directory, name); err == nil {
				found = dir
			}
			if name == "latest" {
				found = cmp.Or(rundir.LaterSimulatedSweep(filepath.Join(directory, "runs")), found)
			}
			if soak.Exists(found) || isBatchOrSweep(found) {
				for _, text := range historyFlags(cmd) {
					a.warnf("%s", text)
				}
				if isBatchOrSweep(found) {
					return a.checkSeries(cmd.Context(), found, asJSON)
				}
				return a.checkSoak(cmd.Context(), found, asJSON)
			}
			if info, err := os.Stat(name); err == nil && info.IsDir() && !cli.IsRun(name) && !search.Exists(found) {
				if asJSON {
					return cli.Usagef("--json applies to a single run or history, not to a directory of them; to list runs, use `coup runs --json`")
				}
				return a.checkDirectory(cmd, name, options)
			}
			if unusable := historyFlags(cmd); len(unusable) > 0 {
				return cli.Usagef("%s", unusable[0])
			}
			if search.Exists(found) {
				return a.checkClusters(cmd.Context(), found, asJSON)
			}
			dir, err := cli.FindSingleRun(directory, name)
			if err != nil {
				return cli.Usage(err)
			}
			t := a.terminal(cli.HumanOutput(asJSON))
			stopCtx, _, release := terminal.Interrupts(cmd.Context(), t)
			defer release()
			t.Step(runner.Step{Name: "check", State: runner.StepBegan})
			begun := time.Now()
			cli.ConserveMemory(dir)
			checked, err := report.Check(stopCtx, dir)
			if _, ok := errors.AsType[*rundir.UnwrittenError](err); err != nil && !ok {
				t.Step(runner.Step{Name: "check", State: runner.StepFailed, Took: time.Since(begun)})
				return fmt.Errorf("check %s: %w", terminal.RelativePath(dir), err)
			}
			t.Step(runner.Step{Name: "check", Detail: format.Of(checked.Stats.Invoked, "operation"), State: runner.StepDone,
				Took: time.Since(begun)})
			t.Report(dir, checked)
			t.Locations(dir, checked)
			return cli.Finish(checked.Verdict, err, asJSON, resultOf(dir, checked))
		},
	}
	cmd.Flags().StringVar(&directory, "results", directory, "directory that holds runs")
	cmd.Flags().BoolVar(&asJSON, "json", false, cli.JSONUsage)
	cmd.Flags().StringVar(&options.Model, "model", "",
		"model for the objects in FILE (default: inferred from their operations)")
	cmd.Flags().StringVar(&initial, "initial", "", "initial value of each register, text, counter or account in FILE (default: empty)")
	cmd.Flags().StringVar(&options.Isolation, "isolation", "",
		"isolation level for the transactions in FILE, such as serializable (default: strict-serializable)")
	cmd.Flags().StringVar(&options.Consistency, "consistency", "",
		"guarantee of the registers and sets in FILE, such as stale-reads=5s (default: linearizable)")
	cmd.Flags().StringVar(&losses, "losses", "",
		"periods of FILE with a failover or power loss, such as 10s-25s,1m-70s, if --consistency allows a loss")
	cmd.Flags().BoolVar(&options.AutoCompacts, "auto-compact", false, "the store discards old revisions by itself")
	cmd.Flags().StringVar(&options.Queue.Delivery, "delivery", "",
		"delivery guarantee of the queues in FILE: exactly-once (default), at-least-once or at-most-once")
	cmd.Flags().StringVar(&options.Queue.Ordering, "ordering", "",
		"ordering guarantee of the queues in FILE: fifo (default), per-producer or none")
	cmd.Flags().BoolVar(&options.Search, "search", false, "check registers with Porcupine alone, which can be very slow")
	cmd.Flags().StringVar(&options.Pages, "pages", "",
		"write visualizations of the violations in FILE to this directory")
	return cmd
}

// historyFlags returns a sentence for each given flag that cannot apply to a run.
func historyFlags(cmd *cobra.Command) (unusable []string) {
	for _, flag := range [][2]string{{"model", "a run records its workload"},
		{"isolation", "a run records its isolation level"}, {"initial", "the registers of a run start out absent"},
		{"delivery", "a run records what its queues guarantee"}, {"ordering", "a run records what its queues guarantee"},
		{"consistency", "a run records its guarantee"}, {"losses", "a run records its failovers and power losses"},
		{"auto-compact", "a run records what its client declared"},
		{"pages", "a run keeps its visualizations in its own directory"}} {
		if f := cmd.Flags().Lookup(flag[0]); f.Changed && (f.Value.String() != "" || f.Name == "initial") {
			unusable = append(unusable, fmt.Sprintf("--%s applies only to a history file; %s", flag[0], flag[1]))
		}
	}
	return unusable
}

// checkSoak checks a soak again from its records.
func (a *app) checkSoak(parent context.Context, dir string, asJSON bool) error {
	t := a.terminal(cli.HumanOutput(asJSON))
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	soaked, err := soak.Check(stopCtx, dir)
	if _, ok := errors.AsType[*rundir.UnwrittenError](err); err != nil && !ok {
		return fmt.Errorf("check %s: %w", terminal.RelativePath(dir), err)
	}
	printSoak(t, soaked, soaked.Repeat)
	return cli.Finish(soaked.Verdict, err, asJSON, soaked)
}

// modelsHelp lists the models, one per line.
func modelsHelp() string {
	var lines []string
	for _, m := range model.Models() {
		lines = append(lines, fmt.Sprintf("  %-10s %s", m.Name, m.Summary))
	}
	return strings.Join(lines, "\n")
}
