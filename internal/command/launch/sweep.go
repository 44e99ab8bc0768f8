package launch

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"coup/cluster"
	"coup/internal/campaign/series"
	"coup/internal/campaign/shard"
	"coup/internal/command/testbed"
	"coup/internal/results/rundir"
	"coup/internal/results/web"
	"coup/internal/usage"
	"coup/nemesis/catalogue"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
)

// A Sweep is a sweep on real nodes, or one shard of it.
type Sweep struct {
	series.Series
	Root        string        // the results directory
	FailedFirst bool          // start with the seeds that did not pass in the previous sweep
	Shard       *shard.Record // nil unless it is a shard
}

// Begin finds the seeds to start with, and creates the sweep's directory.
func (s *Sweep) Begin(now time.Time) (err error) {
	runs := filepath.Join(s.Root, "runs")
	if s.FailedFirst {
		if s.Again, err = s.Failed(runs); err != nil {
			return err
		}
	}
	if s.Results, err = rundir.CreateSeries(runs, "sweep", now); err != nil {
		return usage.Wrap(err)
	}
	return nil
}

// Conclude is like RunAndWrite, and also updates the shard's record and the index of the results directory.
func (s *Sweep) Conclude(stopCtx, killCtx context.Context, about func() rundir.Info,
	onRun func(done int, r series.Run)) (all series.Report, unwritten error) {
	all, unwritten = s.RunAndWrite(stopCtx, killCtx, about, onRun)
	_ = web.WriteIndex(s.Root) // the sweep's own report already covers write errors
	if s.Shard != nil {
		s.Shard.Series, s.Shard.Ended = &all, stopCtx.Err() == nil && len(all.Runs) >= s.Shard.Seeds
		unwritten = errors.Join(unwritten, s.Shard.Write(s.Root))
	}
	return all, unwritten
}

// RaftnodeSeries returns a series of raftnode whose seeds also choose the settings of the nodes, and the faults that it
// skips. suffix is appended to the command that repeats a run.
func RaftnodeSeries(ctx context.Context, e testbed.Environment, o sweep.Options, selection catalogue.Selection,
	suffix string) (series.Series, []catalogue.LeftOut, error) {
	dryRuns := map[int]cluster.Cluster{}
	for nodes := o.MinNodes; nodes <= o.MaxNodes; nodes++ {
		dryRuns[nodes] = e.DryRun(ctx, nodes, raftnode.System{})
	}
	faults, skipped, err := selection.On(dryRuns[o.MaxNodes])
	if err != nil {
		return series.Series{}, nil, usage.Errorf("--faults: %w", err)
	}
	runs := sweep.Real{
		Environment: e.Name, MinNodes: o.MinNodes, MaxNodes: o.MaxNodes, Faults: faults, Ops: o.Ops,
		Workload: o.Workload, DryRun: func(nodes int) cluster.Cluster { return dryRuns[nodes] },
	}
	return series.Series{Environment: e.Name, Choose: func(seed uint64) series.Choice {
		run := runs.Draw(seed)
		run.Options.Repeat += suffix
		return series.Choice{Options: run.Options, Command: run.Options.Description(nil).With("system", raftnode.Name)}
	}}, skipped, nil
}
