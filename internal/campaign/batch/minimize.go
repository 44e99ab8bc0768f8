package batch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/internal/campaign/bisect"
	"coup/internal/plaintext"
	"coup/internal/results/failurerecord"
	"coup/internal/spec"
)

// maxMinimizedLines is the maximum number of lines of a minimized simulator failure in the report.
const maxMinimizedLines = 60

// minMinimizeBudget is the least time in which a minimization is worth starting.
const minMinimizeBudget = 10 * time.Second

// minimizeFailures minimizes the unlisted failures that have shown for the first time, while time remains. It then
// measures how reliably the new reproducers work.
func (b Batch) minimizeFailures(stopCtx, killCtx context.Context, r *Report, ends time.Time) {
	if b.Results == "" {
		return
	}
	record, _ := failurerecord.Load(b.Results) // update has reported errors
	uncalibrated := func(e *failurerecord.Entry) bool { return e.Reproducer.Uncalibrated() }
	var fresh []*failurerecord.Entry
	var calibrate []string
	for _, e := range record.Sorted(r.Began) {
		c, ok := b.cellFor(e)
		if !ok || !e.Reproducer.Exists() || !r.Shows(record, e) {
			continue
		}
		isNew := e.Failure().Known == "" && !e.Reproducer.Minimized
		if isNew {
			fresh = append(fresh, e)
		}
		if c.Expect == "" && (uncalibrated(e) || isNew && e.Reproducer.Command == nil) {
			calibrate = append(calibrate, e.ID)
		}
	}
	minimizeUntil := ends
	if len(calibrate) > 0 {
		minimizeUntil = ends.Add(-time.Until(ends) / 3)
	}
	for i, e := range fresh {
		left := time.Until(minimizeUntil)
		if stopCtx.Err() != nil || left < minMinimizeBudget {
			break
		}
		steps := b.minimize(stopCtx, killCtx, r, record, e, max(left/time.Duration(len(fresh)-i), minMinimizeBudget))
		for j, c := range r.Cells {
			if c.Minimized == "" && shows(record, c.Test, e) {
				r.Cells[j].Minimized = steps
			}
		}
	}
	b.replayInTurn(stopCtx, killCtx, r, calibrate, time.Until(ends), uncalibrated)
}

// Shows reports whether a cell or a replay has shown the failure of an entry.
func (r Report) Shows(record *failurerecord.Record, e *failurerecord.Entry) bool {
	return slices.ContainsFunc(r.Tests(), func(t *failurerecord.Test) bool { return shows(record, t, e) })
}

// shows reports whether a test, which may be nil, has shown the failure of an entry.
func shows(record *failurerecord.Record, t *failurerecord.Test, e *failurerecord.Entry) bool {
	return t != nil &&
		slices.ContainsFunc(t.Sightings, func(s failurerecord.Sighting) bool {
			return record.Find(t.Subject, s.Failure) == e
		})
}

// minimize minimizes the reproducer of an entry, stores the result in the record, and returns its steps.
func (b Batch) minimize(stopCtx, killCtx context.Context, r *Report, record *failurerecord.Record,
	e *failurerecord.Entry, budget time.Duration) (steps string) {
	// Leave the command some time to finish after its own budget ends.
	bounded := (budget * 8 / 10).Truncate(time.Second)
	c, _ := b.cellFor(e)
	var found bisect.Summary
	if p := e.Reproducer; p.Command == nil {
		defer os.RemoveAll(b.replayDir())
		command := c.child(budget, withOutput(c.again("bisect", record.Evidence(e), p.Number, bounded), b.replayDir()))
		child, err := command.Run(stopCtx, killCtx)
		if err == nil && child.Decode(&found) == nil && found.Reproduced {
			steps = strings.TrimSpace(found.Steps())
			if found.KeepAs != "" {
				steps += "\nTo keep the script as a regression test, save it as " + found.KeepAs + "."
			}
		}
	} else if p.Command[0] == "sweep" && c.simulated() {
		steps = b.shrink(stopCtx, killCtx, c, p.Command, bounded, budget)
	}
	b.update(r, func(record *failurerecord.Record) {
		if now := record.Entry(e.ID); now != nil && now.Reproducer.Dir == e.Reproducer.Dir && stopCtx.Err() == nil {
			if record.Minimized(now, found.Run, steps); found.Finished && now.Reproducer.Dir != e.Reproducer.Dir {
				now.Confirm(found.Kept())
			}
		}
	})
	return steps
}

// shrink returns the minimized scenario for a command that runs one seed in the simulator.
func (b Batch) shrink(stopCtx, killCtx context.Context, c Cell, command []string,
	bounded, budget time.Duration) string {
	file := filepath.Join(b.Dir, "minimized.txt")
	defer os.Remove(file)
	sweep := spec.Parse(command)
	seed := sweep.For("shrink").Only(spec.Schedule).With("seed", sweep.Value("first"))
	arguments := seed.With("budget", bounded).With("output", file).Args()
	if _, err := c.child(budget, arguments).Run(stopCtx, killCtx); err != nil {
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
	s := c.spec()
	ofRaftnode := !s.Has("system") || s.Is("system", "raftnode")
	return s.Is("env", "sim") || ofRaftnode && !s.Has("env")
}
