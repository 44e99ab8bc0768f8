package command

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/cli"
	"coup/internal/report"
	"coup/internal/shard"
)

// divide restricts the sweep to the seeds of --shard, if given, and records in the results directory that the shard has
// started.
func (f *sweepFlags) divide(cmd *cobra.Command, everything bool) error {
	if f.shard == "" {
		return nil
	}
	refuse := func(err error) error { return cli.Usagef("--shard: %w", err) }
	o := &f.Options
	record, from, err := newRecord(cmd, f.shard, o.Seeds, "seeds")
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

// newRecord returns the initial record of the shard that named specifies, and the index of its first item. things is
// the total number of items, and noun names them in errors.
func newRecord(cmd *cobra.Command, named string, things int, noun string) (r *shard.Record, from int, err error) {
	part, err := shard.Parse(named, os.Getenv)
	if err != nil {
		return nil, 0, err
	}
	if part.Of > things {
		return nil, 0, fmt.Errorf("there are fewer %s (%d) than shards (%d)", noun, things, part.Of)
	}
	program, err := os.Executable()
	if err != nil {
		return nil, 0, fmt.Errorf("locate the coup executable: %w", err)
	}
	from, to := part.Range(things)
	machine, _ := os.Hostname() // only for display
	r = &shard.Record{Shard: part, Command: divided(cmd), Machine: machine, Began: time.Now().UTC(), Seeds: to - from}
	if p := report.ProgramAt(program); p != nil {
		r.Program = p.SHA256
	}
	return r, from, nil
}

// divided is the command line that all shards share.
func divided(cmd *cobra.Command) []string {
	line := strings.Fields(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().CommandPath()))
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "first", "shard", "results", "json", "workers", "write", "keep-going", "resume":
		default:
			line = append(line, "--"+f.Name+"="+f.Value.String())
		}
	})
	return line
}
