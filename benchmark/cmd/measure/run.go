package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"coup/benchmark/canary"
	"coup/benchmark/node"
)

// A contender is a version of coup, and its results so far.
type contender struct {
	name, program, system string
	simulated             bool
	duration              time.Duration // of each run; 0 means the duration in the options
	workers               int           // clusters in each run; 0 leaves that to coup

	mu      sync.Mutex // guards results while runs are in progress
	results []result
}

type options struct {
	env, keep string
	jobs      int
	nodes     int // 0 leaves that to coup
	duration  time.Duration
	rate      float64
	recipes   bool
	reveal    bool          // show each held-out bug
	triage    bool          // replay and minimize each failure
	search    time.Duration // CPU time for each bug; 0 for a single run
}

// hides reports whether the output may show a bug only as a part of a total.
func (o options) hides(bug node.Bug) bool { return !o.reveal && (bug.IsHeldOut() || bug.IsSealed()) }

type result struct {
	bug             node.Bug
	seed            int
	verdict, reason string
	// took is the time from the command to its verdict, or the duration if it found nothing.
	// For a search it is the CPU time of all runs.
	took time.Duration
	cpu  time.Duration // used by the program

	injections, episodes int // of all clusters; an episode is a random script

	triggers map[string]int // by bug; nil unless the canaries of the correct node have reported
	triage   *triage        // nil unless the run failed and was replayed and minimized
}

// found reports whether the verdict blames the system. An inconclusive run or a harness error has found nothing.
func (r result) found() bool { return r.verdict == "violation" || r.verdict == "unavailable" }

// seedOf gives each bug seeds of its own, since runs with the same seed play nearly the same faults. The correct node
// keeps the given one.
func seedOf(bug node.Bug, seed int) uint64 {
	return uint64(crc32.ChecksumIEEE([]byte(bug))) + uint64(seed)
}

// arguments returns the command line of one run.
func (c *contender) arguments(bug node.Bug, seed int, results string, o options) []string {
	args := []string{"--seed", fmt.Sprint(seedOf(bug, seed)), "--duration", o.duration.String(), "--results", results}
	if o.rate > 0 {
		args = append(args, "--rate", fmt.Sprint(o.rate))
	}
	if o.nodes > 0 {
		args = append(args, "--nodes", fmt.Sprint(o.nodes))
	}
	if c.workers > 0 && !c.simulated {
		args = append(args, "--workers", fmt.Sprint(c.workers))
	}
	if o.recipes {
		args = append(args, "--faults", recipes[bug])
		if !c.simulated {
			args = append(args, strings.Fields(recipeFlags[bug])...)
		}
	}
	if o.search > 0 { // zero selects the default of couptest.Plan
		args = append(args, "--duration", "0", "--rate", "0", "--nodes", "0")
	}
	if c.simulated {
		return append(args, "-test.run=^TestSimulated$", "-bug", string(bug))
	}
	return append([]string{"run", "--env", o.env, "--system", c.system, "--node-flag=-bug=" + string(bug),
		"--stop-at-violation"}, args...)
}

// run does one run, in an empty results directory, so that it learns nothing from earlier ones.
func (c *contender) run(ctx context.Context, bug node.Bug, seed int, o options) (result, error) {
	r := result{bug: bug, seed: seed, took: o.duration}
	if o.keep != "" {
		if err := os.MkdirAll(o.keep, 0o755); err != nil {
			return r, err
		}
	}
	name := title(bug)
	if o.hides(bug) {
		name = heldOut
	}
	results, err := os.MkdirTemp(o.keep, fmt.Sprintf("%s-%s-%d-", c.name, name, seed))
	if err != nil {
		return r, err
	}
	if o.keep == "" {
		defer os.RemoveAll(results)
	}
	command := exec.CommandContext(ctx, c.program, c.arguments(bug, seed, results, o)...)
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) } // coup then removes its cluster
	canaries, err := canary.Listen()
	if err != nil {
		return r, err
	}
	command.Env = append(command.Environ(), canaries.Environment())
	begun := time.Now()
	output, failed := command.CombinedOutput()
	waited := time.Since(begun)
	if r.triggers, err = canaries.Close(); err != nil {
		return r, err
	}
	if ctx.Err() != nil {
		return r, ctx.Err()
	}
	if state := command.ProcessState; state != nil {
		r.cpu = state.UserTime() + state.SystemTime()
	}
	err = r.read(filepath.Join(results, "runs", "latest"))
	if r.found() {
		r.took = waited
	}
	switch {
	case err == nil && o.triage:
		return r, c.triage(ctx, &r, results)
	case !errors.Is(err, fs.ErrNotExist):
		return r, err
	case c.simulated && failed == nil: // Simulate keeps only runs that fail
		r.verdict = "pass"
	case c.simulated && strings.Contains(string(output), "inconclusive"):
		r.verdict = "inconclusive"
		_, r.reason, _ = strings.Cut(strings.Join(strings.Fields(string(output)), " "), "inconclusive")
	default:
		return r, fmt.Errorf("there is no verdict (%v): %s", failed, output)
	}
	return r, nil
}

// seedsPerSearch keeps the seeds of different searches apart.
const seedsPerSearch = 10000

// search runs consecutive seeds until one fails or the CPU time is used up. A failure after that time does not count.
func (c *contender) search(ctx context.Context, bug node.Bug, number int, o options) (result, error) {
	var spent time.Duration
	var triggers map[string]int
	for seed := (number-1)*seedsPerSearch + 1; ; seed++ {
		r, err := c.run(ctx, bug, seed, o)
		r.triggers = sum(triggers, r.triggers)
		if spent += r.cpu; spent > o.search && (bug != "" || r.verdict == "pass") {
			return result{bug: bug, seed: seed, verdict: "pass", took: o.search, triggers: triggers}, err
		}
		if r.took = spent; err != nil || r.verdict != "pass" && (bug == "" || r.verdict != "inconclusive") {
			return r, err
		}
		triggers = r.triggers
	}
}

// read takes the verdict, its first reason and its counts from a run's directory.
func (r *result) read(dir string) error {
	var verdict struct {
		Verdict string
		Reasons []struct{ Text string }
		Scope   struct {
			Injections   int
			Combinations struct{ Episodes int }
		}
	}
	if err := readJSON(dir, "verdict.json", &verdict); err != nil {
		return err
	}
	r.verdict = verdict.Verdict
	r.injections = verdict.Scope.Injections
	r.episodes = verdict.Scope.Combinations.Episodes
	if len(verdict.Reasons) > 0 {
		r.reason = verdict.Reasons[0].Text
	}
	return nil
}

func readJSON(dir, name string, into any) error {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}
