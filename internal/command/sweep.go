package command

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/campaign/series"
	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/raftlab/commands"
	"coup/raftlab/sweep"
)

// sweepFlags holds the flags of `coup sweep`.
type sweepFlags struct {
	commands.SweepFlags
	app  *app
	test string // the value of --run, for a sweep of a package
	json bool

	system      string
	systemNote  string // see chooseSystem
	environment string
	results     string   // the results directory
	write       string   // page to update; real nodes only
	failedFirst bool     // real nodes only
	knownFile   string   // real nodes only
	ofRuns      []string // the flags that the sweep only passes on to its runs
	begun       time.Time
	shard       string        // the value of --shard
	record      *shard.Record // nil unless the sweep is a shard
}

func (a *app) newSweep() *cobra.Command {
	f := sweepFlags{app: a, Options: sweep.Options{Seeds: 1000, Ops: sweep.DefaultOps}}
	f.Faults.Warnf = a.warnf
	cmd := &cobra.Command{
		Use:   "sweep [PACKAGE]",
		Short: "Run many short tests, one per seed",
		Long: `Run many short tests, one per seed. A sweep stops at the first failure and prints the command that
reproduces it.

With --system, or beside a coup.toml, each seed is a coup run of that system, by default with the
default faults and ten seeds. Runs that do not pass are kept. They also take the flags of coup run for
the program, guarantees, clients and faults, such as --binary, --consistency and --duration.

With a PACKAGE, coup runs your Go test named by --run, which must call couptest.Simulate. Each seed
runs in its own process and is exactly reproducible. The test's Plan provides all other settings.

Otherwise, coup runs raftnode in the simulator on all cores. The seed determines the cluster size,
the faults and their timing, the load and the background faults. Raft's invariants are checked after
every step of every node, and the history at the end of each run. With the default settings, a sweep
of 100 or more runs is inconclusive if it never reached an event that so many runs must reach.

With --env netns or docker, each seed is a coup run of one or two minutes of raftnode. The seed
determines the cluster size, load, faults and node settings. Runs that do not pass are kept.

With --shard 3/8, this machine runs the third of eight shares of the seeds. --shard auto reads the
share from a Slurm array or a parallel GitLab job, and auto/8 from a Kubernetes Indexed Job. Use
coup merge to combine the shards into one report.`,
		Example: `  coup sweep
  coup sweep --system coup.toml --seeds 20 --workers 2
  coup sweep --seeds 0 --budget 10m --keep-going
  coup sweep --first 4711 --seeds 1
  coup sweep --env netns --seeds 100 --workers 3 --keep-going
  coup sweep --first 1 --seeds 100000 --shard 3/8
  coup sweep ./store --run TestCluster`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.begun = time.Now()
			if len(args) > 0 {
				return f.sweepTest(cmd, args[0])
			}
			if f.test != "" {
				return cli.Usagef("--run: also name the package that contains the test")
			}
			if err := f.chooseSystem(cmd); err != nil {
				return err
			}
			for _, flag := range f.ofRuns {
				if f.ofRaftnode() && cmd.Flags().Changed(flag) {
					return cli.Usagef("--%s: in a sweep of raftnode, the seed chooses the settings: omit it, or use coup run", flag)
				}
			}
			if f.environment != testbed.Simulator {
				return f.onRealNodes(cmd)
			}
			if flag := specOf(cmd).First(spec.NeedsKeptRuns); flag != "" {
				return cli.Usagef("--%s applies only to real nodes: use --env netns or docker", flag)
			}
			return f.run(cmd)
		},
	}
	flags := cmd.Flags()
	o := &f.Options
	flags.StringVar(&f.environment, "env", testbed.Simulator, "where the nodes run: "+testbed.Names(canSweep)+
		", or auto for the one that can test the most, which is the default except for raftnode")
	flags.StringVar(&f.system, "system", "", systemUsage)
	flags.StringVar(&f.First, "first", "",
		"first seed, from which seeds count up; today gives a new one each day (UTC) (default: random)")
	flags.IntVar(&o.Seeds, "seeds", o.Seeds, "number of seeds; 0 for as many as --budget allows")
	flags.DurationVar(&o.Budget, "budget", 0, "start no new run after this time; 0 for no limit")
	flags.StringVar(&f.Nodes, "nodes", "3-7", "cluster size: a number, or a range to choose from at random; 3-5 on real nodes")
	f.Faults.Bind(flags)
	flags.StringVar(&f.test, "run", "", "with a package: `pattern` that selects the test, as in go test -run")
	flags.StringVar(&o.Workload, "workload", "", cli.WorkloadUsage())
	flags.StringVar(&o.Store, "store", "", "storage for the nodes' logs: memory or pebble (default: memory)")
	flags.IntVar(&o.Ops, "ops", o.Ops, fmt.Sprintf("approximate number of operations per run; %d on real nodes", realOps))
	flags.IntVar(&o.Workers, "workers", 0, "number of parallel runs; 0 means one per core, or one in total on real nodes")
	flags.BoolVar(&o.KeepGoing, "keep-going", false, "count failures instead of stopping at the first")
	flags.StringVar(&f.Only, "only", "",
		"use only this check: invariants, linearizability or liveness (default: all)")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	flags.StringVar(&f.results, "results", runner.Defaults().Results,
		"directory for the report and, on real nodes, the runs that did not pass")
	flags.StringVar(&f.shard, "shard", "",
		"run only this share of the seeds, such as 3/8; auto or auto/8 reads the share from the CI job's environment")
	flags.BoolVar(&f.failedFirst, "failed-first", false,
		"on real nodes: start with the seeds that did not pass in the previous sweep")
	flags.StringVar(&f.knownFile, "known", "", "on real nodes: "+knownUsage)
	cli.WriteFlag(flags, &f.write, "on real nodes: update the generated results in this page")
	f.ofRuns = a.adoptRunFlags(cmd, passedToRuns)
	return cmd
}

// canSweep reports whether a sweep can start its own nodes in e. It has no flags that name existing ones.
func canSweep(e testbed.Environment) bool { return e.Disposable() || e.Name == testbed.Simulator }

func (f *sweepFlags) run(cmd *cobra.Command) error {
	everything, err := f.Parse()
	if err == nil {
		err = f.app.validate(f.environment)
	}
	if err != nil {
		return err
	}
	if err := f.divide(cmd, everything); err != nil {
		return err
	}
	t, begun := f.app.terminal(cli.HumanOutput(f.json)), time.Now()
	stopCtx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	var progress func(sweep.Result)
	if !f.json {
		f.printTitle(t, cmd)
		t.Wrapf("raftnode: %s", f.Describe())
		progress = func(r sweep.Result) { t.Status(r.Took, commands.SweepStatus(r)) }
	} else if f.systemNote != "" {
		cli.Warnf("%s", f.systemNote)
	}
	result, err := commands.Sweep{SweepFlags: &f.SweepFlags, Everything: everything, Results: f.results, Shard: f.record,
		About: func() rundir.Info { return f.about(cmd, begun) }, Suffix: f.app.raftnodeSuffix()}.Run(stopCtx, progress)
	if err != nil {
		return err
	}
	f.rememberSimulation(cmd, result)
	return result.Finish(t, f.json)
}

func (f *sweepFlags) printTitle(t *terminal.Terminal, cmd *cobra.Command) {
	t.Printf("%s  first seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()),
		t.Paint(terminal.Bold, fmt.Sprint(f.Options.First)))
	if f.systemNote != "" {
		t.Wrapf("%s", f.systemNote)
	}
}

// about returns a sweep's metadata, for its report and the list of runs.
func (f *sweepFlags) about(cmd *cobra.Command, begun time.Time) rundir.Info {
	options := map[string]any{
		"workload": f.Options.Workload, "nodes": f.Options.MaxNodes, "faults": strings.Split(f.FaultList, ","),
		"repeat": specOf(cmd).With("first", f.Options.First).Line(cmd.CommandPath()),
	}
	if !f.ofRaftnode() {
		options["system"] = f.system
	}
	return series.Info(f.environment, f.Options.First, begun, options)
}
