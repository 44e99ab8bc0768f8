package command

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/spec"
	"coup/systems/raftnode"
)

// divide restricts the sweep to the seeds of --shard, if given, and records in the results directory that the shard has
// started.
func (f *sweepFlags) divide(cmd *cobra.Command, everything bool) error {
	if f.shard == "" {
		return nil
	}
	refuse := func(err error) error { return cli.Usagef("--shard: %w", err) }
	o := &f.Options
	whole := divided(cmd).With("first", o.First)
	record, from, err := shard.NewRecord(whole.Args(), f.shard, o.Seeds, "seeds")
	switch {
	case f.First == "":
		return refuse(errors.New("all shards must start from the same seed: set it, as in --first 1"))
	case o.Seeds == 0:
		return refuse(errors.New("set --seeds to the total for all shards"))
	case f.failedFirst:
		return refuse(errors.New("--failed-first cannot be used, because each seed belongs to one shard"))
	case err != nil:
		return refuse(err)
	}
	f.record = record
	f.record.Resolved = f.withDefaults(whole).Key()
	f.record.First, f.record.Everything = o.First+uint64(from), everything
	// A failure must not hide failures of the shard's later seeds.
	o.First, o.Seeds, o.KeepGoing, o.Traces = f.record.First, f.record.Seeds, true, true
	if err := f.record.Begin(f.results, os.Getenv); err != nil {
		return cli.Usagef("--results: %w", err)
	}
	return nil
}

// withDefaults adds the values that a planned sweep has chosen for omitted settings.
func (f *sweepFlags) withDefaults(s spec.Spec) spec.Spec {
	s = s.WithDefault("system", cmp.Or(f.system, raftnode.Name)).With("env", f.environment)
	s = s.WithDefault("nodes", f.Nodes).WithDefault("faults", f.FaultList).WithDefault("ops", f.Options.Ops)
	return s.WithDefault("seeds", f.Options.Seeds).WithDefault("budget", f.Options.Budget)
}

// divided is the command line that all shards share.
func divided(cmd *cobra.Command) spec.Spec {
	return specOf(cmd).Without(spec.Seed | spec.Effort | spec.Output | spec.Invocation)
}
