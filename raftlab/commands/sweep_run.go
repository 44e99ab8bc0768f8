package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/series"
	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/results/web"
	"coup/internal/spec"
	"coup/raftlab/sweep"
)

// A SweepReport is the outcome of a sweep in the simulator, or of its merged shards. It is the output of --json.
type SweepReport struct {
	Verdict record.Verdict `json:"verdict"`
	Reasons []string       `json:"reasons"`
	Missing *[]shard.Shard `json:"missing,omitempty"` // set only for merged shards
	sweep.Result

	dir           string // holds the report; empty if there is none
	unwritten     error
	again, shrink func(seed uint64) string
}

// A Sweep executes a sweep in the simulator, and stores its report.
type Sweep struct {
	*SweepFlags
	Everything bool          // see SweepFlags.Parse
	Results    string        // the results directory
	Shard      *shard.Record // nil unless the sweep is a shard
	About      func() rundir.Info
	// Suffix is appended to the commands that repeat a run, so that they test raftnode in any directory.
	Suffix string
}

// Run executes the sweep. progress may be nil.
func (s Sweep) Run(ctx context.Context, progress func(sweep.Result)) (SweepReport, error) {
	r := SweepReport{Verdict: record.Inconclusive, Reasons: []string{series.Unfinished}, shrink: s.ShrinkCommand,
		First: s.Options.First, again: s.RepeatCommand}
	// The checkers must detect known violations before their verdicts can be trusted.
	if err := checker.Canary(); err != nil {
		return r, fmt.Errorf("the checkers failed their self-test: %w", err)
	}
	tuneGC()
	failure := r.write(s.About(), s.Results)
	r.Result = sweep.Sweep(ctx, s.Options, progress)
	// A single shard need not reach every required event, since other shards may.
	r.Verdict, r.Reasons = sweepVerdict(r.Result, s.Everything && s.Shard == nil, ctx.Err() != nil)
	if s.Shard != nil {
		text, err := json.Marshal(r.Result)
		s.Shard.Sweep, s.Shard.Ended = text, r.Runs == s.Shard.Seeds
		r.unwritten, r.Traces, r.Which = errors.Join(err, s.Shard.Write(s.Results)), nil, nil
	}
	if r.addSuffix(s.Suffix); r.dir != "" {
		failure = r.write(s.About(), s.Results)
	}
	if failure != nil {
		cli.Warnf("%v", failure) // only a warning, since the whole result is also printed
	}
	return r, nil
}

// SweepOfShard returns the result of a shard of a sweep in the simulator.
func SweepOfShard(r shard.Record) (done sweep.Result, err error) {
	if r.Sweep != nil && json.Unmarshal(r.Sweep, &done) != nil {
		err = fmt.Errorf("shard %s was written by another version of coup, in a format that this version cannot read",
			r.Shard)
	}
	return done, err
}

// MergeSweeps merges the shards of a sweep in the simulator, and stores the report in a results directory. lost has a
// sentence for each missing shard. See Sweep.Suffix for suffix.
func MergeSweeps(all []shard.Record, lost []string, results, suffix string) (SweepReport, error) {
	var parts []sweep.Result
	for _, record := range all {
		if part, err := SweepOfShard(record); err != nil {
			return SweepReport{}, err
		} else if record.Sweep != nil {
			parts = append(parts, part)
		}
	}
	settings := spec.Parse(all[0].Command).Only(spec.Schedule)
	missing := shard.Missing(all)
	r := SweepReport{Result: sweep.Merge(parts), Missing: &missing,
		again:  func(seed uint64) string { return repeatCommand(settings, seed) },
		shrink: func(seed uint64) string { return shrinkCommand(settings, seed) }}
	r.addSuffix(suffix)
	verdict, reasons := sweepVerdict(r.Result, shard.AllFaults(all), false)
	r.Verdict, r.Reasons = shard.Verdict(all, verdict), append(reasons, lost...)
	about := series.Info("sim", r.First, all[0].Began, map[string]any{"faults": []string{"as in the shards"},
		"repeat": spec.Parse(all[0].Command).Line("coup sweep") + suffix})
	about.Timeline.End = r.Took
	r.unwritten = r.write(about, results)
	return r, nil
}

func (r *SweepReport) addSuffix(suffix string) {
	again := r.again
	r.again = func(seed uint64) string { return again(seed) + suffix }
	for i := range r.Failures {
		r.Failures[i].Run += suffix
	}
}

// write stores the report. It does not change which run is the latest, because the sweep keeps no run that could be
// inspected.
func (r *SweepReport) write(about rundir.Info, results string) (err error) {
	if r.dir == "" {
		// Not about.Started: a merged report must come after those of its shards.
		r.dir, err = rundir.MakeDirectory(filepath.Join(results, "runs", "sweep"), time.Now())
	}
	if err == nil {
		err = sweepPage(r.Result, r.Verdict, r.Reasons, about, r.again, r.shrink).Write(r.dir)
	}
	if err != nil {
		r.dir = ""
		return fmt.Errorf("the sweep's report could not be written: %w", err)
	}
	_ = web.WriteIndex(results) // writing the report already reveals write errors
	return nil
}

// Finish prints the report, and returns its exit code.
func (r SweepReport) Finish(t *terminal.Terminal, asJSON bool) error {
	if !asJSON {
		printSweep(t, r.Result, r.Verdict, r.Reasons, r.again, r.shrink)
		if r.dir != "" {
			t.Printf("\n  report  %s\n", terminal.RelativePath(report.Page(r.dir)))
		}
	}
	return cli.Finish(r.Verdict, r.unwritten, asJSON, r)
}
