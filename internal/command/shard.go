package command

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/spec"
)

// divide restricts the sweep to the seeds of --shard, if given, and records in the results directory that the shard has
// started.
func (f *sweepFlags) divide(cmd *cobra.Command, everything bool) error {
	if f.shard == "" {
		return nil
	}
	refuse := func(err error) error { return cli.Usagef("--shard: %w", err) }
	o := &f.Options
	record, from, err := shard.NewRecord(divided(cmd), f.shard, o.Seeds, "seeds")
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
	f.record.Command = append(f.record.Command, fmt.Sprintf("--first=%d", o.First))
	f.record.First, f.record.Everything = o.First+uint64(from), everything
	// A failure must not hide failures of the shard's later seeds.
	o.First, o.Seeds, o.KeepGoing, o.Traces = f.record.First, f.record.Seeds, true, true
	if err := f.record.Begin(f.results, os.Getenv); err != nil {
		return cli.Usagef("--results: %w", err)
	}
	return nil
}

// divided is the command line that all shards share.
func divided(cmd *cobra.Command) []string {
	return specOf(cmd).Without(spec.Seed | spec.Effort | spec.Output | spec.Invocation).Args()
}
