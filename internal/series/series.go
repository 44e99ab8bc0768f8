// Package series runs a sweep on real nodes: one run per seed, each in its own coup process.
package series

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker"
	"coup/internal/docgen"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/report"
	"coup/internal/runner"
)

// Choice is the run that a seed selects.
type Choice struct {
	Options   runner.Options
	Arguments []string // the coup arguments that execute it
}

// A Series configures a sweep on real nodes.
type Series struct {
	Environment string
	Choose      func(seed uint64) Choice
	First       uint64 // the first seed
	Seeds       int    // 0 for as many as the budget allows
	Workers     int    // number of concurrent runs
	Budget      time.Duration
	KeepGoing   bool          // continue after a failure
	Again       []uint64      // seeds to run before the others
	Results     string        // directory for the runs
	Program     string        // path of the coup binary
	Patience    time.Duration // time limit per run; 0 for 10 times its duration plus 30 minutes
	SoFar       func(Report)  // called after each run with the report so far; may be nil
}

// A Run is the result of one run.
type Run struct {
	Seed             uint64            `json:"seed"`
	Verdict          checker.Verdict   `json:"verdict"`
	Reasons          []checker.Reason  `json:"reasons"`
	DistinctFailures []checker.Failure `json:"distinct_failures,omitempty"`
	Took             time.Duration     `json:"took_ns"`
	Ops              int               `json:"operations"`
	OK               int               `json:"ok"`
	Faults           int               `json:"faults"`  // faults proven to be installed
	Skipped          int               `json:"skipped"` // faults that were skipped
	Dir              string            `json:"dir,omitempty"`
	Repeat           string            `json:"repeat"`
	Output           string            `json:"output,omitempty"` // the output of a run that reached no verdict
	Nodes            int               `json:"-"`
	workload         time.Duration
	kinds            map[string]int // proven faults, by type
}

// A Report is the result of all runs, stored as sweep.json.
type Report struct {
	Schema      int             `json:"schema"` // 1
	Environment string          `json:"environment"`
	Verdict     checker.Verdict `json:"verdict"`
	First       uint64          `json:"first"`
	Took        time.Duration   `json:"took_ns"`
	Running     time.Duration   `json:"running_ns"`  // sum over all runs, which may be concurrent
	Workload    time.Duration   `json:"workload_ns"` // the part of Running spent under load
	Ops         int             `json:"operations"`
	OK          int             `json:"ok"`
	Faults      map[string]int  `json:"faults"` // proven faults, by type
	Skipped     int             `json:"skipped"`
	Runs        []Run           `json:"runs"`
}

// Run executes the runs, Workers at a time, and calls onRun after each. If stopCtx is canceled, the runs in progress
// are stopped and checked.
func (s Series) Run(stopCtx, killCtx context.Context, onRun func(done int, r Run)) Report {
	begun := time.Now()
	report := Report{Schema: 1, Environment: s.Environment, Verdict: checker.Pass, First: s.First,
		Faults: map[string]int{}, Runs: []Run{}}
	var mu sync.Mutex
	again, next, over := s.Again, s.First, false
	nextSeed := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		if over || stopCtx.Err() != nil || s.Budget > 0 && time.Since(begun) >= s.Budget {
			return 0, false
		}
		if len(again) > 0 {
			seed := again[0]
			again = again[1:]
			return seed, true
		}
		for slices.Contains(s.Again, next) {
			next++
		}
		if s.Seeds > 0 && next-s.First >= uint64(s.Seeds) {
			return 0, false
		}
		next++
		return next - 1, true
	}
	done := func(r Run) {
		mu.Lock()
		defer mu.Unlock()
		report.add(r)
		if s.SoFar != nil {
			s.SoFar(report)
		}
		over = over || r.Verdict != checker.Pass && !s.KeepGoing
		onRun(len(report.Runs), r)
	}
	var workers sync.WaitGroup
	for range s.Workers {
		workers.Go(func() {
			for seed, more := nextSeed(); more; seed, more = nextSeed() {
				done(s.once(stopCtx, killCtx, seed))
			}
		})
	}
	workers.Wait()
	report.Took = time.Since(begun)
	slices.SortFunc(report.Runs, func(a, b Run) int { return cmp.Compare(a.Seed, b.Seed) })
	if len(report.Runs) == 0 || stopCtx.Err() != nil {
		report.Verdict = checker.Worst(report.Verdict, checker.Inconclusive)
	}
	return report
}

func (r *Report) add(one Run) {
	r.Verdict = checker.Worst(r.Verdict, one.Verdict)
	r.Running += one.Took
	r.Workload += one.workload
	r.Ops += one.Ops
	r.OK += one.OK
	r.Skipped += one.Skipped
	for kind, n := range one.kinds {
		r.Faults[kind] += n
	}
	r.Runs = append(r.Runs, one)
}

// once executes the run of a seed in a child process. It removes the run's directory if it passed.
func (s Series) once(stopCtx, killCtx context.Context, seed uint64) Run {
	run := s.Choose(seed)
	directory := filepath.Join(s.Results, fmt.Sprint(seed))
	one := Run{
		Seed: seed, Reasons: []checker.Reason{}, Repeat: run.Options.Repeat, Nodes: run.Options.Nodes,
		kinds: map[string]int{},
	}
	fail := func(output []byte, err error) Run {
		one.Verdict = checker.Worst(checker.Harness, one.Verdict)
		one.Reasons = append(one.Reasons, checker.Reason{Verdict: checker.Harness, Checker: checker.NameHarness,
			Text: err.Error()})
		one.Output, one.Dir = string(output), directory
		return one
	}
	child, failure := process.Child{Program: s.Program, Arguments: append(run.Arguments, "--results", directory),
		Limit: cmp.Or(s.Patience, 10*run.Options.Duration+30*time.Minute)}.Run(stopCtx, killCtx)
	output := append(child.Stdout, child.Stderr...)
	one.Took = child.Took
	if child.TimedOut {
		one.Verdict, one.Dir, one.Output = checker.Inconclusive, directory, string(output)
		one.Reasons = append(one.Reasons, checker.Reason{Verdict: checker.Inconclusive, Checker: checker.NameHarness,
			Text: fmt.Sprintf("The run did not finish within %v.", one.Took.Round(time.Second))})
		if dir, checked, err := report.LatestVerdict(directory); err == nil { // its findings still count
			one.Dir, one.Verdict = dir, checker.Worst(one.Verdict, checked.Verdict)
			one.Reasons = append(one.Reasons, checked.Reasons...)
		}
		return one
	}
	if failure != nil {
		return fail(output, fmt.Errorf("run coup: %w", failure))
	}
	dir, checked, err := report.LatestVerdict(directory)
	if err != nil {
		if child.ExitCode == checker.Violation.ExitCode() {
			one.Verdict = checker.Violation // it was reported, but not written
		}
		lines := bytes.Split(bytes.TrimSpace(output), []byte("\n"))
		return fail(output, fmt.Errorf("the run produced no verdict (%w); its last output was: %s", err,
			lines[len(lines)-1]))
	}
	info, _, err := report.LoadFaults(dir)
	if err != nil {
		return fail(output, fmt.Errorf("the run produced no verdict: %w", err))
	}
	one.Verdict, one.Reasons, one.Ops, one.OK = checked.Verdict, checked.Reasons, checked.Stats.Invoked, checked.Stats.OK
	one.DistinctFailures = checked.DistinctFailures
	// A run that did not finish its workload counts as zero.
	one.workload = max(info.Timeline.Quiet, info.Timeline.Load) - info.Timeline.Load
	for _, fault := range checked.Faults {
		one.Faults += fault.Installed
		one.Skipped += fault.Skipped
		one.kinds[fault.Fault] += fault.Installed
	}
	if code := child.ExitCode; code != checked.Verdict.ExitCode() {
		return fail(output, fmt.Errorf("the verdict %s does not match the exit code %d", checked.Verdict, code))
	}
	if one.Verdict == checker.Pass {
		if err := os.RemoveAll(directory); err != nil {
			return fail(nil, err)
		}
		return one
	}
	one.Dir = dir
	return one
}

// Merge combines the reports of adjacent seed ranges, which must be in order.
func Merge(parts []Report) Report {
	all := Report{Schema: 1, Verdict: checker.Pass, Faults: map[string]int{}, Runs: []Run{}}
	for i, p := range parts {
		if i == 0 {
			all.Environment, all.First = p.Environment, p.First
		}
		all.Verdict = checker.Worst(all.Verdict, p.Verdict)
		all.Took, all.Running, all.Workload = all.Took+p.Took, all.Running+p.Running, all.Workload+p.Workload
		all.Ops, all.OK, all.Skipped = all.Ops+p.Ops, all.OK+p.OK, all.Skipped+p.Skipped
		for kind, n := range p.Faults {
			all.Faults[kind] += n
		}
		all.Runs = append(all.Runs, p.Runs...)
	}
	return all
}

// verdicts formats the number of runs with each verdict.
func (r Report) verdicts() string {
	counts := map[checker.Verdict]int{}
	for _, run := range r.Runs {
		counts[run.Verdict]++
	}
	var parts []string
	for _, v := range []checker.Verdict{checker.Pass, checker.Inconclusive, checker.Unavailable,
		checker.Harness, checker.Violation} {
		if counts[v] > 0 || v == checker.Pass {
			parts = append(parts, fmt.Sprintf("%d %s", counts[v], v))
		}
	}
	return strings.Join(parts, ", ")
}

// Summary returns a one-line summary.
func (r Report) Summary() string {
	return fmt.Sprintf("%d runs, %s; %s of runs in %s, %s of that under load; %s operations, %s ok",
		len(r.Runs), r.verdicts(), r.Running.Round(time.Second), r.Took.Round(time.Second), r.Workload.Round(time.Second),
		format.Count(r.Ops), format.Count(r.OK))
}

// Kinds returns a table of how often each fault type was proven active.
func (r Report) Kinds() [][]string {
	rows := [][]string{{"fault", "active"}}
	var names []string
	for name := range r.Faults {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		rows = append(rows, []string{name, format.Count(r.Faults[name])})
	}
	return rows
}

// Write writes the summary into a documentation page, in a generated section for its environment. command is the
// command that measured it.
func (r Report) Write(path, command string) error {
	machine, err := docgen.Machine(os.TempDir())
	if err != nil {
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s, first seed %d: %s. Skipped faults: %d. %s.\n\n", r.Environment, r.First,
		r.Summary(), r.Skipped, machine)
	for _, run := range r.Runs {
		if run.Verdict == checker.Pass {
			continue
		}
		fmt.Fprintf(&b, "- seed %d: %s.", run.Seed, run.Verdict)
		for _, reason := range run.Reasons {
			fmt.Fprintf(&b, " %s: %s", reason.Checker, reason.Text)
		}
		if run.Verdict != checker.Inconclusive { // an inconclusive run is not a false alarm
			fmt.Fprintf(&b, " `%s`", run.Repeat)
		}
		b.WriteString("\n")
	}
	if often := slices.Sorted(maps.Values(r.Faults)); len(often) > 0 {
		fmt.Fprintf(&b, "\n%d fault types were injected, each %d to %d times.\n", len(often),
			often[0], often[len(often)-1])
	}
	line := fmt.Sprintf("Generated by `%s`.", command)
	return docgen.Write(path, "False alarms", "false alarms in "+r.Environment, line, b.String())
}
