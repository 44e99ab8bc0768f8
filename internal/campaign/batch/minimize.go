package batch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/campaign"
	"coup/internal/plaintext"
)

// maxMinimizedLines is the maximum number of lines of a minimized simulator failure in the report.
const maxMinimizedLines = 60

// minMinimizeBudget is the least time in which a minimization is worth starting.
const minMinimizeBudget = 10 * time.Second

// minimizeFailures minimizes each unexpected failure while time remains: with coup shrink for simulator sweeps,
// and with coup bisect for the others.
func (b Batch) minimizeFailures(stopCtx, killCtx context.Context, r *Report, ends time.Time) {
	var broken []*Result
	for i := range r.Cells {
		if v := r.Cells[i].Verdict; (v == checker.Violation || v == checker.Unavailable) && !r.Cells[i].AsExpected() &&
			r.Cells[i].Minimized == "" {
			broken = append(broken, &r.Cells[i])
		}
	}
	for i, c := range broken {
		budget := (time.Until(ends) / time.Duration(len(broken)-i)).Truncate(time.Second)
		if stopCtx.Err() != nil || budget < minMinimizeBudget {
			return
		}
		c.Minimized = b.minimize(stopCtx, killCtx, *c, budget)
	}
}

func (b Batch) minimize(stopCtx, killCtx context.Context, c Result, budget time.Duration) string {
	// Leave the command some time to finish after its own budget ends.
	bounded := fmt.Sprintf("--budget=%v", (budget * 8 / 10).Truncate(time.Second))
	file := filepath.Join(b.Dir, "minimized.txt")
	defer os.Remove(file)
	if c.Run != "" {
		runs := filepath.Join(b.Dir, filepath.FromSlash(c.Dir), "bisect") // the smallest failing run stays there
		arguments := []string{"bisect", c.Run, bounded, "--results=" + runs, "--output=" + file}
		if child, err := c.child(budget, arguments).Run(stopCtx, killCtx); err != nil || child.ExitCode != 0 {
			_ = os.RemoveAll(runs)
			return ""
		}
		text, _ := plaintext.ReadFile(file)
		return strings.TrimSpace(string(text))
	}
	if len(c.Failed) == 0 || !c.simulated() {
		return ""
	}
	arguments := append([]string{"shrink", bounded}, campaign.SeedSettings(c.Failed[0].Command)...)
	for _, word := range c.Failed[0].Command {
		if seed, is := strings.CutPrefix(word, "--first="); is {
			arguments = append(arguments, "--seed="+seed)
		}
	}
	if _, err := c.child(budget, append(arguments, "--output="+file)).Run(stopCtx, killCtx); err != nil {
		return ""
	}
	text, _ := plaintext.ReadFile(file) // missing if the failure could not be minimized
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if more := len(lines) - maxMinimizedLines; more > 0 {
		lines = append(lines[:maxMinimizedLines],
			fmt.Sprintf("... and %d more lines: there was not enough time to minimize it", more))
	}
	return strings.Join(lines, "\n")
}

// simulated reports whether a sweep runs in the simulator.
func (c Cell) simulated() bool {
	ofRaftnode := !hasFlag(c.Command, "system") || slices.Contains(c.Command, "--system=raftnode")
	return slices.Contains(c.Command, "--env=sim") || ofRaftnode && !hasFlag(c.Command, "env")
}
