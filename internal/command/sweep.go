package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/shard"
	"coup/internal/web"
	"coup/nemesis"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
	"coup/workload"
)

// sweepFlags are what `coup sweep` is told.
type sweepFlags struct {
	options sweep.Options
	nodes   string
	choose  faultFlags
	faults  string // as they are spelled
	test    string // of a package that is named
	first   string
	only    string
	json    bool

	environment string
	results     string        // folder, on real nodes
	write       string        // page, likewise
	failedFirst bool          // likewise
	shard       string        // as it was typed
	record      *shard.Record // of a shard; nil for a whole sweep
}

func newSweep() *cobra.Command {
	f := sweepFlags{options: sweep.Options{Seeds: 1000, Ops: sweep.DefaultOps}}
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

With a PACKAGE the runs are those of its test --run, which calls coup.Simulate. Each has a process of its own, in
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
		Args: oneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return f.overTest(cmd, args[0])
			}
			if f.test != "" {
				return misuse("--run: name the package that has the test, too")
			}
			if f.environment != simulated {
				return f.onRealNodes(cmd)
			}
			for _, flag := range realOnly {
				if cmd.Flags().Changed(flag) {
					return misuse("--%s: it is for real nodes: --env netns or docker", flag)
				}
			}
			return f.run(cmd)
		},
	}
	flags := cmd.Flags()
	o := &f.options
	flags.StringVar(&f.environment, "env", simulated, "where the nodes run: "+named(anyOf)+
		", or auto for the first that works")
	flags.StringVar(&f.first, "first", "",
		"seed of the first run, from which they count up, or today for one that is new every day (UTC); drawn when not given")
	flags.IntVar(&o.Seeds, "seeds", o.Seeds, "how many; 0 for as many as the budget allows")
	flags.DurationVar(&o.Budget, "budget", 0, "begin no run after that long; 0 for no limit")
	flags.StringVar(&f.nodes, "nodes", "3-7", "nodes in a cluster: a number, or a range to draw from; 3-5 on real nodes")
	f.choose.bind(flags)
	flags.StringVar(&f.test, "run", "", "with a package: its test that calls coup.Simulate, as `go test -run` has it")
	flags.StringVar(&o.Workload, "workload", "", workloadUsage())
	flags.StringVar(&o.Store, "store", "", "what nodes keep their logs in: memory or pebble; memory when not given")
	flags.IntVar(&o.Ops, "ops", o.Ops, fmt.Sprintf("operations in a run, about; %d on real nodes", realOps))
	flags.IntVar(&o.Workers, "workers", 0, "runs at a time; 0 for one a core, and for one on real nodes")
	flags.BoolVar(&o.KeepGoing, "keep-going", false, "count failures instead of stopping at the first")
	flags.StringVar(&f.only, "only", "",
		"what may fail a run: invariants, linearizability or liveness; all when not given")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON, and nothing else")
	flags.StringVar(&f.results, "results", runner.Defaults().Results,
		"folder that keeps its page and, on real nodes, the runs that did not pass")
	flags.StringVar(&f.shard, "shard", "",
		"do only this part of the seeds, such as 3/8; auto, or auto/8, for the one that the job's environment names")
	flags.BoolVar(&f.failedFirst, "failed-first", false,
		"on real nodes: begin with the seeds that did not pass in the last such sweep")
	writeFlag(flags, &f.write, "on real nodes: page to write what came of it into, between its markers")
	return cmd
}

// today is the word for a first seed that all machines agree on, and that no other day has.
const today = "today"

// sweepGarbage is from where on a sweep collects its garbage more often.
const sweepGarbage = 2 << 30

// count reads and checks what is a number: the size of clusters and of the sweep.
func (f *sweepFlags) count() (err error) {
	o := &f.options
	if f.first == today {
		f.first = time.Now().UTC().Format("20060102") + "000000000"
	}
	if o.First, err = parseSeed(f.first); err != nil {
		return misuse("--first: %q is no number from 0 to 2^64-1", f.first)
	}
	low, high, isRange := strings.Cut(f.nodes, "-")
	if !isRange {
		high = low
	}
	if _, err := workload.Find(o.Workload); err != nil {
		return misuse("--workload: %v", err)
	}
	var failed [2]error
	o.MinNodes, failed[0] = strconv.Atoi(low)
	o.MaxNodes, failed[1] = strconv.Atoi(high)
	switch {
	case failed[0] != nil || failed[1] != nil || o.MinNodes < 3 || o.MaxNodes > 25 || o.MinNodes > o.MaxNodes:
		return misuse("--nodes: %q: it must be a number from 3 to 25, or two such with a dash between", f.nodes)
	case o.Seeds < 0:
		return misuse("--seeds: %d: it cannot be negative", o.Seeds)
	case o.Budget < 0:
		return misuse("--budget: %v: it cannot be negative", o.Budget)
	case o.Seeds == 0 && o.Budget == 0:
		return misuse("--seeds: 0 needs a --budget: it would never end")
	case o.Ops < 100 || o.Ops > 1_000_000:
		return misuse("--ops: %d: it must be from 100 to 1000000", o.Ops)
	case o.Workers < 0 || o.Workers > 1000:
		return misuse("--workers: %d: it must be from 1 to 1000, or 0 for one a core", o.Workers)
	}
	return nil
}

// parse reads what a sweep in the simulator takes.
func (f *sweepFlags) parse() (everything bool, err error) {
	o := &f.options
	if err := f.count(); err != nil {
		return false, err
	}
	chosen, err := f.choose.choose()
	if err != nil {
		return false, err
	}
	f.faults, o.Troubles = chosen.list, chosen.troubles()
	// What is asked for by its name must be possible in each run.
	if _, _, err := chosen.on(sim.DryRun(o.MinNodes)); err != nil {
		return false, err
	}
	if o.Faults, _, err = chosen.on(sim.DryRun(o.MaxNodes)); err != nil {
		return false, err
	}
	if err := checkStore(o.Store); err != nil {
		return false, &usageError{err}
	}
	if o.Only = sweep.Check(f.only); f.only != "" && !slices.Contains(sweep.Checks(), o.Only) {
		return false, misuse("--only: %q: it must be invariants, linearizability or liveness", f.only)
	}
	possible := slices.DeleteFunc(nemesis.All(),
		func(f nemesis.Fault) bool { return f.Check(sim.DryRun(o.MaxNodes)) != nil })
	// Other clients neither list keys nor watch them, however many runs there are.
	usual := cmp.Or(o.Workload, workload.Default) == workload.Default
	return usual && len(o.Faults) == len(possible) && len(o.Troubles) == len(sim.Troubles()), nil
}

func (f *sweepFlags) run(cmd *cobra.Command) error {
	everything, err := f.parse()
	if err == nil {
		err = sound(cmd, f.environment)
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
	t := newTerminal(forPeople(f.json))
	letGarbageBe()
	o, begun := f.options, time.Now()
	stopCtx, _, release := interrupts(cmd.Context(), t)
	defer release()
	progress := func(sweep.Result) {}
	if !f.json {
		t.Printf("%s  first seed %s\n", t.paint(bold, cmd.CommandPath()), t.paint(bold, fmt.Sprint(o.First)))
		t.say("%s", f.describe())
		progress = func(r sweep.Result) { t.Status(r.Took, standing(r)) }
	}
	shrink := (&shrinkFlags{sweepFlags: *f}).again
	page := func(r sweep.Result, verdict checker.Verdict, reasons []string) report.Series {
		return sweepPage(r, verdict, reasons, f.about(begun), f.again, shrink)
	}
	dir, failure := "", error(nil)
	if f.record == nil { // the page of all shards is that of coup merge
		dir, failure = keep(page(sweep.Result{First: o.First}, checker.Inconclusive, []string{notEnded}), f.results)
	}
	result := sweep.Sweep(stopCtx, o, progress)
	// What a shard did not come to, others may.
	verdict, reasons := judgeSweep(result, everything && f.record == nil, stopCtx.Err() != nil)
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
		fmt.Fprintln(os.Stderr, "coup:", failure) // all of it is printed here, too
	}
	return t.swept(swept{Verdict: verdict, Reasons: reasons, Result: result}, dir, f.json, unwritten, f.again, shrink)
}

// swept is what a sweep came to, for programs.
type swept struct {
	Verdict checker.Verdict `json:"verdict"`
	Reasons []string        `json:"reasons"`
	Missing *[]shard.Shard  `json:"missing,omitempty"` // of a sweep in shards
	sweep.Result
}

// swept ends a sweep, whose page is in dir if it has one.
func (t *terminal) swept(s swept, dir string, asJSON bool, unwritten error, again, shrink func(uint64) string) error {
	if !asJSON {
		t.sweep(s.Result, s.Verdict, s.Reasons, again, shrink)
		if dir != "" {
			t.Printf("\n  report  %s\n", relative(report.Page(dir)))
		}
	}
	return ended(s.Verdict, unwritten, asJSON, s)
}

// describe says in a line what is swept.
func (f *sweepFlags) describe() string {
	o := f.options
	many := fmt.Sprintf("%s seeds", format.Count(o.Seeds))
	switch {
	case o.Seeds == 0:
		many = fmt.Sprintf("seeds for %v", o.Budget)
	case o.Budget > 0:
		many += fmt.Sprintf(", for %v at most", o.Budget)
	}
	if o.Workload != "" {
		many += ", " + o.Workload
	}
	return fmt.Sprintf("%s, %s nodes, %s operations a run, faults: %s", many, f.nodes, format.Count(o.Ops), f.faults)
}

// again is the command that does the run of a seed again.
func (f *sweepFlags) again(seed uint64) string {
	line := fmt.Sprintf("coup sweep --first %d --seeds 1 --nodes %s --faults %s --ops %d", seed, f.nodes,
		quote(f.faults), f.options.Ops)
	if f.options.Workload != "" {
		line += " --workload " + f.options.Workload
	}
	if f.options.Store != "" {
		line += " --store " + f.options.Store
	}
	if f.only != "" {
		line += " --only " + f.only
	}
	return line
}

// standing is how a sweep stands, in a line.
func standing(r sweep.Result) string {
	perMinute := float64(r.Runs) / max(r.Took.Minutes(), 1e-9)
	return fmt.Sprintf("%s runs  %s/min  %s operations  %s simulated  %s failed",
		format.Count(r.Runs), format.Count(int(perMinute)), format.Count(r.Ops), r.Simulated.Round(time.Second),
		format.Count(r.Failed))
}

// judgeSweep is the verdict on all runs together, and why it is not pass.
func judgeSweep(r sweep.Result, everything, interrupted bool) (checker.Verdict, []string) {
	verdict, reasons := checker.Pass, []string{}
	for _, f := range r.Failures {
		verdict = checker.Worst(verdict, f.Verdict)
		reasons = append(reasons, fmt.Sprintf("seed %d, %s: %s", f.Seed, f.Check, f.Text))
	}
	inconclusive := func(format string, args ...any) {
		verdict = checker.Worst(verdict, checker.Inconclusive)
		reasons = append(reasons, fmt.Sprintf(format, args...))
	}
	if interrupted {
		inconclusive("It was interrupted after %s runs.", format.Count(r.Runs))
	}
	if r.Runs == 0 {
		inconclusive("No run came to its end.")
	}
	if r.Unknown > 0 {
		inconclusive("The search ran out of its budget in %s, which may not be linearizable.", format.Of(r.Unknown, "run"))
	}
	// A sweep that was stopped by a failure owes no more.
	if missing := r.Missing(everything); len(missing) > 0 && r.Failed == 0 {
		inconclusive("%s runs never came to: %s.", format.Count(r.Runs), strings.Join(missing, ", "))
	}
	return verdict, reasons
}

// sweep prints what came of a sweep.
func (t *terminal) sweep(r sweep.Result, verdict checker.Verdict, reasons []string, again, shrink func(uint64) string) {
	t.Printf("  %s\n\n", standing(r))
	if len(r.Failures) == 0 { // else a finding would come after two screens; --json has all
		t.Printf("%s", t.table(reached(r)))
	}
	t.Printf("  %s faults were proven in force; nodes were in %s abstract states; the trace of all runs is %s\n\n",
		format.Count(r.Faults), format.Count(r.States), r.Hash)
	if len(r.Checks) > 1 {
		t.Printf("%s\n", t.table(checksOf(r)))
	}
	if verdict == checker.Pass {
		t.Printf("%s", t.answer(verdict, fmt.Sprintf("nothing wrong was found in %s runs", format.Count(r.Runs))))
		return
	}
	t.Printf("%s\n", t.paint(colourOf(string(verdict)), strings.ToUpper(string(verdict))))
	for _, reason := range reasons {
		t.Printf("  - %s\n", t.hanging(reason, 4))
	}
	if len(r.Failures) > 0 {
		first := r.Failures[0]
		t.Printf("\n  again    %s\n  in full  %s\n", pasted(again(first.Seed)), pasted(first.Run))
		if onlyClientsSaw(first) {
			t.Printf("\nOnly clients saw what is wrong with seed %d. Run it in full, and this finds the fewest faults that it takes:\n  %s bisect\n",
				first.Seed, called)
			return
		}
		t.Printf("\nThis cuts the run of seed %d down to the few lines that it takes:\n  %s\n", first.Seed,
			pasted(shrink(first.Seed)))
	}
}

// reached is how often the runs came to what they should test.
func reached(r sweep.Result) [][]string {
	rows := [][]string{{"reached", "times", "a run"}}
	for _, c := range sweep.Counters(r.Reached) {
		rows = append(rows,
			[]string{c.Name, format.Count(c.Count), fmt.Sprintf("%.1f", float64(c.Count)/float64(max(r.Runs, 1)))})
	}
	return rows
}

// onlyClientsSaw reports whether no line of a scenario could show a failure: nothing inside the nodes was wrong by
// itself.
func onlyClientsSaw(f sweep.Failure) bool {
	return f.Check == checker.NameLinearizability || f.Check == checker.NameObjects
}

// checksOf is how many runs each check failed, most first.
func checksOf(r sweep.Result) [][]string {
	rows := [][]string{{"failed", "runs"}}
	for _, name := range slices.SortedFunc(maps.Keys(r.Checks), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.Checks[b], r.Checks[a]), cmp.Compare(a, b))
	}) {
		rows = append(rows, []string{name, format.Count(r.Checks[name])})
	}
	return rows
}

// letGarbageBe has many small worlds share a collection: each world's garbage is a world, and they are small.
func letGarbageBe() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(800)
		debug.SetMemoryLimit(sweepGarbage)
	}
}

// checkStore refuses what no simulated node can keep its log in.
func checkStore(name string) error {
	if name != "" && name != sim.StoreMemory && name != sim.StorePebble {
		return fmt.Errorf("--store: %q: it must be %s or %s", name, sim.StoreMemory, sim.StorePebble)
	}
	return nil
}
