package batch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/plaintext"
	"coup/internal/present/archive"
	"coup/internal/present/report"
)

const (
	// fileMemory is the file in the results directory that lists earlier failures.
	fileMemory = "failed-before.json"
	// A failure is forgotten after enoughPasses consecutive passes. At most mostRemembered failures are kept.
	enoughPasses, mostRemembered = 3, 30
)

// remembered is a command that failed in an earlier batch.
type remembered struct {
	Cell
	Passed int `json:"passed"` // consecutive passes since then
}

// failed returns the commands that repeat only what failed in a cell, with the same seeds and durations.
func failed(cell Cell, arguments []string, t runSummary) (cells []Cell) {
	add := func(seed uint64, what string, more ...string) {
		if len(cells) == 3 {
			return // many seeds usually show the same failure
		}
		again := Cell{Name: fmt.Sprintf("%s, seed %d again", strings.TrimSuffix(what, ", "), seed),
			Program: cell.Program, Again: true}
		for _, a := range arguments {
			name, _, _ := strings.Cut(a, "=")
			if !slices.Contains([]string{"--json", "--results", "--seed", "--seeds", "--first", "--budget", "--keep-going"},
				name) {
				again.Command = append(again.Command, a)
			}
		}
		again.Command = append(again.Command, more...)
		cells = append(cells, again)
	}
	bad := func(v checker.Verdict) bool { return v == checker.Violation || v == checker.Unavailable }
	switch {
	case t.Verdict == checker.Pass, cell.Again && !bad(t.Verdict):
		return nil
	case cell.Again:
		return []Cell{cell}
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
		if info, _, err := report.LoadFaults(t.Run); err == nil {
			add(info.Seed, cell.Name, fmt.Sprintf("--seed=%d", info.Seed))
		} else if run := archive.At(t.Run); run.Environment != "" && !cell.searches() { // it had several workers
			add(run.Seed, cell.Name, fmt.Sprintf("--seed=%d", run.Seed))
		}
	}
	return cells
}

// window returns the window length of a soak cell, or the default if the cell sets none.
func window(soak Cell) time.Duration {
	for _, a := range soak.Command {
		if value, is := strings.CutPrefix(a, "--window="); is {
			if w, err := time.ParseDuration(value); err == nil {
				return w
			}
		}
	}
	return time.Minute
}

// Remember puts the commands that failed in earlier batches before the profile's cells.
func (p *Profile) Remember(results string) error {
	all, err := readMemory(results)
	var before []Cell
	for _, r := range all {
		before = append(before, r.Cell)
	}
	p.Cells = append(before, p.Cells...)
	return err
}

func readMemory(results string) (all []remembered, err error) {
	text, err := plaintext.ReadFile(filepath.Join(results, fileMemory))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("read earlier failures: %w", err)
	}
	return all, nil
}

// Learn saves this batch's failures for the next batch, and forgets those that have passed often enough since.
func (r Report) Learn(results string) error {
	all, err := readMemory(results)
	if err != nil {
		return err
	}
	same := func(a Cell) func(remembered) bool { return func(b remembered) bool { return a.same(b.Cell) } }
	for _, c := range r.Cells {
		if i := slices.IndexFunc(all, same(c.Cell)); i >= 0 && c.Verdict == checker.Pass {
			all[i].Passed++
		}
		for _, f := range c.Failed {
			if i := slices.IndexFunc(all, same(f)); i >= 0 {
				all[i].Passed = 0
			} else {
				all = append(all, remembered{Cell: f})
			}
		}
	}
	all = slices.DeleteFunc(all, func(m remembered) bool { return m.Passed >= enoughPasses })
	all = all[max(0, len(all)-mostRemembered):]
	if len(all) == 0 {
		if err := os.Remove(filepath.Join(results, fileMemory)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	return report.WriteJSON(filepath.Join(results, fileMemory), all)
}
