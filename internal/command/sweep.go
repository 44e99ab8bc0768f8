package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/cli"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/shard"
	"coup/internal/terminal"
	"coup/internal/web"
	"coup/raftlab/commands"
	"coup/raftlab/sweep"
)

// sweepFlags are what `coup sweep` is told.
type sweepFlags struct {
	commands.SweepFlags
	app  *app
	test string // the value of --run, for a sweep of a package
	json bool

	environment string
	results     string        // folder, on real nodes
	write       string        // page, likewise
	failedFirst bool          // likewise
	shard       string        // as it was typed
	record      *shard.Record // of a shard; nil for a whole sweep
}

func (a *app) newSweep() *cobra.Command {
	f := sweepFlags{app: a, SweepFlags: commands.SweepFlags{Options: sweep.Options{Seeds: 1000, Ops: sweep.DefaultOps}}}
	cmd := &cobra.Command{
		Use:   "sweep [PACKAGE]",
		Short: "Do many short runs, in the simulator on all cores",
		Long: `Do many short runs in the simulator, one for each seed, on all cores. The seed decides everything:
how many nodes there are, which of the faults come and when, how dense the load is, and what goes
wrong all along. After every step of every node Raft's invariants are checked, and at the end of a
run its history. A sweep stops at the first failure and says how to do that run again.

A sweep of 100 runs or more with all faults that never came to something that it should test, such
as an election or a snapshot, is inconclusive.

With --env netns or docker the runs are those of coup run on real nodes, of a minute or two each. Seeds decide
their size, load, faults and the nodes' settings. What did not pass is kept, with the command that does it again.

With a PACKAGE the runs are those of its test --run, which calls couptest.Simulate. Each has its own process, in
which a seed does the same again each time. The test's plan says all else.

With --shard 3/8 this machine does the third of eight parts of the seeds. auto takes the part from a Slurm
array, a parallel job of GitLab, or as auto/8 from an Indexed Job of Kubernetes. coup merge makes one
report of all.`,
		Example: `  coup sweep
  coup sweep --seeds 0 --budget 10m --keep-going
  coup sweep --first 4711 --seeds 1
  coup sweep --env netns --seeds 100 --workers 3 --keep-going
  coup sweep --first 1 --seeds 100000 --shard 3/8
  coup sweep ./store --run TestCluster`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return f.overTest(cmd, args[0])
			}
			if f.test != "" {
				return cli.Usagef("--run: name the package that has the test, too")
			}
			if f.environment != simulated {
				return f.onRealNodes(cmd)
			}
			for _, flag := range realOnly {
				if cmd.Flags().Changed(flag) {
					return cli.Usagef("--%s: it is for real nodes: --env netns or docker", flag)
				}
			}
			return f.run(cmd)
		},
	}
	flags := cmd.Flags()
	o := &f.Options
	flags.StringVar(&f.environment, "env", simulated, "where the nodes run: "+named(anyOf)+
		", or auto for the first that works")
	flags.StringVar(&f.First, "first", "",
		"seed of the first run, from which they count up, or today for one that is new every day (UTC); drawn when not given")
	flags.IntVar(&o.Seeds, "seeds", o.Seeds, "how many; 0 for as many as the budget allows")
	flags.DurationVar(&o.Budget, "budget", 0, "begin no run after that long; 0 for no limit")
	flags.StringVar(&f.Nodes, "nodes", "3-7", "nodes in a cluster: a number, or a range to draw from; 3-5 on real nodes")
	f.Faults.Bind(flags)
	flags.StringVar(&f.test, "run", "", "with a package: its test that calls couptest.Simulate, as `go test -run` has it")
	flags.StringVar(&o.Workload, "workload", "", cli.WorkloadUsage())
	flags.StringVar(&o.Store, "store", "", "what nodes keep their logs in: memory or pebble; memory when not given")
	flags.IntVar(&o.Ops, "ops", o.Ops, fmt.Sprintf("operations in a run, about; %d on real nodes", realOps))
	flags.IntVar(&o.Workers, "workers", 0, "runs at a time; 0 for one a core, and for one on real nodes")
	flags.BoolVar(&o.KeepGoing, "keep-going", false, "count failures instead of stopping at the first")
	flags.StringVar(&f.Only, "only", "",
		"what may fail a run: invariants, linearizability or liveness; all when not given")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON, and nothing else")
	flags.StringVar(&f.results, "results", runner.Defaults().Results,
		"folder that keeps its page and, on real nodes, the runs that did not pass")
	flags.StringVar(&f.shard, "shard", "",
		"do only this part of the seeds, such as 3/8; auto, or auto/8, for the one that the job's environment names")
	flags.BoolVar(&f.failedFirst, "failed-first", false,
		"on real nodes: begin with the seeds that did not pass in the last such sweep")
	cli.WriteFlag(flags, &f.write, "on real nodes: page to write what came of it into, between its markers")
	return cmd
}

func (f *sweepFlags) run(cmd *cobra.Command) error {
	everything, err := f.Parse()
	if err == nil {
		err = f.app.sound(cmd, f.environment)
	}
	if err != nil {
		return err
	}
	if err := f.divide(cmd, everything); err != nil {
		return err
	}
	// The very checkers that will judge every run must catch what is known to be broken.
	if err := checker.Canary(); err != nil {
		return fmt.Errorf("the checkers failed on a history whose verdict is known: %w", err)
	}
	t := f.app.terminal(cli.HumanOutput(f.json))
	commands.TuneGC()
	o, begun := f.Options, time.Now()
	stopCtx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	progress := func(sweep.Result) {}
	if !f.json {
		t.Printf("%s  first seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(o.First)))
		t.Wrapf("%s", f.Describe())
		progress = func(r sweep.Result) { t.Status(r.Took, commands.SweepStatus(r)) }
	}
	shrink := f.ShrinkCommand
	page := func(r sweep.Result, verdict checker.Verdict, reasons []string) report.Series {
		return commands.SweepPage(r, verdict, reasons, f.about(begun), f.RepeatCommand, shrink)
	}
	dir, failure := "", error(nil)
	if f.record == nil { // the page of all shards is that of coup merge
		dir, failure = keep(page(sweep.Result{First: o.First}, checker.Inconclusive, []string{notEnded}), f.results)
	}
	result := sweep.Sweep(stopCtx, o, progress)
	// What a shard did not come to, others may.
	verdict, reasons := commands.SweepVerdict(result, everything && f.record == nil, stopCtx.Err() != nil)
	var unwritten error
	if f.record != nil {
		text, err := json.Marshal(result)
		f.record.Sweep, f.record.Ended = text, result.Runs == f.record.Seeds
		unwritten = errors.Join(err, f.record.Write(f.results))
		result.Traces, result.Which = nil, nil
	}
	if dir != "" {
		failure = page(result, verdict, reasons).Write(dir)
		_ = web.WriteIndex(f.results) // the page itself has said it where nothing can be written
	}
	if failure != nil {
		cli.Warnf("%v", failure) // all of it is printed here, too
	}
	return finishSweep(t, swept{Verdict: verdict, Reasons: reasons, Result: result}, dir, f.json, unwritten, f.RepeatCommand, shrink)
}

// swept is what a sweep came to, for programs.
type swept struct {
	Verdict checker.Verdict `json:"verdict"`
	Reasons []string        `json:"reasons"`
	Missing *[]shard.Shard  `json:"missing,omitempty"` // of a sweep in shards
	sweep.Result
}

// finishSweep ends a sweep, whose page is in dir if it has one.
func finishSweep(t *terminal.Terminal, s swept, dir string, asJSON bool, unwritten error, again, shrink func(uint64) string) error {
	if !asJSON {
		commands.PrintSweep(t, s.Result, s.Verdict, s.Reasons, again, shrink)
		if dir != "" {
			t.Printf("\n  report  %s\n", terminal.RelativePath(report.Page(dir)))
		}
	}
	return cli.Finish(s.Verdict, unwritten, asJSON, s)
}
