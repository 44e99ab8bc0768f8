// Measure runs coup's default command against each bug of the benchmark node, and prints the detection rate and the
// time to detection as a Markdown table. Runs of the correct node add a table of how often each compound bug was
// triggered. With -baseline it runs an older coup beside the current one. `make benchmark` builds the programs and
// calls it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"coup/benchmark/node"
)

func main() {
	log.SetFlags(0)
	serveIfBareNode()
	var current, baseline contender
	flag.StringVar(&current.program, "coup", "../bin/coup", "the coup `program` to measure")
	flag.StringVar(&current.system, "system", "system.toml", "its system `file`")
	flag.StringVar(&baseline.program, "baseline", "", "an older coup `program` to measure beside it")
	flag.DurationVar(&baseline.duration, "baseline-duration", 0, "length of its runs (default: -duration)")
	flag.BoolVar(&current.simulated, "simulate", false, "-coup is this module's test program, which uses Simulate")
	var o options
	flag.StringVar(&o.env, "env", "netns", "where the nodes run")
	flag.DurationVar(&o.duration, "duration", time.Minute, "length of each run")
	flag.IntVar(&o.jobs, "jobs", 1, "number of concurrent runs")
	flag.Float64Var(&o.rate, "rate", 0, "operations per second (default: coup's default)")
	flag.IntVar(&current.workers, "workers", 0,
		"clusters in each run of -coup, as for coup run --workers (0: its default)")
	flag.BoolVar(&o.recipes, "recipes", false, "use each bug's own faults instead of the default, to show that it is real")
	flag.DurationVar(&o.search, "search", 0, "with -simulate, run the default plan with consecutive seeds for this much "+
		"CPU time")
	flag.BoolVar(&o.triage, "triage", false, "also measure coup replay and coup bisect on each failure")
	flag.StringVar(&o.keep, "keep", "", "`directory` that keeps the runs (default: remove them); -triage reuses the "+
		"runs and results in it")
	first, seeds := flag.Int("first", 1, "the first seed"), flag.Int("seeds", 3, "runs per bug")
	names := flag.String("bugs", "", "comma-separated bugs, with none for the correct node, and "+
		strings.Join(setNames, ", ")+" for those sets (default: all other bugs, and none)")
	flag.BoolVar(&o.reveal, "reveal", false, "name the held-out and sealed bugs; not for those who tune the search")
	required := flag.Float64("require", 0, "fail unless this `fraction` of the runs with a bug find it")
	overhead := flag.Bool("overhead", false, "only compare the CPU usage of a cluster without faults with its bare nodes")
	throughput := flag.Bool("throughput", false, "only count the faults of a default minute, in namespaces and in "+
		"Docker, or with -simulate of a CPU minute")
	flag.Parse()
	bugs, err := parseBugs(*names)
	if err == nil && (min(*seeds, *first, o.jobs) < 1 || current.workers < 0 || flag.NArg() > 0) {
		err = errors.New("-seeds, -first and -jobs must be at least 1, -workers at least 0, and there are no positional " +
			"arguments")
	}
	if err == nil && o.recipes && (slices.ContainsFunc(bugs, node.Bug.IsCompound) ||
		slices.ContainsFunc(bugs, node.Bug.IsSealed)) {
		err = errors.New("the compound and sealed bugs have no recipes: `go test ./node` shows that they are real")
	}
	if err == nil && (o.triage || o.keep != "") && slices.ContainsFunc(bugs, o.hides) {
		err = errors.New("-triage and -keep give the held-out and sealed bugs away, so they need -reveal")
	}
	if err == nil && o.search > 0 && (!current.simulated || baseline.program != "") {
		err = errors.New("-search needs -simulate, and cannot be combined with -baseline")
	}
	if err == nil && current.workers > 1 && (current.simulated || o.triage) {
		err = errors.New("-workers cannot be combined with -simulate or -triage")
	}
	if err == nil && o.triage && (current.simulated || baseline.program != "") {
		err = errors.New("-triage cannot be combined with -simulate or -baseline")
	}
	if err != nil {
		log.Fatal(err)
	}
	current.name, baseline.name = "current", "baseline"
	baseline.system = current.system
	contenders := []*contender{&current}
	if baseline.program != "" {
		contenders = append(contenders, &baseline)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	switch {
	case *overhead:
		printOrExit(overheadTable(ctx, contenders))
		return
	case *throughput && current.simulated:
		printOrExit(simulatedThroughput(ctx, current.program, *first))
		return
	case *throughput:
		printOrExit(throughputTable(ctx, contenders, *first))
		return
	}
	err = measure(ctx, contenders, bugs, *first, *seeds, o)
	fmt.Print(table(contenders, bugs, o), triggerTable(contenders, o))
	if o.triage {
		fmt.Print(triageTable(current.results))
	}
	if err == nil {
		err = errors.Join(check(current.results, o.recipes), checkRate(current.results, *required))
	}
	if err != nil {
		log.Fatal(err)
	}
}

func printOrExit(text string, err error) {
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(text)
}

// measure alternates between the contenders, so that they see the same load on the machine.
func measure(ctx context.Context, contenders []*contender, bugs []node.Bug, first, seeds int, o options) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(o.jobs)
	for seed := first; seed < first+seeds; seed++ {
		for _, bug := range bugs {
			for _, c := range contenders {
				group.Go(func() error { return c.try(ctx, bug, seed, o) })
			}
		}
	}
	return group.Wait()
}

// try does one run or search, and records its result.
func (c *contender) try(ctx context.Context, bug node.Bug, seed int, o options) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	run := c.run
	if o.search > 0 {
		run = c.search
	} else if o.triage {
		run = c.resume
	}
	o.duration = cmp.Or(c.duration, o.duration)
	r, err := run(ctx, bug, seed, o)
	switch hidden := o.hides(bug); {
	case err != nil && hidden:
		return cmp.Or(ctx.Err(), fmt.Errorf("%s, seed %d: a run of a hidden bug has no result; -reveal shows why",
			c.name, seed))
	case err != nil:
		return fmt.Errorf("%s, bug %s, seed %d: %w", c.name, title(bug), seed, err)
	case hidden:
		log.Printf("%-8s %-28s seed %d: done", c.name, "(hidden)", seed)
	default:
		log.Printf("%-8s %-28s seed %d: %s at %.0f s: %.160s", c.name, title(bug), r.seed, r.verdict, r.took.Seconds(),
			r.reason)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results = append(c.results, r)
	return nil
}

// The names of the sets of bugs in -bugs.
const (
	tuning      = "tuning"
	heldOut     = "held-out"
	sealed      = "sealed"
	sealedRoles = "sealed-roles"
)

var (
	setNames = []string{tuning, heldOut, sealed, sealedRoles}
	sets     = map[string][]node.Bug{tuning: compound(node.Tuning), heldOut: compound(node.HeldOut),
		sealed: described(node.Sealed), sealedRoles: described(node.SealedRoles)}
)

func compound(list []node.CompoundBug) (bugs []node.Bug) {
	for _, c := range list {
		bugs = append(bugs, c.Bug)
	}
	return bugs
}

func described(list []node.Description) (bugs []node.Bug) {
	for _, d := range list {
		bugs = append(bugs, d.Bug)
	}
	return bugs
}

func parseBugs(list string) (bugs []node.Bug, err error) {
	if list == "" {
		return append(described(node.Bugs), ""), nil
	}
	for name := range strings.SplitSeq(list, ",") {
		if set, found := sets[name]; found {
			bugs = append(bugs, set...)
			continue
		}
		bug, err := node.ParseBug(name)
		if err != nil {
			return nil, err
		}
		bugs = append(bugs, bug)
	}
	return bugs, nil
}

// check returns an error if the correct node did not pass, or if a bug's own faults never exposed it.
func check(results []result, recipes bool) error {
	found := map[node.Bug]bool{}
	for _, r := range results {
		if r.bug == "" && r.verdict != "pass" {
			return fmt.Errorf("the correct node did not pass with seed %d: %s", r.seed, r.reason)
		}
		found[r.bug] = found[r.bug] || r.found()
	}
	for _, d := range node.Bugs {
		if ok, tried := found[d.Bug]; recipes && tried && !ok {
			return fmt.Errorf("%s was not exposed by its own faults", d.Bug)
		}
	}
	return nil
}

// checkRate returns an error if less than the required fraction of the runs with a bug found it.
func checkRate(results []result, required float64) error {
	var runs, found int
	for _, r := range results {
		if r.bug == "" {
			continue
		}
		if runs++; r.found() {
			found++
		}
	}
	if float64(found) < required*float64(runs) {
		return fmt.Errorf("only %d of %d runs found their bug, and -require is %v", found, runs, required)
	}
	return nil
}
