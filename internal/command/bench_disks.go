package command

import (
	"context"
	"fmt"

	"coup/internal/format"
	"coup/internal/present/terminal"
	"coup/internal/testing/bench"
	"coup/systems"
	"coup/systems/builtin"
)

// compareDisks measures the overhead of the power-loss file system and of watching for crash points, by running each
// system on each kind of disk in turn.
func (f *benchFlags) compareDisks(ctx context.Context, t *terminal.Terminal) ([]benchmark, error) {
	table := [][]string{{"system", "plain disk", "power-loss file system", "ratio", "watching crash points",
		"ratio to not watching"}}
	for _, name := range f.disks {
		o, err := f.Options, error(nil)
		if o.System, o.Binary, err = f.unpacked(ctx, name); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		rates, err := bench.CompareDisks(ctx, o, f.environment.start, t)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		table = append(table, []string{name, format.Count(int(rates.Plain)), format.Count(int(rates.PowerLoss)),
			fmt.Sprintf("%.2f", rates.PowerLoss/rates.Plain), format.Count(int(rates.Watched)),
			fmt.Sprintf("%.2f", rates.Watched/rates.PowerLoss)})
	}
	return []benchmark{{"Evidence", "disks", "bench", fmt.Sprintf(
		"Acknowledged writes per second on one node, %s, measured %d times for %v on each disk, alternating.",
		format.Of(f.Clients, "client"), bench.DiskRounds, f.Duration), table, ""}}, nil
}

// unpacked returns a system and the program that its nodes run outside a container.
func (f *benchFlags) unpacked(ctx context.Context, name string) (s systems.System, program string, err error) {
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
