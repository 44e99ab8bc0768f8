package command

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/version"
	"coup/internal/web"
	"coup/nemesis"
	"coup/raftlab/sweep"
	"coup/raftnode/actionlog"
	"coup/systems"
	"coup/systems/builtin"
	"coup/workload"
)

// runFlags are what the commands that run something share.
type runFlags struct {
	options     runner.Options
	environment string
	seed        string
	system      systems.System // that options.System names
	faults      faultFlags
	write       string            // a page, of a recipe
	dryRun      bool              // only say what would be done
	json        bool              // the result goes to standard output, and all else to standard error
	chosen      choice            // of faults
	possible    []nemesis.Fault   // of those, the ones that can be had
	drawn       []nemesis.Fault   // of these, the ones for which there is time
	left        []nemesis.LeftOut // the others
}

func newRun() *cobra.Command { return newRunFlags().command() }

func newRunFlags() *runFlags { return &runFlags{options: runner.Defaults()} }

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
		Args: noArguments,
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
	f.faults.bind(flags)
	flags.StringVar(&f.faults.upgradeTo, "upgrade-to", "",
		"for the fault rolling-upgrade: another `version`, such as etcd@v3.7.4, another file of the system, or the path of a program")
	flags.StringVar(&o.Recipe, "recipe", "",
		"a fixed schedule in place of faults that are drawn, such as growth (coup faults lists all)")
	flags.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	flags.BoolVar(&f.json, "json", false, jsonUsage)
	writeFlag(flags, &f.write, "with --recipe: page to write its figures into, between its markers")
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
	flags.IntVar(&o.ValueSize, "value-size", 0, "bytes of each value that clients write to registers (0: a few)")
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
	bindHosts(flags)
	bindDiskHelper(flags)
	flags.StringVar(&f.seed, "seed", "", "random `number` that decides the run (default: a new one each time)")
	flags.StringVar(&f.options.Results, "results", f.options.Results, "folder that keeps runs")
	flags.BoolVar(&f.options.ActionLog, "action-log", false,
		"log what each node does, in the run's folder, for coup diagram")
	flags.StringVar(&f.options.System, "system", ownName(),
		"system under test: "+builtin.Usage()+" (see docs/your-system.md)")
	flags.StringSliceVar(&f.options.Containers, "containers", nil,
		"containers that run already, by name: they are the nodes, and are left as they were")
	flags.StringVar(&f.options.Workload, "workload", "", workloadUsage())
	flags.StringVar(&f.options.Binary, "raftnode", "",
		"path of the raftnode binary (default: the one beside this program)")
}

// workloadUsage names the workloads.
func workloadUsage() string {
	return "what clients do: " + strings.Join(choices["workload"](), ", ") + " (coup run --help explains them)"
}

// workloadsHelp lists the workloads, a line each.
func workloadsHelp() string {
	var lines []string
	for _, w := range workload.All() {
		lines = append(lines, fmt.Sprintf("  %-10s %s", w.Name(), w.Summary()))
	}
	return strings.Join(lines, "\n")
}

// run does a whole run and ends with the exit code of its verdict. Everything that can be refused is
// refused before anything is started.
func (f *runFlags) run(cmd *cobra.Command) error {
	err := f.parse(cmd)
	if err != nil {
		return err
	}
	// A binary that is no good is told before an engine is asked for; that there is none, only where
	// one is needed.
	if cmd.Flags().Changed("raftnode") && f.environment != simulated {
		if f.options.Binary, err = prepareProgram(cmd.Context(), f.system, f.options.Binary); err != nil {
			return &usageError{err}
		}
	}
	environment, err := chooseFor(cmd.Context(), f.environment, f.system)
	if err != nil {
		return err
	}
	if err := f.fit(cmd, environment); err != nil {
		return err
	}
	f.options.Repeat = f.repeat(cmd, environment.name)
	if f.dryRun && f.json {
		return misuse("--json: a dry run has no result")
	}
	if f.dryRun {
		f.options.Environment = environment.name
		t := newTerminal(os.Stdout)
		t.header(cmd, f.options, environment.why)
		f.limits(t)
		t.plan(runner.PlanFaults(f.options, f.drawn), f.options)
		return nil
	}
	if err := f.enter(cmd.Context(), environment); err != nil {
		return err
	}
	t := newTerminal(forPeople(f.json))
	t.header(cmd, f.options, environment.why)
	if environment.doubt != nil {
		if err := environment.doubt(f.system); err != nil {
			t.say("%s", err.Error())
		}
	}
	f.limits(t)
	return f.play(cmd, environment, t)
}

// limits says which faults were left out, and what those that come do not do.
func (f *runFlags) limits(t *terminal) {
	t.leftOut(f.left)
	if !f.options.LoseUnsynced && slices.ContainsFunc(f.drawn, nemesis.Fault.Kills) {
		text := "a kill is no power failure here: what a node wrote stays, synced or not"
		if f.options.Environment == inDocker.name && !containers.DiskHelper {
			text += ". --disk-helper changes that"
		}
		t.say("%s", text)
	}
}

// parse makes options of the flags. What is wrong in every environment is refused.
func (f *runFlags) parse(cmd *cobra.Command) (err error) {
	o := &f.options
	if f.system, err = findSystem(o.System, o.Containers...); err != nil {
		return misuse("--system: %w", err)
	}
	o.Workload = systems.WorkloadOf(f.system, o.Workload)
	if err := countNodes(cmd.Context(), o, f.system, cmd.Flags().Changed("nodes")); err != nil {
		return &usageError{err}
	}
	if err := f.readFaults(cmd); err != nil {
		return &usageError{err}
	}
	if o.Seed, err = parseSeed(f.seed); err != nil {
		return err
	}
	if err := o.Validate(f.drawn); err != nil {
		return &usageError{err}
	}
	return sound(cmd, f.environment)
}

// build has the program that nodes run, and that which they are upgraded to: where they run there may be no network.
func (f *runFlags) build(ctx context.Context) (err error) {
	if f.options.Binary, err = prepareProgram(ctx, f.system, f.options.Binary); err != nil {
		return &usageError{err}
	}
	for _, fault := range f.drawn {
		if fault.Name != nemesis.RollingUpgrade {
			continue
		}
		if err := reporting(ctx, func(ctx context.Context) error {
			_, err := systems.Upgrade(ctx, f.system, fault.Value.Now)
			return err
		}); err != nil {
			return misuse("--upgrade-to: %w", err)
		}
	}
	return nil
}

// fit takes those faults that can be had in an environment, and makes room for them.
func (f *runFlags) fit(cmd *cobra.Command, e environment) error {
	o := &f.options
	var err error
	if o.Recipe == "" {
		if f.chosen, err = f.faults.choose(systems.Faults(f.system)...); err != nil {
			return err
		}
	}
	if e.name == simulated {
		err = f.simulated(cmd, f.chosen.troubles())
	} else {
		err = f.inReality(e.name)
	}
	if err != nil {
		return &usageError{err}
	}
	idle := e.dryRun(cmd.Context(), o.Nodes, f.system)
	if err := f.power(cmd, idle); err != nil {
		return err
	}
	if o.Recipe == "" {
		paced := cmd.Flags().Changed("interval") || o.SlowDown(f.system.Traits().Failover)
		if f.drawn, f.left, err = f.chosen.on(idle); err != nil {
			return err
		}
		f.possible = f.drawn
		chosen := cmd.Name() != "run" || cmd.Flags().Changed("duration")
		var late []nemesis.LeftOut
		overtime := o.Overtime
		f.drawn, late = o.Stretch(f.drawn, f.chosen.selection.Named, chosen, paced)
		if cmd.Flags().Changed("overtime") {
			o.Overtime = overtime
		}
		f.left = append(f.left, late...)
	}
	o.Faults = []string{}
	for _, fault := range f.drawn {
		o.Faults = append(o.Faults, nemesis.Spell(fault))
	}
	if err := o.Validate(f.drawn); err != nil {
		return &usageError{err}
	}
	return nil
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

// power refuses to promise that a kill loses what was not synced where it does not, and else asks for it.
func (f *runFlags) power(cmd *cobra.Command, idle cluster.Cluster) error {
	keeps := cluster.KeepsUnsynced(idle)
	if containers.DiskHelper && keeps != nil {
		return misuse("--disk-helper: %w", keeps)
	}
	if keeps != nil && f.options.LoseUnsynced && cmd.Flags().Changed("lose-unsynced") {
		return misuse("--lose-unsynced: a killed node of %s keeps all that it wrote, synced or not: leave it out (%w)",
			f.system.Name(), keeps)
	}
	if m, ok := idle.(cluster.MachineBreaker); f.options.PosixNames && (!ok || m.ByMachine(cluster.Disk) != nil) {
		return misuse("--lose-unsynced=posix: the disks there do not follow POSIX: use true, --env netns, or --disk-helper with containers")
	}
	f.options.LoseUnsynced = f.options.LoseUnsynced && keeps == nil
	return nil
}

// enter makes sure that the run can be kept, builds what nodes run, and goes where they will be.
func (f *runFlags) enter(ctx context.Context, e environment) error {
	if err := f.options.Writable(); err != nil {
		return &usageError{err}
	}
	if e.name != simulated {
		if err := f.build(ctx); err != nil {
			return err
		}
	}
	f.options.Environment = e.name
	return e.enter()
}

// play does the run, tells what came of it, and ends with the exit code of its verdict.
func (f *runFlags) play(cmd *cobra.Command, e environment, t *terminal) error {
	stopCtx, killCtx, release := interrupts(cmd.Context(), t)
	defer release()
	conclusion, err := f.conclude(stopCtx, killCtx, e, t)
	if err != nil {
		if _, ok := errors.AsType[*runner.OptionError](err); ok {
			return &usageError{err}
		}
		return err
	}
	t.conclude(conclusion, f.options, stopCtx.Err() != nil)
	unwritten := conclusion.Unwritten
	if f.write != "" {
		unwritten = errors.Join(unwritten, writeRecipe(f.write, f.options, conclusion.Report))
	}
	return ended(conclusion.Report.Verdict, unwritten, f.json, resultOf(conclusion.Dir, conclusion.Report))
}

// conclude does the run.
func (f *runFlags) conclude(stopCtx, killCtx context.Context, e environment,
	observer runner.Observer) (runner.Conclusion, error) {
	setup := runner.Setup{
		Options: f.options, Faults: f.drawn, System: f.system, Start: e.start, Observer: observer, Command: os.Args,
		Version: version.Self(),
	}
	if f.chosen.file != nil {
		setup.Keep = map[string][]byte{keptFile: f.chosen.file}
	}
	logged := func() error { return nil }
	if e.name == simulated {
		setup.Simulate = func(dir string) (runner.Simulation, error) {
			if !f.options.ActionLog {
				return sweep.NewWorld(f.options, false, nil)
			}
			file, err := os.Create(filepath.Join(dir, "actions.ndjson"))
			if err != nil {
				return nil, err
			}
			buffer := bufio.NewWriterSize(file, 1<<20)
			lines, failed := actionlog.NewWriter(buffer), error(nil)
			logged = func() error { return errors.Join(failed, buffer.Flush(), file.Close()) }
			return sweep.NewWorld(f.options, false, func(a actionlog.Action) { failed = cmp.Or(failed, lines.Write(a)) })
		}
	}
	conclusion, err := runner.Run(stopCtx, killCtx, setup)
	_ = web.WriteIndex(f.options.Results) // the run's own report has said it where nothing can be written
	if kept := logged(); kept != nil {
		conclusion.Unwritten = errors.Join(conclusion.Unwritten, fmt.Errorf("the action log could not be written: %w", kept))
	}
	return conclusion, err
}

// simulated makes the options those of a simulated run, and refuses what makes no sense there.
func (f *runFlags) simulated(cmd *cobra.Command, troubles []string) error {
	if f.options.Recipe != "" {
		return fmt.Errorf("--recipe: %s needs nodes that are stopped and that come and go: use --env %s",
			f.options.Recipe, named(realOf))
	}
	for _, flag := range []string{"raftnode", "node-flag", "lose-unsynced", "api", "reads", "sessions", "value-size"} {
		if cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s: there is no raftnode process in sim: leave it out, or use --env %s", flag, named(realOf))
		}
	}
	if f.system.Name() != "raftnode" {
		return fmt.Errorf("--system: the simulator runs raftnode only: use --env %s for %s", named(realOf), f.system.Name())
	}
	f.options.Trouble = troubles
	return checkStore(f.options.Store)
}

// inReality refuses what happens nowhere but in the simulator, and what the system cannot do.
func (f *runFlags) inReality(environment string) error {
	if f.options.Like != 0 {
		return fmt.Errorf("--like: there are no such settings in %s: leave it out, or use --env sim", environment)
	}
	if f.options.Store != "" {
		return fmt.Errorf("--store: nodes in %s always use pebble: leave it out, or use --env sim", environment)
	}
	err := f.system.Check(f.options.Settings())
	if silent, is := errors.AsType[*systems.ClientError](err); is && f.dryRun {
		fmt.Fprintf(os.Stderr, "coup: %v. A run would end here.\n", silent)
		return nil
	}
	return err
}

// parseSeed takes any unsigned 64-bit number; an empty string draws one.
func parseSeed(text string) (uint64, error) {
	if text == "" {
		var b [8]byte
		if _, err := rand.Read(b[:]); err != nil {
			return 0, fmt.Errorf("draw a seed: %w", err)
		}
		// Short enough to be read out and typed again.
		return binary.LittleEndian.Uint64(b[:]) % 1e9, nil
	}
	seed, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		return 0, misuse("--seed: %q is no number from 0 to 2^64-1", text)
	}
	return seed, nil
}

// repeat is the command line that runs the same again. What means something else elsewhere is spelled out.
func (f *runFlags) repeat(cmd *cobra.Command, environment string) string {
	if given := os.Getenv(process.RepeatVariable); given != "" {
		return given
	}
	faults := ""
	if f.chosen.file != nil || len(f.left) > 0 {
		faults = f.spelled(environment)
	}
	if cmd.Name() == "soak" { // its windows draw faults from what was chosen, and have those that were named
		faults = f.chosen.list
	}
	return repeat(cmd, environment, f.options.Seed, faults)
}

// spelled is how --faults takes just those that come: one by one or, where that is shorter, by what was left out.
// It does not name what every machine leaves out, with this system, environment and number of nodes.
func (f *runFlags) spelled(environment string) string {
	all, without := spell(f.drawn, f.options.Trouble), f.chosen.list
	for _, l := range f.left {
		never := l.Fault.Minimum > f.options.Nodes || environment == simulated ||
			l.Fault.Systems != "" && !f.system.Traits().Orders
		if !never || f.late(l) {
			without += ",-" + l.Fault.Name
		}
	}
	if _, err := nemesis.Choose(without, systems.Faults(f.system)...); err != nil || len(without) > len(all) {
		return all
	}
	return without
}

// late reports whether a fault was left out only since the run has no time for it.
func (f *runFlags) late(l nemesis.LeftOut) bool {
	return slices.ContainsFunc(f.possible, func(f nemesis.Fault) bool { return f.Name == l.Fault.Name })
}

// repeat is the command line that runs the same again, with these faults unless that is empty.
func repeat(cmd *cobra.Command, environment string, seed uint64, faults string) string {
	without := []string{"faults-file", "env", "seed", "dry-run", "resume"}
	if faults != "" {
		without = append(without, "faults")
	}
	line := lineOf(cmd, without...)
	if faults != "" {
		line = slices.Insert(line, 1, "--faults", quote(faults))
	}
	return strings.Join(append(line, "--env", environment, "--seed", fmt.Sprint(seed)), " ")
}

// lineOf is a command as it was typed, in a shell's words, without some of its flags.
func lineOf(cmd *cobra.Command, without ...string) []string {
	line := []string{cmd.CommandPath()}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		list, _ := f.Value.(pflag.SliceValue)
		switch {
		case slices.Contains(without, f.Name):
		case f.Value.Type() == "stringArray":
			for _, v := range list.GetSlice() {
				line = append(line, "--"+f.Name+"="+quote(v))
			}
		case list != nil:
			line = append(line, "--"+f.Name, quote(strings.Join(list.GetSlice(), ",")))
		case f.Value.Type() == "bool":
			line = append(line, "--"+f.Name+"="+f.Value.String())
		default:
			line = append(line, "--"+f.Name, quote(f.Value.String()))
		}
	})
	return line
}

// quote makes a word safe for a shell.
func quote(word string) string { return report.Quote(word) }

// plan prints when which fault would come. The times of a recipe only say in which order its steps follow.
func (t *terminal) plan(plan []nemesis.Planned, o runner.Options) {
	t.Printf("\n")
	for _, p := range plan {
		if o.Recipe != "" {
			t.Printf("  %3d. %s\n", p.ID, p.Fault)
			continue
		}
		t.Printf("  %7.1fs to %6.1fs  %s\n", p.At.Seconds(), p.HealAt.Seconds(), p.Fault)
	}
	if o.Overtime > 0 && len(plan) > 0 {
		t.say("The run goes on after that until each fault was tested, for %s at most.", format.Short(o.Overtime))
	}
	t.Printf("\nNothing was started. The plan is that of this command:\n  %s\n", o.Repeat)
}
