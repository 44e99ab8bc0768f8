package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/internal/results/failurerecord"
	"coup/internal/run/runner"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// runFlags holds the flags and state that all commands that start a run share.
type runFlags struct {
	launch.Run
	subject      *failurerecord.Subject // nil unless the run feeds the record of failures
	app          *app
	environment  string
	seed         string
	systemNote   string // see useLocalSystem
	faults       cli.FaultFlags
	faultsFile   string
	chosen       cli.FaultChoice // the user's fault selection
	write        string          // page to update with a recipe's results
	dryRun       bool            // only print the plan
	json         bool            // print the result as JSON, and all else to standard error
	verbose      bool            // print every step, fault and checker
	minimize     bool            // minimize the failures of the run
	assignment   string          // see launch.AssignmentFlag
	knownFile    string
	noBackground bool // the simulator injects no background faults of its own
	// searches is set for `coup run`, which adapts its length, its clusters and its faults to the system and to earlier
	// runs. The other commands that share these flags do exactly what their settings say.
	searches bool
	verifies bool // it is `coup verify`
	grows    bool // the run adds clusters if the machine has room for them
}

func (a *app) newRun() *cobra.Command { return a.newRunFlags().command() }

func (a *app) newRunFlags() *runFlags {
	return &runFlags{app: a, Run: launch.New(&a.Testbed)}
}

func (f *runFlags) command() *cobra.Command {
	f.searches = true
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Test a system under faults",
		Long: `Start a cluster, and run client operations on it while faults are injected and healed. Then check the
history and report a verdict. To test your own system, run "coup init" first: without --system, coup
tests the system in ./coup.toml, or else raftnode, the Raft node that comes with coup.

A pass means that no violation was found in what was tested, and the verdict lists what was not.
After a failure, "coup report" shows the evidence, "coup replay" reproduces it, and "coup bisect"
finds the fewest faults that cause it.`,
		Example: `  coup run --system coup.toml                                # your system, for a minute
  coup run --system coup.toml --faults none --duration 20s   # check your client first
  coup run --system coup.toml --duration 10m                 # more faults, and more tries of each
  coup run --system coup.toml --workers 4                    # four clusters at once, on four CPUs
  coup run --system etcd --nodes 3                           # a product that comes with coup
  coup run --system etcd --faults kill-leader,split          # only these faults`,
		Args:    cli.NoArguments,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return f.useLocalSystem(cmd) },
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.runAndMinimize(cmd) },
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if strings.HasSuffix(err.Error(), "--recipe") {
			_, none := catalogue.FindRecipe("")
			return fmt.Errorf("%w: %w", err, none)
		}
		return flagError(cmd, err)
	})
	flags := cmd.Flags()
	groupFlags(cmd)
	f.bindCommon(flags, testbed.Any)
	f.app.bindEndpoints(flags)
	o := &f.Options
	f.faults.List = catalogue.Default
	f.bindFaults(flags)
	flags.StringVar(&f.faults.UpgradeTo, "upgrade-to", "",
		"target `version` of the fault rolling-upgrade: a release such as etcd@v3.7.4, another system file, or the path of a binary")
	flags.StringVar(&o.Recipe, "recipe", "",
		"follow a fixed schedule such as growth instead of random faults (see coup faults)")
	flags.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	flags.BoolVar(&f.json, "json", false, cli.JSONUsage)
	cli.WriteFlag(flags, &f.write, "with --recipe: update the generated figures in this page")
	flags.IntVar(&o.Nodes, "nodes", o.Nodes, "number of nodes")
	flags.DurationVar(&o.Duration, "duration", o.Duration,
		"how long clients work (default: "+format.Short(o.Duration)+", or longer if the faults need it)")
	flags.Lookup("duration").DefValue = "0s" // hide the default, which the usage text explains
	flags.DurationVar(&o.Overtime, "overtime", o.Overtime,
		"extra time allowed for retrying untested faults; four times as much in sim (default: at least --duration, "+
			"and at least 1m with the default faults)")
	flags.DurationVar(&o.WarmUp, "warm-up", o.WarmUp, "time before the first fault (default: "+format.Short(o.WarmUp)+
		", or less in a default run once the nodes serve)")
	flags.Lookup("warm-up").DefValue = "0s"
	flags.Float64Var(&o.Rate, "rate", o.Rate,
		"total operations per second across all clients; unless it is set, coup varies it, and lowers it for a slow system")
	f.bindClients(flags)
	flags.DurationVar(&o.Interval, "interval", o.Interval, "average time from one fault to the next (default: "+
		format.Short(o.Interval)+", or less if there are many faults)")
	flags.Lookup("interval").DefValue = "0s"
	flags.DurationVar(&o.Window, "window", o.Window, "average length of a fault (0: derived from --interval)")
	flags.BoolVar(&o.Overlap, "overlap", false, overlapUsage)
	flags.BoolVar(&o.Sessions, "sessions", false,
		"write in client sessions, and retry writes that get no response")
	flags.BoolVar(&o.StopAtViolation, "stop-at-violation", false,
		"stop the run as soon as any checker finds a violation (default: true without --duration or --keep-going)")
	f.bindSearch(flags)
	f.bindConfiguration(flags)
	flags.BoolVar(&f.minimize, "minimize", false,
		"after a failure, find the fewest faults that cause it, as coup bisect does")
	flags.StringVar(&o.Name, "name", o.Name, "name under which the run is stored in the results directory")
	flags.Uint64Var(&o.Like, "like", 0,
		"in sim: take background fault rates and node settings from this `seed` (default: --seed)")
	flags.StringVar(&o.Store, "store", "", "in sim: storage for the nodes' logs, memory or pebble (default: memory)")
	return cmd
}

// systemUsage is the help text of --system.
const systemUsage = "system under test: a TOML file that describes yours, or a name from coup systems, such as etcd"

// dryRunUsage is the help text of --dry-run.
const dryRunUsage = "print the plan, and why faults are skipped, without starting anything"

// overlapUsage is the help text of --overlap.
const overlapUsage = "let faults of different classes, such as network and disk, overlap, each on its own schedule"

// bindCommon adds the flags that run, verify and soak share. usable selects the environments that the help lists.
func (f *runFlags) bindCommon(flags *pflag.FlagSet, usable func(testbed.Environment) bool) {
	flags.StringVar(&f.environment, "env", "auto", "where the nodes run: "+testbed.Names(usable)+
		", or auto for the one that can test the most")
	f.app.bindHosts(flags)
	f.app.bindPods(flags)
	f.app.bindDiskHelper(flags)
	f.bindVerbose(flags)
	flags.StringVar(&f.seed, "seed", "", "`number` from which coup derives its random choices (default: $COUP_SEED, or random)")
	flags.StringVar(&f.Options.Results, "results", f.Options.Results, "directory that holds runs")
	flags.BoolVar(&f.Options.ActionLog, "action-log", false,
		"record every node's actions in the run directory, for coup diagram")
	flags.StringVar(&f.Options.System, "system", f.app.OwnName(), systemUsage)
	flags.StringSliceVar(&f.Options.Containers, "containers", nil,
		"use these running containers as the nodes; they are restored to their original state afterward")
	flags.StringVar(&f.Options.Workload, "workload", "", cli.WorkloadUsage())
	flags.StringVar(&f.Options.Consistency, "consistency", "",
		"guarantee of registers and sets, such as stale-reads=5s or failover-loss (default: what the system declares)")
	flags.StringVar(&f.Options.Mix, "mix", runner.FullMix,
		"full adds targeted readers, many keys, varied values and deletes to the workload; basic does not")
	flags.StringVar(&f.Options.Binary, "binary", "",
		"`path` of the program that the nodes run, in place of the system's own")
}

// bindClients adds the flags for the load that run and soak share.
func (f *runFlags) bindClients(flags *pflag.FlagSet) {
	o := &f.Options
	flags.IntVar(&o.Concurrency, "concurrency", o.Concurrency, "number of concurrent clients")
	flags.IntVar(&o.Keys, "keys", o.Keys, "number of keys in use at a time")
	flags.IntVar(&o.ValueSize, "value-size", 0,
		"size in bytes of every register value, if the client declares large-values (default: sizes vary)")
	flags.StringVar(&o.API, "api", o.API, "API that clients use: http or grpc")
	flags.StringVar(&o.Reads, "reads", o.Reads,
		"read mode: linearizable, follower (served by the node that receives the request), "+
			"lease (served under the leader's lease) or mixed")
}

// bindConfiguration adds the flags for nodes and clients that run and soak share.
func (f *runFlags) bindConfiguration(flags *pflag.FlagSet) {
	o := &f.Options
	flags.DurationVar(&o.OpTimeout, "op-timeout", o.OpTimeout, "how long a client waits for a response")
	flags.StringVar(&o.Isolation, "isolation", "",
		"isolation level to check, such as serializable (default: the level that the system declares)")
	flags.Var((*unsynced)(o), "lose-unsynced",
		"a killed node loses unsynced writes, as in a power loss: true, false, or the rules ext4, xfs or posix, in which a new file also needs an fsync of its directory")
	flags.Lookup("lose-unsynced").NoOptDefVal = "true"
	flags.StringArrayVar(&o.NodeFlags, "node-flag", nil, "extra argument for every node; may be repeated")
	flags.StringArrayVar(&o.Vary, "vary", nil,
		"NAME=VALUE fixes a setting that each cluster of a default run otherwise chooses; may be repeated")
}

func (f *runFlags) bindVerbose(flags *pflag.FlagSet) {
	flags.BoolVarP(&f.verbose, "verbose", "v", false,
		"print all details, such as faults, statistics and each checker's result")
}

// workloadsHelp lists the workloads, one per line.
func workloadsHelp() string {
	var lines []string
	for _, w := range workload.All() {
		lines = append(lines, fmt.Sprintf("  %-10s %s", w.Name(), w.Summary()))
	}
	return strings.Join(lines, "\n")
}

// unsynced is the pflag.Value of --lose-unsynced, which sets LoseUnsynced, PosixNames and FileSystem.
type unsynced runner.Options

func (u *unsynced) String() string {
	if u.PosixNames {
		return "posix"
	}
	if u.LoseUnsynced && u.FileSystem != "" {
		return u.FileSystem
	}
	return strconv.FormatBool(u.LoseUnsynced)
}

func (u *unsynced) Set(value string) (err error) {
	value = plaintext.Canonical(value, "posix", cluster.Ext4, cluster.XFS)
	switch u.PosixNames, u.FileSystem = false, ""; value {
	case "posix":
		u.PosixNames, value = true, "true"
	case cluster.Ext4, cluster.XFS:
		u.FileSystem, value = value, "true"
	}
	if u.LoseUnsynced, err = strconv.ParseBool(value); err != nil {
		return errors.New("use true, false, ext4, xfs or posix")
	}
	return nil
}

// Type returns "bool", so that help shows the flag as a switch.
func (u *unsynced) Type() string { return "bool" }
