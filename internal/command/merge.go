package command

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker/record"
	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/web"
	"coup/internal/run/runner"
	"coup/raftlab/commands"
)

func (a *app) newMerge() *cobra.Command {
	var missing, asJSON bool
	cmd := &cobra.Command{
		Use:   "merge [DIR...]",
		Short: "Merge the shards of a sweep or batch into one report",
		Long: `Merge the shards of coup sweep or coup batch into one report with one verdict. Each DIR is the
results directory of one or more shards, and defaults to results. The report has the same failures
and the same trace as if one machine had run every seed.

A missing or killed shard makes the verdict inconclusive; --run-missing runs such shards here
first. Only the latest job counts, so results from an earlier night are ignored.`,
		Example: `  coup merge /mnt/results
  coup merge shard-* --run-missing`,
		RunE: func(cmd *cobra.Command, dirs []string) error {
			if len(dirs) == 0 {
				dirs = []string{runner.Defaults().Results}
			}
			t := a.terminal(cli.HumanOutput(asJSON))
			all, left, err := readShards(dirs)
			if err != nil {
				return err
			}
			for _, why := range left {
				t.Wrapf("ignored: %s", why)
			}
			if lost := shard.Missing(all); missing && len(lost) > 0 {
				stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
				defer release()
				for _, s := range lost {
					if stopCtx.Err() != nil {
						break
					}
					t.Printf("shard %s is missing; running it now\n", s)
					if err := all[0].RunOther(stopCtx, killCtx, s, dirs[0]); err != nil {
						return err
					}
				}
				if all, _, err = readShards(dirs); err != nil {
					return err
				}
			}
			printShards(t, all)
			if err := shard.MergeFailures(all, dirs[0]); err != nil {
				cli.Warnf("warning: %v", err)
			}
			defer func() { _ = web.WriteIndex(dirs[0]) }() // the merged report already covers write errors
			return a.printMerged(t, all, dirs[0], asJSON)
		},
	}
	cmd.Flags().BoolVar(&missing, "run-missing", false,
		"run missing shards here, one at a time, and store their results in the first DIR")
	cmd.Flags().BoolVar(&asJSON, "json", false, cli.JSONUsage)
	return cmd
}

func readShards(dirs []string) ([]shard.Record, []string, error) {
	all, left, err := shard.Read(dirs)
	if err == nil && len(left) > 0 && len(all) == 0 {
		err = errors.New(left[0])
	}
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("no shard results were found in %s: create them with `coup sweep --shard`", strings.Join(dirs, ", "))
	}
	for _, r := range all {
		_, unreadable := commands.SweepOfShard(r)
		err = cmp.Or(err, unreadable)
	}
	if err != nil {
		return nil, nil, cli.Usage(err)
	}
	return all, left, nil
}

// printShards prints one row per shard.
func printShards(t *terminal.Terminal, all []shard.Record) {
	rows := [][]string{{"shard", "first seed", "seeds or cells", "failed", "took", "on"}}
	for _, r := range all {
		failed, took := "killed or still running", time.Duration(0)
		switch {
		case r.Sweep != nil:
			done, _ := commands.SweepOfShard(r) // readShards has validated it
			failed, took = format.Count(done.Failed), done.Took
		case r.Cells != nil:
			failed, took = fmt.Sprint(len(r.Cells.Broken())), r.Cells.Took
		case r.Series != nil:
			failed, took = format.Count(len(r.Series.Runs)-r.Series.Tally()[record.Pass]), r.Series.Took
		}
		if !r.Ended && (r.Sweep != nil || r.Series != nil || r.Cells != nil) {
			failed += ", incomplete"
		}
		if r.Resumed > 0 {
			failed += "; resumed " + format.Of(r.Resumed, "time")
		}
		if r.Times > 1 {
			failed += fmt.Sprintf("; started %d times, and every failure counts", r.Times)
		}
		rows = append(rows, []string{r.Shard.String(), fmt.Sprint(r.First), format.Count(r.Seeds), failed,
			format.Time(took), r.Machine})
	}
	t.Printf("%s\n", t.Table(rows))
}

// printMerged prints the merged result of all shards and returns its exit code.
func (a *app) printMerged(t *terminal.Terminal, all []shard.Record, results string, asJSON bool) error {
	lost := []string{}
	for _, s := range shard.Missing(all) {
		command := all[0].CommandOf(s, results).Line(string(t.Program) + " " + all[0].Command[0])
		lost = append(lost, fmt.Sprintf("Shard %s is missing: %s", s, command))
	}
	if all[0].Command[0] == "batch" {
		merged, dir, unwritten := shard.WriteCells(all, results)
		printBatch(t, merged, dir)
		for _, line := range lost {
			t.Printf("  - %s\n", t.Hanging(line, 4))
		}
		return cli.Finish(merged.Verdict, unwritten, asJSON, merged)
	}
	if merged, ok := shard.MergeSeries(all); ok {
		t.Printf("%s\n  %s\n\n", t.Table(merged.Kinds()), merged.Summary())
		for i, run := range merged.Runs {
			if run.Verdict != record.Pass {
				t.Printf("%s", a.seriesLine(run, run.Took, i+1))
			}
		}
		t.Printf("%s", t.Headline(merged.Verdict, merged.Outcome().Meaning()))
		for _, line := range lost {
			t.Printf("  - %s\n", t.Hanging(line, 4))
		}
		return cli.Finish(merged.Verdict, shard.WriteSeries(all, merged, results), asJSON, merged)
	}
	merged, err := commands.MergeSweeps(all, lost, results, a.raftnodeSuffix())
	if err != nil {
		return cli.Usage(err)
	}
	return merged.Finish(t, asJSON)
}
