// Command calibrate measures how often coup's default run does not pass a correct system. It prints the verdicts of
// each system and the rules that caused them, and fails if a system was accused or too few runs passed.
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
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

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

// The percentage of runs that must pass on idle CPUs, and beside a busy one.
const idleTarget, busyTarget = 95, 80

// runTimeout leaves time to build a product.
const runTimeout = 20 * time.Minute

type calibration struct {
	coup, results string
	seed, jobs    int
}

func main() {
	log.SetFlags(0)
	var c calibration
	flag.StringVar(&c.coup, "coup", "bin/coup", "the `program` to measure")
	flag.StringVar(&c.results, "results", "results", "the `directory` below which the runs are kept")
	flag.IntVar(&c.seed, "first", 1, "the first seed")
	flag.IntVar(&c.jobs, "jobs", 1, "the number of concurrent runs")
	idle := flag.Int("idle", 40, "the number of runs on idle CPUs")
	busy := flag.Int("busy", 20, "the number of runs beside a busy CPU")
	flag.Func("only", "the `name` of the only system to run, such as etcd", keepSubject)
	flag.Parse()
	if flag.NArg() > 0 || min(c.seed, c.jobs, *idle+*busy) < 1 || min(*idle, *busy) < 0 {
		log.Fatal("calibrate: it takes only flags, and needs at least one run, one job and a positive seed")
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	if err := c.prepare(); err != nil {
		log.Fatal(err)
	}
	err := c.measure(ctx, "idle CPUs", 0, *idle, idleTarget)
	go occupyCPU(ctx)
	if err = errors.Join(err, c.measure(ctx, "beside a busy CPU", *idle, *busy, busyTarget)); err != nil {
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

// prepare makes a new directory for the runs, with the files of `coup init`.
func (c *calibration) prepare() (err error) {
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

// measure does n runs, which take the subjects in turn. earlier is the number of runs before those.
func (c *calibration) measure(ctx context.Context, title string, earlier, n, target int) error {
	if n == 0 {
		return nil
	}
	results := make([]result, n)
	var group errgroup.Group
	group.SetLimit(c.jobs)
	for i := range results {
		group.Go(func() (err error) {
			results[i], err = c.run(ctx, subjects[(earlier+i)%len(subjects)], c.seed+earlier+i)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	fmt.Print(table(title, results))
	return check(title, results, target)
}

// run does one default run. Each has its own results directory, so that none learns from another.
func (c *calibration) run(ctx context.Context, s subject, seed int) (result, error) {
	if ctx.Err() != nil {
		return result{}, ctx.Err()
	}
	dir := filepath.Join(c.results, fmt.Sprint(s.name, "-", seed))
	if s.system == "" {
		s.system = filepath.Join(c.results, "coup.toml")
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, c.coup, "run", "--system", s.system, "--env", s.env,
		"--seed", strconv.Itoa(seed), "--results", dir)
	command.Cancel, command.WaitDelay = func() error { return command.Process.Signal(os.Interrupt) }, time.Minute
	output, err := command.CombinedOutput()
	verdict, _ := os.ReadFile(filepath.Join(dir, "runs", "latest", "verdict.json")) // a missing one is a harness error
	r := parseResult(s.name, verdict, err)
	if r.accuses() {
		if r.known, err = incidental.Explain(filepath.Join(dir, "runs"), time.Time{}); err != nil {
			log.Print(err)
		}
	}
	log.Printf("%s.log: %s %v", dir, r.label(), r.rules)
	return r, os.WriteFile(dir+".log", output, 0o644)
}
