package batch

import (
	"cmp"
	"fmt"
	"time"

	"coup/checker/record"
	"coup/internal/judge/outcome"
	"coup/internal/results/archive"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// failed returns the commands that repeat only what failed in a cell, with the same seeds and durations.
func failed(cell Cell, arguments []string, t outcome.Outcome) (cells []Cell) {
	add := func(seed uint64, command []string) {
		if len(cells) == 3 {
			return // many seeds usually show the same failure
		}
		name := fmt.Sprintf("%s, seed %d again", cell.Name, seed)
		cells = append(cells, Cell{Name: name, Command: command, Program: cell.Program, Again: true})
	}
	bad := func(v record.Verdict) bool { return v == record.Violation || v == record.Unavailable }
	if t.Verdict == record.Pass {
		return nil
	}
	for _, seed := range t.Parts {
		if t.Kind == outcome.Simulation || t.Kind == outcome.Sweep && bad(seed.Verdict) {
			add(seed.Seed, oneSeed(arguments, seed.Seed))
		}
	}
	if t.Kind == outcome.Soak && bad(t.Verdict) { // the soak ended at the failure, so Took is enough to reach it
		window := cmp.Or(cell.spec().Duration("window"), time.Minute)
		duration := (t.Took + window + time.Minute - 1).Truncate(time.Minute)
		// arguments may be those of a resumed soak.
		add(t.Seed, unseeded(cell.Command).With("seed", t.Seed).With("duration", duration).Args())
	}
	if t.Dir != "" && bad(t.Verdict) {
		if info, _, err := rundir.LoadFaults(t.Dir); err == nil {
			add(info.Seed, unseeded(arguments).With("seed", info.Seed).Args())
		} else if run := archive.At(t.Dir); run.Environment != "" { // it had several clusters
			add(run.Seed, unseeded(arguments).With("seed", run.Seed).Args())
		}
	}
	return cells
}

// unseeded returns a command without the settings that choose its seeds and its output.
func unseeded(command []string) spec.Spec {
	return spec.Parse(command).Without(spec.Seed | spec.Extent | spec.Output).Unset("keep-going")
}

// oneSeed returns the arguments of a sweep for only one of its seeds.
func oneSeed(sweep []string, seed uint64) []string {
	return unseeded(sweep).With("first", seed).With("seeds", 1).Args()
}

// sameButSeed reports whether a command differs from that of the cell only in its seeds and its duration.
func (c Cell) sameButSeed(command []string) bool {
	return unseeded(c.Command).Unset("duration").EqualFor(unseeded(command).Unset("duration"), c.Subject.Implied())
}
