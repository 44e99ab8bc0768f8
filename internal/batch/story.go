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
)

// longestStory is how many lines of one a page has.
const longestStory = 60

// leastForStory is from when on it is worth to begin one.
const leastForStory = 10 * time.Second

// stories has each failure made small, while there is time left: those of the simulator by coup shrink, others by coup
// bisect.
func (b Batch) stories(stopCtx, killCtx context.Context, r *Report, ends time.Time) {
	var broken []*Result
	for i := range r.Cells {
		if v := r.Cells[i].Verdict; (v == checker.Violation || v == checker.Unavailable) && !r.Cells[i].AsExpected() &&
			r.Cells[i].Story == "" {
			broken = append(broken, &r.Cells[i])
		}
	}
	for i, c := range broken {
		budget := (time.Until(ends) / time.Duration(len(broken)-i)).Truncate(time.Second)
		if stopCtx.Err() != nil || budget < leastForStory {
			return
		}
		c.Story = b.story(stopCtx, killCtx, *c, budget)
	}
}

func (b Batch) story(stopCtx, killCtx context.Context, c Result, budget time.Duration) string {
	// Either command has an end of its own, and needs a little for that.
	bounded := fmt.Sprintf("--budget=%v", (budget * 8 / 10).Truncate(time.Second))
	file := filepath.Join(b.Dir, "story.txt")
	defer os.Remove(file)
	if c.Run != "" {
		runs := filepath.Join(b.Dir, filepath.FromSlash(c.Dir), "bisect") // the smallest that failed stays there
		arguments := []string{"bisect", c.Run, bounded, "--results=" + runs, "--output=" + file}
		if child, err := b.execute(stopCtx, killCtx, c.Cell, budget, arguments); err != nil || child.ExitCode != 0 {
			_ = os.RemoveAll(runs)
			return ""
		}
		text, _ := os.ReadFile(file)
		return strings.TrimSpace(string(text))
	}
	if len(c.Failed) == 0 || hasFlag(c.Command, "env") {
		return ""
	}
	arguments := []string{"shrink", bounded}
	for _, word := range c.Failed[0].Command[1:] {
		name, value, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		switch {
		case name == "first":
			arguments = append(arguments, "--seed="+value)
		case slices.Contains([]string{"nodes", "faults", "workload", "store", "ops"}, name):
			arguments = append(arguments, word)
		}
	}
	if _, err := b.execute(stopCtx, killCtx, c.Cell, budget, append(arguments, "--output="+file)); err != nil {
		return ""
	}
	text, _ := os.ReadFile(file) // there is none where it could not be cut down
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if more := len(lines) - longestStory; more > 0 {
		lines = append(lines[:longestStory], fmt.Sprintf("... and %d lines more: the time was too short to cut it down",
			more))
	}
	return strings.Join(lines, "\n")
}
