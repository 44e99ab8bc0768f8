// Package series runs a sweep on real nodes: one run per seed, each in its own coup process.
package series

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/campaign"
	"coup/internal/docgen"
	"coup/internal/format"
	"coup/internal/judge/outcome"
	"coup/internal/process"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
)

// Choice is the run that a seed selects.
type Choice struct {
	Options runner.Options
	Command spec.Spec // executes it
}

// A Series configures a sweep on real nodes.
type Series struct {
	Environment string
	System      string   // the value of --system; empty for raftnode
	Settings    spec.Key // how that system is configured
	Choose      func(seed uint64) Choice
	First       uint64 // the first seed
	Seeds       int    // 0 for as many as the budget allows
	Workers     int    // number of concurrent runs
	Budget      time.Duration
	KeepGoing   bool          // continue after a failure
	Again       []uint64      // seeds to run before the others
	Results     string        // directory for the runs
	KnownFile   string        // the value of --known for each run; may be empty
	Program     string        // path of the coup binary; empty for this program
	Patience    time.Duration // time limit per run; 0 for 10 times its duration plus 30 minutes
	SoFar       func(Report)  // called after each run with the report so far; may be nil
}

// A Run is the result of one run.
type Run struct {
	Seed             uint64            `json:"seed"`
	Verdict          record.Verdict    `json:"verdict"`
	Reasons          []record.Reason   `json:"reasons"`
	DistinctFailures []checker.Failure `json:"distinct_failures,omitempty"`
	Took             time.Duration     `json:"took_ns"`
	Ops              int               `json:"operations"`
	OK               int               `json:"ok"`
	Faults           int               `json:"faults"`  // faults proven to be installed
	Skipped          int               `json:"skipped"` // faults that were skipped
	Dir              string            `json:"dir,omitempty"`
	In               string            `json:"in,omitempty"` // after a merge: its shard's sweep, relative to the report
	Repeat           string            `json:"repeat"`
	Output           string            `json:"output,omitempty"` // the output of a run that reached no verdict
	Nodes            int               `json:"nodes,omitempty"`
	workload         time.Duration
	scope            *record.Scope
	kinds            map[string]int // proven faults, by type
}

// A Report is the result of all runs, stored as sweep.json.
type Report struct {
	Schema      int            `json:"schema"`
	Environment string         `json:"environment"`
	System      string         `json:"system,omitempty"` // empty for raftnode
	Settings    spec.Key       `json:"settings,omitempty"`
	Verdict     record.Verdict `json:"verdict"`
	First       uint64         `json:"first"`
	Took        time.Duration  `json:"took_ns"`
	Running     time.Duration  `json:"running_ns"`  // sum over all runs, which may be concurrent
	Workload    time.Duration  `json:"workload_ns"` // the part of Running spent under load
	Ops         int            `json:"operations"`
	OK          int            `json:"ok"`
	Faults      map[string]int `json:"faults"` // proven faults, by type
	Skipped     int            `json:"skipped"`
	Runs        []Run          `json:"runs"`
	Scope       *record.Scope  `json:"scope,omitempty"`    // what the runs covered together
	Complete    bool           `json:"complete,omitempty"` // it was not interrupted, and lacks no shard
}

// Run executes the runs, Workers at a time, and calls onRun after each. If stopCtx is canceled, the runs in progress
// are stopped and checked.
func (s Series) Run(stopCtx, killCtx context.Context, onRun func(done int, r Run)) Report {
	begun := time.Now()
	all := s.empty()
	seeds := campaign.Seeds{First: s.First, Count: s.Seeds, Again: s.Again, Budget: s.Budget, Workers: max(1, s.Workers)}
	campaign.Sweep(stopCtx, seeds, func(seed uint64) Run { return s.once(stopCtx, killCtx, seed) }, func(r Run) bool {
		all.add(r)
		all.Took = time.Since(begun)
		all.Verdict = all.Outcome().Verdict
		if s.SoFar != nil {
			s.SoFar(all)
		}
		onRun(len(all.Runs), r)
		return r.Verdict == record.Pass || s.KeepGoing
	})
	slices.SortFunc(all.Runs, func(a, b Run) int { return cmp.Compare(a.Seed, b.Seed) })
	all.Complete = stopCtx.Err() == nil
	all.Verdict = all.Outcome().Verdict
	return all
}

func (s Series) empty() Report {
	return Report{Schema: migrate.Sweep.Version, Environment: s.Environment, System: s.System,
		Verdict: record.Inconclusive,
		First:   s.First, Faults: map[string]int{}, Runs: []Run{}, Settings: s.Settings}
}

func (r *Report) add(one Run) {
	r.merge(Report{Running: one.Took, Workload: one.workload, Ops: one.Ops, OK: one.OK,
		Skipped: one.Skipped, Faults: one.kinds, Runs: []Run{one}, Scope: one.scope})
}

func (r *Report) merge(p Report) {
	r.Scope = r.Scope.Merge(p.Scope)
	r.Took, r.Running, r.Workload = r.Took+p.Took, r.Running+p.Running, r.Workload+p.Workload
	r.Ops, r.OK, r.Skipped = r.Ops+p.Ops, r.OK+p.OK, r.Skipped+p.Skipped
	for kind, n := range p.Faults {
		r.Faults[kind] += n
	}
	r.Runs = append(r.Runs, p.Runs...)
}

// once executes the run of a seed in a child process. It removes the run's directory if it passed.
func (s Series) once(stopCtx, killCtx context.Context, seed uint64) Run {
	run := s.Choose(seed)
	if s.KnownFile != "" {
		run.Command = run.Command.With("known", s.KnownFile)
	}
	directory := filepath.Join(s.Results, fmt.Sprint(seed))
	one := Run{Seed: seed, Verdict: record.Pass, Reasons: []record.Reason{}, Repeat: run.Options.Repeat,
		Nodes: run.Options.Nodes, Dir: directory, kinds: map[string]int{}}
	child := process.Child{Program: s.Program, Arguments: run.Command.With("results", directory).Args(),
		Limit: cmp.Or(s.Patience, 10*run.Options.Duration+30*time.Minute)}
	ended := campaign.Run(stopCtx, killCtx, child, one.read)
	if one.Took = ended.Took; ended.TimedOut { // its findings still count
		ended.Problem = &record.Reason{Verdict: record.Inconclusive, Checker: checker.NameHarness,
			Text: fmt.Sprintf("The run did not finish within %v.", one.Took.Round(time.Second))}
	}
	if p := ended.Problem; p != nil {
		one.Verdict = outcome.Combine(true, outcome.Of("run", one.Verdict), outcome.Of("process", p.Verdict)).Verdict
		one.Reasons = slices.Insert(one.Reasons, 0, *p)
		one.Output = string(ended.Stdout) + string(ended.Stderr)
	}
	if one.Verdict == record.Pass && os.RemoveAll(directory) == nil {
		one.Dir = ""
	}
	return one
}

// read is the campaign.Reader for a run whose results directory is r.Dir.
func (r *Run) read(child process.Result) (record.Verdict, error) {
	dir, checked, err := rundir.LatestVerdict(r.Dir)
	if err != nil {
		if child.ExitCode == record.Violation.ExitCode() {
			r.Verdict = record.Violation // it was reported, but not written
		}
		return "", err
	}
	r.Dir, r.Verdict, r.Reasons, r.DistinctFailures = dir, checked.Verdict, checked.Reasons, checked.DistinctFailures
	r.Ops, r.OK, r.scope = checked.Stats.Invoked, checked.Stats.OK, checked.Scope
	for _, fault := range checked.Faults {
		r.Faults += fault.Installed
		r.Skipped += fault.Skipped
		r.kinds[fault.Fault] += fault.Installed
	}
	info, _, err := rundir.LoadFaults(dir)
	r.workload = max(0, info.Timeline.Quiet-info.Timeline.Load) // zero if the workload did not finish
	return r.Verdict, err
}

// Merge combines the reports of adjacent seed ranges, which must be in order. complete means that none is missing.
func Merge(parts []Report, complete bool) Report {
	all := Series{}.empty()
	for i, p := range parts {
		if i == 0 {
			all.Environment, all.System, all.First = p.Environment, p.System, p.First
			all.Settings = p.Settings
		}
		all.merge(p)
	}
	all.Complete = complete
	all.Verdict = all.Outcome().Verdict
	return all
}

// Outcome returns the outcome of the sweep, with a part for each seed.
func (r Report) Outcome() outcome.Outcome {
	var parts []outcome.Outcome
	for _, run := range r.Runs {
		checked := checker.Report{Verdict: run.Verdict, Reasons: run.Reasons, DistinctFailures: run.DistinctFailures,
			Stats: stats.Stats{Invoked: run.Ops, OK: run.OK}}
		parts = append(parts, outcome.Outcome{Report: checked, Kind: outcome.Run, Name: fmt.Sprint("seed ", run.Seed),
			Dir: run.Dir, Seed: run.Seed, Took: run.Took})
	}
	whole := outcome.Combine(r.Complete, parts...)
	whole.Kind = outcome.Sweep
	whole.Took = r.Took
	whole.Scope = r.Scope
	whole.Stats = stats.Stats{Invoked: r.Ops, OK: r.OK}
	return whole
}

// Tally counts the runs by their verdicts.
func (r Report) Tally() campaign.Tally {
	return campaign.Count(r.Runs, func(run Run) record.Verdict { return run.Verdict })
}

// Summary returns a one-line summary.
func (r Report) Summary() string {
	return fmt.Sprintf("%s; %s of runs in %s, %s of that under load; %s operations, %s ok",
		r.Tally(), r.Running.Round(time.Second), r.Took.Round(time.Second), r.Workload.Round(time.Second),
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
		if run.Verdict == record.Pass {
			continue
		}
		fmt.Fprintf(&b, "- seed %d: %s.", run.Seed, run.Verdict)
		for _, reason := range run.Reasons {
			fmt.Fprintf(&b, " %s: %s", reason.Checker, reason.Text)
		}
		if run.Verdict != record.Inconclusive { // an inconclusive run is not a false alarm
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
