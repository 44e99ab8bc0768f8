package command

import (
	"context"
	"fmt"
	"os"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/bench"
	"coup/internal/format"
	"coup/internal/terminal"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/builtin"
)

// rounds is how many times a system is measured on each kind of disk.
const rounds = 5

// A benchDisk is a kind of disk on which a system is measured.
type benchDisk int

const (
	plainDisk   benchDisk = iota
	lossyDisk             // the power-loss file system
	watchedDisk           // the same, while it counts crash points
	benchDisks            // the number of kinds
)

// lossy measures the overhead of the power-loss file system and of watching for crash points, by running each system
// on each kind of disk in turn.
func (f *benchFlags) lossy(ctx context.Context, t *terminal.Terminal) ([]benchmark, error) {
	table := [][]string{{"system", "plain disk", "power-loss file system", "ratio", "watching crash points",
		"ratio to not watching"}}
	for _, name := range f.disks {
		var written [benchDisks]float64
		for range rounds {
			for disk := range benchDisks {
				n, err := f.writes(ctx, t, name, disk)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", name, err)
				}
				written[disk] += float64(n)
			}
		}
		perSecond := func(d benchDisk) string { return format.Count(int(written[d] / rounds / f.Duration.Seconds())) }
		ratio := func(d, base benchDisk) string { return fmt.Sprintf("%.2f", written[d]/written[base]) }
		table = append(table, []string{name, perSecond(plainDisk), perSecond(lossyDisk), ratio(lossyDisk, plainDisk),
			perSecond(watchedDisk), ratio(watchedDisk, lossyDisk)})
	}
	return []benchmark{{"Evidence", "disks", "bench", fmt.Sprintf(
		"Acknowledged writes per second on one node, %s, measured %d times for %v on each disk, alternating.",
		format.Of(f.Clients, "client"), rounds, f.Duration), table, ""}}, nil
}

// bare returns a system and the program that its nodes run outside a container.
func (f *benchFlags) bare(ctx context.Context, name string) (s systems.System, program string, err error) {
	if s, err = builtin.Find(name); err != nil {
		return nil, "", err
	}
	if u, can := s.(systems.Unpackable); can && s.Traits().Containers {
		if err := u.Unpack(); err != nil {
			return nil, "", err
		}
	}
	program, err = f.app.prepareProgram(ctx, s, "")
	return s, program, err
}

// writes returns how many writes a single node of a system acknowledges.
func (f *benchFlags) writes(ctx context.Context, t *terminal.Terminal, name string,
	disk benchDisk) (n int, err error) {
	o := f.Options
	if o.System, o.Binary, err = f.bare(ctx, name); err != nil {
		return 0, err
	}
	if o.Dir, err = os.MkdirTemp("", "coup-bench-"); err != nil {
		return 0, err
	}
	if err := os.Chmod(o.Dir, 0o755); err != nil { // a node may switch to another user and still read its files there
		return 0, err
	}
	o.Nodes, o.ValueSize = 1, 0
	start := func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
		o.PlainDisks = disk == plainDisk
		c, err := f.environment.start(ctx, o)
		if _, watches := c.(crashpoint.Cluster); err == nil && disk == watchedDisk {
			if !watches {
				return c, fmt.Errorf("%s has no crash points", f.environment.name)
			}
			err = nemesis.CollectCrashPoints(ctx, c, new(crashpoint.Coverage), crashpoint.Load) // it turns watching on
		}
		return c, err
	}
	measured, err := bench.MeasureCluster(ctx, o, start, t)
	if err != nil {
		return 0, fmt.Errorf("%w; logs are in %s", err, o.Dir)
	}
	return measured[0].OK, os.RemoveAll(o.Dir)
}
