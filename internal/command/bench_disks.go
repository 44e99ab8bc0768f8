package command

import (
	"context"
	"fmt"
	"os"

	"coup/cluster"
	"coup/internal/format"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/systems"
	"coup/systems/builtin"
)

// rounds is how many times a system is measured on each kind of disk.
const rounds = 5

// lossy measures the overhead of the power-loss file system, by running each system alternately on it and on a plain
// disk.
func (f *benchFlags) lossy(ctx context.Context, t *terminal.Terminal) ([]benchmark, error) {
	table := [][]string{{"system", "plain disk", "power-loss file system", "ratio"}}
	for _, name := range f.disks {
		written := map[bool]int{} // keyed by whether the disk is plain
		for round := range 2 * rounds {
			plain := round%2 == 0
			n, err := f.writes(ctx, t, name, plain)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			written[plain] += n
		}
		perSecond := func(plain bool) string {
			return format.Count(int(float64(written[plain]) / rounds / f.Duration.Seconds()))
		}
		table = append(table, []string{name, perSecond(true), perSecond(false),
			fmt.Sprintf("%.2f", float64(written[false])/float64(written[true]))})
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
func (f *benchFlags) writes(ctx context.Context, t *terminal.Terminal, name string, plain bool) (n int, err error) {
	o := f.BenchOptions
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
		o.PlainDisks = plain
		return f.environment.start(ctx, o)
	}
	measured, err := runner.Bench(ctx, o, start, t)
	if err != nil {
		return 0, fmt.Errorf("%w; logs are in %s", err, o.Dir)
	}
	return measured[0].OK, os.RemoveAll(o.Dir)
}
