// Command calibrate measures how often coup does not pass a correct system: in the simulator, in coup verify, and in
// the default run. It draws fresh seeds, as users do. It prints the verdicts, the rules that caused them and the
// command that repeats each run that did not pass, and fails if a system was accused or too few runs passed.
//
// `make calibrate` builds the programs, and runs it from the root of the repository.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"coup/internal/seeds"
	"coup/internal/testing/incidental"
)

// A subject is a correct system. An empty system stands for the store of `coup init`.
type subject struct{ name, system, env string }

var subjects = []subject{
	{"raftnode", "raftnode", "docker"},
	{"benchmark", "benchmark/system.toml", "netns"},
	{"init", "", "netns"},
	{"etcd", "etcd", "netns"},
	{"hashicorp", "hashicorp", "netns"},
	{"redis", "redis", "netns"},
	{"postgresql", "postgresql/serializable", "netns"}, // the workload sql finds real bugs
}

// A series is a number of runs of one command, which take the subjects in turn.
type series struct {
	title, command string
	subjects       []subject
	runs           int
	target         int // the percentage of runs that must pass
}

// The percentage of default runs that must pass on idle CPUs, and beside a busy one. coup verify must always pass.
const idleTarget, busyTarget, verifyTarget = 95, 80, 100

// runTimeout leaves time to build a product.
const runTimeout = 20 * time.Minute

type calibration struct {
	coup, results string
	seed          uint64 // of the next run
	jobs          int
}

func main() {
	log.SetFlags(0)
	var c calibration
	flag.StringVar(&c.coup, "coup", "bin/coup", "the `program` to measure")
	flag.StringVar(&c.results, "results", "results", "the `directory` below which the runs are kept")
	flag.Uint64Var(&c.seed, "first", 0, "the first seed (default: random)")
	flag.IntVar(&c.jobs, "jobs", 1, "the number of concurrent runs")
	simulations := flag.Int("simulations", 50_000, "the number of simulations of raftnode")
	verify := flag.Int("verify", 20, "the number of runs of coup verify in Docker, of which a third have a busy CPU")
	idle := flag.Int("idle", 40, "the number of default runs on idle CPUs")
	busy := flag.Int("busy", 20, "the number of default runs beside a busy CPU")
	flag.Func("only", "the `name` of the only system to run, such as etcd", keepSubject)
	flag.Parse()
	raftnode := slices.DeleteFunc(slices.Clone(subjects), func(s subject) bool { return s.name != "raftnode" })
	if len(raftnode) == 0 {
		*simulations, *verify = 0, 0
	}
	total := *simulations + *verify + *idle + *busy
	if flag.NArg() > 0 || min(c.jobs, total) < 1 || min(*simulations, *verify, *idle, *busy) < 0 {
		log.Fatal("calibrate: it takes only flags, and needs at least one run and one job")
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	if err := c.prepare(); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("The first seed is %d.\n", c.seed)
	errs := []error{
		c.simulate(ctx, *simulations),
		c.measure(ctx, series{"verify on idle CPUs", "verify", raftnode, *verify - *verify/3, verifyTarget}),
		c.measure(ctx, series{"idle CPUs", "run", subjects, *idle, idleTarget}),
	}
	go occupyCPU(ctx)
	errs = append(errs,
		c.measure(ctx, series{"verify beside a busy CPU", "verify", raftnode, *verify / 3, verifyTarget}),
		c.measure(ctx, series{"beside a busy CPU", "run", subjects, *busy, busyTarget}))
	if err := errors.Join(errs...); err != nil {
		log.Fatal(err)
	}
}

func keepSubject(name string) error {
	subjects = slices.DeleteFunc(subjects, func(s subject) bool { return s.name != name })
	if len(subjects) == 0 {
		return errors.New("there is no such system")
	}
	return nil
}

func occupyCPU(ctx context.Context) {
	for ctx.Err() == nil {
	}
}

// prepare draws the first seed, and makes a new directory for the runs, with the files of `coup init`.
func (c *calibration) prepare() (err error) {
	if c.seed, err = seeds.OrDefault(c.seed); err != nil {
		return err
	}
	c.results = filepath.Join(c.results, "calibration-"+time.Now().UTC().Format("20060102-150405"))
	if c.coup, err = filepath.Abs(c.coup); err != nil {
		return err
	}
	if err := os.MkdirAll(c.results, 0o755); err != nil {
		return err
	}
	command := exec.Command(c.coup, "init")
	command.Dir = c.results
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("coup init: %w: %s", err, output)
	}
	return nil
}

// measure does the runs of a series, each with a seed of its own.
func (c *calibration) measure(ctx context.Context, s series) error {
	if s.runs == 0 {
		return nil
	}
	results := make([]result, s.runs)
	var group errgroup.Group
	group.SetLimit(c.jobs)
	for i := range results {
		seed := c.seed
		c.seed++
		group.Go(func() (err error) {
			results[i], err = c.run(ctx, s.command, s.subjects[i%len(s.subjects)], seed)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	fmt.Print(table(s.title, s.subjects, results), repeats(results))
	return check(s.title, results, s.target)
}

// run does one run of a command. Each has its own results directory, so that none learns from another.
func (c *calibration) run(ctx context.Context, name string, s subject, seed uint64) (result, error) {
	if ctx.Err() != nil {
		return result{}, ctx.Err()
	}
	dir := filepath.Join(c.results, fmt.Sprint(s.name, "-", seed))
	if s.system == "" {
		s.system = filepath.Join(c.results, "coup.toml")
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	arguments := []string{name, "--system", s.system, "--env", s.env, "--seed", fmt.Sprint(seed)}
	command := exec.CommandContext(ctx, c.coup, append(arguments, "--results", dir)...)
	command.Cancel, command.WaitDelay = func() error { return command.Process.Signal(os.Interrupt) }, time.Minute
	output, err := command.CombinedOutput()
	verdict, _ := os.ReadFile(filepath.Join(dir, "runs", "latest", "verdict.json")) // a missing one is a harness error
	r := parseResult(s.name, verdict, err)
	r.repeat = "coup " + strings.Join(arguments, " ")
	if r.accuses() {
		if r.known, err = incidental.Explain(filepath.Join(dir, "runs"), time.Time{}); err != nil {
			log.Print(err)
		}
	}
	log.Printf("%s.log: %s %v", dir, r.label(), r.rules)
	return r, os.WriteFile(dir+".log", output, 0o644)
}
