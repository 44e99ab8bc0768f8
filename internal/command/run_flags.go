package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/cli"
	"coup/internal/format"
	"coup/internal/runner"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/builtin"
	"coup/workload"
)

// runFlags are what the commands that run something share.
type runFlags struct {
	app         *app
	options     runner.Options
	environment string
	seed        string
	system      systems.System // that options.System names
	faults      cli.FaultFlags
	write       string            // a page, of a recipe
	dryRun      bool              // only say what would be done
	json        bool              // the result goes to standard output, and all else to standard error
	chosen      cli.FaultChoice   // of faults
	possible    []nemesis.Fault   // of those, the ones that can be had
	drawn       []nemesis.Fault   // of these, the ones for which there is time
	left        []nemesis.LeftOut // the others
}

func (a *app) newRun() *cobra.Command { return a.newRunFlags().command() }

func (a *app) newRunFlags() *runFlags { return &runFlags{app: a, options: runner.Defaults()} }

func (f *runFlags) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run a workload under faults, and check it",
		Long: `Start a cluster, run a workload on it while faults come and go, heal everything, read everything a
last time, check the history, and answer with a verdict and the evidence.

What clients do is a workload:

` + workloadsHelp(),
		Example: `  coup run --duration 10m
  coup run --env netns --nodes 3 --faults kill-leader,split --seed 42
  coup run --faults network,-slow,loss=10%,split:2
  coup run --faults all,disk,clock,messages --overlap
  coup run --env netns --faults disk,clock,messages,rest
  coup run --env netns --reads follower --sessions
  coup run --faults membership,stop
  coup run --recipe growth
  coup run --faults none --rate 1000`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if strings.HasSuffix(err.Error(), "--recipe") {
			_, none := nemesis.FindRecipe("")
			return fmt.Errorf("%w: %w", err, none)
		}
		return flagError(cmd, err)
	})
	flags := cmd.Flags()
	f.bindCommon(flags)
	o := &f.options
	f.faults.List = nemesis.Default
	f.faults.Bind(flags)
	flags.StringVar(&f.faults.UpgradeTo, "upgrade-to", "",
		"for the fault rolling-upgrade: another `version`, such as etcd@v3.7.4, another file of the system, or the path of a program")
	flags.StringVar(&o.Recipe, "recipe", "",
		"a fixed schedule in place of faults that are drawn, such as growth (coup faults lists all)")
	flags.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	flags.BoolVar(&f.json, "json", false, cli.JSONUsage)
	cli.WriteFlag(flags, &f.write, "with --recipe: page to write its figures into, between its markers")
	flags.IntVar(&o.Nodes, "nodes", o.Nodes, "nodes in the cluster")
	flags.DurationVar(&o.Duration, "duration", o.Duration,
		"how long the workload lasts, warm-up included; then up to --overtime (default: as long as each fault needs, and at least "+
			format.Short(o.Duration)+")")
	flags.Lookup("duration").DefValue = "0s" // told above
	flags.DurationVar(&o.Overtime, "overtime", o.Overtime,
		"how much longer the run may go on, until each fault was tested; in sim four times as long (default: as long again)")
	flags.DurationVar(&o.WarmUp, "warm-up", o.WarmUp, "how long it lasts before the first fault")
	flags.Float64Var(&o.Rate, "rate", o.Rate, "operations a second, of all clients together")
	flags.IntVar(&o.Concurrency, "concurrency", o.Concurrency, "clients")
	flags.IntVar(&o.Keys, "keys", o.Keys, "keys in use at a time")
	flags.DurationVar(&o.Interval, "interval", o.Interval, "from one fault to the next, on average (default: "+
		format.Short(o.Interval)+", or less if there are many faults)")
	flags.Lookup("interval").DefValue = "0s"
	flags.DurationVar(&o.Window, "window", o.Window, "how long each fault lasts, on average (0: chosen from --interval)")
	flags.BoolVar(&o.Overlap, "overlap", false, overlapUsage)
	flags.DurationVar(&o.OpTimeout, "op-timeout", o.OpTimeout, "how long a client waits for an answer")
	flags.StringVar(&o.API, "api", o.API, "by which API clients ask nodes: http or grpc")
	flags.StringVar(&o.Reads, "reads", o.Reads,
		"how clients read: linearizable, follower (the node that is asked answers itself), lease (by the leader's lease) or mixed")
	flags.BoolVar(&o.Sessions, "sessions", false,
		"clients change registers in sessions, and send again what they get no answer to")
	flags.IntVar(&o.ValueSize, "value-size", 0,
		"size in bytes of every register value, if the client declares large-values (default: sizes vary)")
	flags.StringVar(&o.Isolation, "isolation", "",
		"level that transactions are held to, such as serializable (default: what the system promises)")
	flags.BoolVar(&o.StopAtViolation, "stop-at-violation", false, "end the run as soon as its history is not linearizable")
	flags.Var((*unsynced)(o), "lose-unsynced",
		"a killed node loses what it has not synced, as by a power failure: true, false, or posix, by whose rules a new file needs its folder synced, too")
	flags.Lookup("lose-unsynced").NoOptDefVal = "true"
	flags.StringVar(&o.Name, "name", o.Name, "name of the run's folder in the results folder")
	flags.Uint64Var(&o.Like, "like", 0,
		"in sim: how often each trouble comes and how nodes are set up are those of this `seed` (default: of --seed)")
	flags.StringVar(&o.Store, "store", "", "in sim: what nodes keep their logs in, memory or pebble (default: memory)")
	flags.StringArrayVar(&o.NodeFlags, "node-flag", nil, "a further argument for every node; may be repeated")
	return cmd
}

// dryRunUsage is what --dry-run does.
const dryRunUsage = "print the plan of the run, and start nothing"

// overlapUsage is what --overlap does.
const overlapUsage = "let faults of different classes (network, process, disk, clock, membership) overlap: each class has a schedule of its own"

// bindCommon are the flags that `coup verify` has too.
func (f *runFlags) bindCommon(flags *pflag.FlagSet) {
	flags.StringVar(&f.environment, "env", "auto", "where the nodes run: "+named(anyOf)+
		", or auto for the first that works")
	f.app.bindHosts(flags)
	f.app.bindDiskHelper(flags)
	flags.StringVar(&f.seed, "seed", "", "random `number` that decides the run (default: a new one each time)")
	flags.StringVar(&f.options.Results, "results", f.options.Results, "folder that keeps runs")
	flags.BoolVar(&f.options.ActionLog, "action-log", false,
		"log what each node does, in the run's folder, for coup diagram")
	flags.StringVar(&f.options.System, "system", f.app.ownName(),
		"system under test: "+builtin.Usage()+" (see docs/your-system.md)")
	flags.StringSliceVar(&f.options.Containers, "containers", nil,
		"containers that run already, by name: they are the nodes, and are left as they were")
	flags.StringVar(&f.options.Workload, "workload", "", cli.WorkloadUsage())
	flags.StringVar(&f.options.Mix, "mix", runner.FullMix,
		"full adds targeted readers, many keys, varied values and deletes to the workload; basic does not")
	flags.StringVar(&f.options.Binary, "raftnode", "",
		"path of the raftnode binary (default: the one beside this program)")
}

// workloadsHelp lists the workloads, a line each.
func workloadsHelp() string {
	var lines []string
	for _, w := range workload.All() {
		lines = append(lines, fmt.Sprintf("  %-10s %s", w.Name(), w.Summary()))
	}
	return strings.Join(lines, "\n")
}

// unsynced is the flag of what a killed node loses.
type unsynced runner.Options

func (u *unsynced) String() string {
	if u.PosixNames {
		return "posix"
	}
	return strconv.FormatBool(u.LoseUnsynced)
}

func (u *unsynced) Set(value string) (err error) {
	if u.PosixNames = value == "posix"; u.PosixNames {
		value = "true"
	}
	if u.LoseUnsynced, err = strconv.ParseBool(value); err != nil {
		return errors.New("use true, false or posix")
	}
	return nil
}

// Type has the flag's help look like that of other switches.
func (u *unsynced) Type() string { return "bool" }
