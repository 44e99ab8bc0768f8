package batch

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/plaintext"
	"coup/internal/present/archive"
	"coup/internal/run/rundir"
)

// failed returns the commands that repeat only what failed in a cell, with the same seeds and durations.
func failed(cell Cell, arguments []string, t runSummary) (cells []Cell) {
	add := func(seed uint64, what string, more ...string) {
		if len(cells) == 3 {
			return // many seeds usually show the same failure
		}
		again := Cell{Name: fmt.Sprintf("%s, seed %d again", strings.TrimSuffix(what, ", "), seed),
			Program: cell.Program, Again: true}
		again.Command = append(withoutSeed(arguments), more...)
		cells = append(cells, again)
	}
	bad := func(v checker.Verdict) bool { return v == checker.Violation || v == checker.Unavailable }
	if t.Verdict == checker.Pass {
		return nil
	}
	// The most severe failure goes first, because that one is minimized.
	slices.SortStableFunc(t.Failures, func(a, b failedSeed) int { return checker.Compare(a.Verdict, b.Verdict) })
	for _, f := range t.Failures {
		add(f.Seed, cell.Name, fmt.Sprintf("--first=%d", f.Seed), "--seeds=1")
	}
	for _, run := range t.runs() {
		if bad(run.Verdict) {
			add(run.Seed, cell.Name, fmt.Sprintf("--first=%d", run.Seed), "--seeds=1")
		}
	}
	if len(t.Windows) > 0 && bad(t.Verdict) { // the soak ended at the failure, so Took is enough to reach it
		arguments = cell.Command // arguments may be those of a resumed soak
		add(t.Seed, cell.Name, fmt.Sprintf("--seed=%d", t.Seed),
			fmt.Sprintf("--duration=%v", (t.Took+window(cell)+time.Minute-1).Truncate(time.Minute)))
	}
	if t.Run != "" && bad(t.Verdict) {
		if info, _, err := rundir.LoadFaults(t.Run); err == nil {
			add(info.Seed, cell.Name, fmt.Sprintf("--seed=%d", info.Seed))
		} else if run := archive.At(t.Run); run.Environment != "" { // it had several clusters
			add(run.Seed, cell.Name, fmt.Sprintf("--seed=%d", run.Seed))
		}
	}
	return cells
}

// window returns the window length of a soak cell, or the default if the cell sets none.
func window(soak Cell) time.Duration {
	for _, a := range soak.Command {
		if value, is := strings.CutPrefix(a, "--window="); is {
			if w, err := plaintext.ParseDuration(value); err == nil {
				return w
			}
		}
	}
	return time.Minute
}

// withoutSeed returns a command without the flags that choose its seeds and its output, and without further ones.
func withoutSeed(command []string, further ...string) []string {
	return slices.DeleteFunc(canonical(command), func(word string) bool {
		name, _, _ := strings.Cut(word, "=")
		return slices.Contains(further, name) ||
			slices.Contains([]string{"--json", "--results", "--seed", "--seeds", "--first", "--budget", "--keep-going"}, name)
	})
}

// sameButSeed reports whether two commands differ only in their seeds and durations.
func sameButSeed(a, b []string) bool {
	return slices.Equal(withoutSeed(a, "--duration"), withoutSeed(b, "--duration"))
}
