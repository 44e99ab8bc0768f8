package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/cli"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
)

func (a *app) newCheck() *cobra.Command {
	folder := runner.Defaults().Results
	var options checker.Options
	var initial string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check [RUN|FILE|FOLDER]",
		Short: "Check the history of a run again, or one that another program recorded",
		Long: `Check what a run recorded, and write its report again. RUN is the folder of a run, or latest, which
is also what is checked when it is left out. The history of a run that was killed is checked as far
as it goes.

FILE is a history by itself, of whatever system: a history.edn of Jepsen or Knossos, operations in a
log of Jepsen's or as Porcupine's tests have them (.txt, .log), or a file of coup's own format
(.jsonl). FOLDER is one that holds such files, or runs: each gets a line of a table.

Each object is judged by the model that its operations suggest, unless --model names one:

` + modelsHelp(),
		Example: `  coup check
  coup check results/runs/verify/20260102T030405Z
  coup check store/latest/history.edn --pages broken`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := cli.RunArgument(args)
			if err := checker.CanJudge(options.Model, nil); options.Model != "" && err != nil {
				return cli.Usagef("--model: %w", err)
			}
			if _, err := txn.FindLevel(options.Isolation); options.Isolation != "" && err != nil {
				return cli.Usagef("--isolation: %w", err)
			}
			if cmd.Flags().Changed("initial") {
				options.Initial = history.ParseScalar(initial)
				if err := checker.CanBegin(options.Model, options.Initial); options.Model != "" && err != nil {
					return cli.Usagef("--initial: %w", err)
				}
			}
			if isHistory(name) {
				return a.checkHistory(cmd.Context(), name, options, asJSON)
			}
			soak := name
			if found, err := cli.FindRun(folder, name); err == nil {
				soak = found
			}
			if runner.IsSoak(soak) {
				return a.checkSoak(cmd.Context(), soak, asJSON)
			}
			if info, err := os.Stat(name); err == nil && info.IsDir() && !cli.IsRun(name) {
				if asJSON {
					return cli.Usagef("--json: it is for one run or history, and not for a folder of them; `coup runs --json` lists runs")
				}
				return a.checkFolder(cmd.Context(), name, options)
			}
			for _, flag := range [][2]string{{"model", "a run says what its workload was"},
				{"isolation", "a run says what was promised"}, {"initial", "the registers of a run are absent at first"},
				{"pages", "a run keeps the pages of broken keys in its folder"}} {
				if f := cmd.Flags().Lookup(flag[0]); f.Changed && (f.Value.String() != "" || f.Name == "initial") {
					return cli.Usagef("--%s: it is for a history by itself; %s", flag[0], flag[1])
				}
			}
			dir, err := cli.FindSingleRun(folder, name)
			if err != nil {
				return cli.Usage(err)
			}
			t := a.terminal(cli.HumanOutput(asJSON))
			stopCtx, _, release := terminal.Interrupts(cmd.Context(), t)
			defer release()
			t.Step(runner.Step{Name: "check", State: runner.StepBegan})
			begun := time.Now()
			judged, err := report.Check(stopCtx, dir)
			if _, ok := errors.AsType[*report.UnwrittenError](err); err != nil && !ok {
				t.Step(runner.Step{Name: "check", State: runner.StepFailed, Took: time.Since(begun)})
				return fmt.Errorf("check %s: %w", terminal.RelativePath(dir), err)
			}
			t.Step(runner.Step{Name: "check", Detail: fmt.Sprintf("%d operations", judged.Stats.Invoked), State: runner.StepDone,
				Took: time.Since(begun)})
			t.Report(judged)
			t.Locations(dir, judged)
			return cli.Finish(judged.Verdict, err, asJSON, resultOf(dir, judged))
		},
	}
	cmd.Flags().StringVar(&folder, "results", folder, "folder that keeps runs")
	cmd.Flags().BoolVar(&asJSON, "json", false, cli.JSONUsage)
	cmd.Flags().StringVar(&options.Model, "model", "",
		"what the objects of FILE are; found out from their operations when not given")
	cmd.Flags().StringVar(&initial, "initial", "", "what each register, text, counter or account of FILE held when it began; nothing when not given")
	cmd.Flags().StringVar(&options.Isolation, "isolation", "",
		"level that the transactions of FILE were promised, such as serializable; strict-serializable when not given")
	cmd.Flags().BoolVar(&options.Search, "search", false, "have Porcupine alone judge registers, which may take very long")
	cmd.Flags().StringVar(&options.Pages, "pages", "",
		"folder for drawings of the broken keys of FILE; none are made when not given")
	return cmd
}

// checkSoak judges a soak by its records.
func (a *app) checkSoak(parent context.Context, dir string, asJSON bool) error {
	t := a.terminal(cli.HumanOutput(asJSON))
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	soaked, err := runner.CheckSoak(stopCtx, dir)
	if _, ok := errors.AsType[*report.UnwrittenError](err); err != nil && !ok {
		return fmt.Errorf("check %s: %w", terminal.RelativePath(dir), err)
	}
	printSoak(t, soaked, soaked.Repeat)
	return cli.Finish(soaked.Verdict, err, asJSON, soaked)
}

// modelsHelp lists the models, a line each.
func modelsHelp() string {
	var lines []string
	for _, m := range checker.Models() {
		lines = append(lines, fmt.Sprintf("  %-10s %s", m.Name, m.Summary))
	}
	return strings.Join(lines, "\n")
}
