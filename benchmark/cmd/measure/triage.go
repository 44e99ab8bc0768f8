package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/benchmark/node"
)

// The limits within which a failure counts as reproduced and as minimized.
const (
	replayLimit   = time.Minute
	minimizeLimit = 3 * time.Minute
	smallEnough   = 3 // faults, where each crash point hit counts as one
)

// A triage is what coup replay and coup bisect made of one failure.
type triage struct {
	Reproduced    bool // the replay showed the same signature
	ReplayTook    time.Duration
	Minimal       bool // bisect found a schedule that fails
	Faults        int
	Failed, Tries int
	BisectTook    time.Duration
	FirstSuspect  bool // the run's first suspect is among those faults
}

// triageFile holds the triage in the results directory of a run. Without it, the failure is measured again.
const triageFile = "triage.json"

func (t triage) replayed() bool { return t.Reproduced && t.ReplayTook <= replayLimit }

func (t triage) minimized() bool {
	return t.Minimal && t.Faults <= smallEnough && t.BisectTook <= minimizeLimit
}

// resume is like run, but continues with a finished run in the directory of -keep if there is one.
func (c *contender) resume(ctx context.Context, bug node.Bug, seed int, o options) (result, error) {
	if o.keep == "" {
		return c.run(ctx, bug, seed, o)
	}
	kept, _ := os.ReadDir(o.keep) // run creates it
	for _, dir := range kept {
		if !strings.HasPrefix(dir.Name(), fmt.Sprintf("%s-%s-%d-", c.name, title(bug), seed)) {
			continue
		}
		r, results := result{bug: bug, seed: seed, took: o.duration}, filepath.Join(o.keep, dir.Name())
		// An interrupted run is inconclusive.
		if r.read(filepath.Join(results, "runs", "latest")) == nil && (r.found() || r.verdict == "pass") {
			return r, c.triage(ctx, &r, results)
		}
	}
	return c.run(ctx, bug, seed, o)
}

// triage sets the triage of a run that failed, from its results directory or else by measuring it.
func (c *contender) triage(ctx context.Context, r *result, results string) error {
	if !r.found() {
		return nil
	}
	if r.triage = new(triage); readJSON(results, triageFile, r.triage) == nil {
		return nil
	}
	t, err := c.measureTriage(ctx, results)
	if err != nil {
		return err
	}
	*r.triage = t
	text, _ := json.Marshal(t) // plain data always encodes
	return os.WriteFile(filepath.Join(results, triageFile), text, 0o644)
}

// measureTriage replays and minimizes the latest run in a results directory.
func (c *contender) measureTriage(ctx context.Context, results string) (t triage, err error) {
	run, err := filepath.EvalSymlinks(filepath.Join(results, "runs", "latest"))
	if err != nil {
		return t, err
	}
	results = filepath.Join(results, "triage") // a replay must not become the latest run
	if err := errors.Join(os.RemoveAll(results), os.Mkdir(results, 0o755)); err != nil {
		return t, err
	}
	var replay struct{ Reproduced bool }
	if t.ReplayTook, err = c.query(ctx, replayLimit, &replay, "replay", run, results); err != nil {
		return t, err
	}
	type fault struct{ ID int }
	var bisect struct {
		Reproduced    bool
		Faults        []fault
		Failed, Tries int
		Suspects      []int
	}
	if t.BisectTook, err = c.query(ctx, minimizeLimit, &bisect, "bisect", run, results); err != nil {
		return t, err
	}
	t.Reproduced, t.Minimal, t.Faults = replay.Reproduced, bisect.Reproduced, len(bisect.Faults)
	t.Failed, t.Tries = bisect.Failed, bisect.Tries
	t.FirstSuspect = len(bisect.Suspects) > 0 && slices.Contains(bisect.Faults, fault{bisect.Suspects[0]})
	return t, nil
}

// query runs a command with --json on a run, and keeps what it printed in the results directory. It interrupts the
// command shortly before the limit, so that the command can still print its best result in time.
func (c *contender) query(ctx context.Context, limit time.Duration, into any, name, run,
	results string) (took time.Duration, err error) {
	bounded, cancel := context.WithTimeout(ctx, limit-3*time.Second)
	defer cancel()
	log, err := os.Create(filepath.Join(results, name+".log"))
	if err != nil {
		return 0, err
	}
	defer log.Close()
	command := exec.CommandContext(bounded, c.program, name, run, "--results", results, "--json")
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	command.Stderr = log
	begun := time.Now()
	output, failed := command.Output() // the exit code is a verdict
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if err := json.Unmarshal(output, into); err != nil {
		logged, _ := os.ReadFile(log.Name())
		return 0, fmt.Errorf("coup %s gave no result (%v): %s", name, failed, logged)
	}
	return time.Since(begun), nil
}

// triageTable returns a row for each failure, and the rates over all of them.
func triageTable(results []result) string {
	results = slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.triage == nil })
	if len(results) == 0 {
		return "\nNo run failed, so there was nothing to replay.\n"
	}
	slices.SortStableFunc(results, func(a, b result) int { return strings.Compare(string(a.bug), string(b.bug)) })
	var out strings.Builder
	out.WriteString("\n| bug | seed | replay | faults | failed | minimized in | has the first suspect |\n" +
		"| --- | --- | --- | --- | --- | --- | --- |\n")
	var replayed, suspected int
	var times []time.Duration
	for _, r := range results {
		t, replay, size := r.triage, "not reproduced", "not reproduced"
		if t.replayed() {
			replayed++
			replay = fmt.Sprintf("%.0f s", t.ReplayTook.Seconds())
		}
		if t.Minimal {
			size = fmt.Sprint(t.Faults)
		}
		if t.minimized() {
			if times = append(times, t.BisectTook); t.FirstSuspect {
				suspected++
			}
		}
		fmt.Fprintf(&out, "| `%s` | %d | %s | %s | %d of %d | %.0f s | %t |\n", title(r.bug), r.seed, replay, size,
			t.Failed, t.Tries, t.BisectTook.Seconds(), t.FirstSuspect)
	}
	slices.Sort(times)
	median := fmt.Sprintf("over %v", minimizeLimit) // a failure that was not minimized is slower than any other
	if middle := (len(results) - 1) / 2; middle < len(times) {
		median = fmt.Sprintf("%.0f s", times[middle].Seconds())
	}
	share := func(n, of int) string { return fmt.Sprintf("%d of %d (%d%%)", n, of, 100*n/max(of, 1)) }
	fmt.Fprintf(&out, "\nReproduced within %v: %s\nMinimized to %d faults or fewer within %v: %s\n"+
		"Median time to minimize: %s\nThe first suspect is among those faults: %s\n",
		replayLimit, share(replayed, len(results)), smallEnough, minimizeLimit, share(len(times), len(results)), median,
		share(suspected, len(times)))
	return out.String()
}
