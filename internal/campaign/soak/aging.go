package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"coup/checker/record"
	"coup/internal/judge/age"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// A Replay makes a soak repeat a failure of another one. Its windows bring the cluster to the age at which that failure
// showed, and one more window then plays the recorded faults.
type Replay struct {
	Age  age.Age
	Last runner.Setup // of that last window
	// Doubt returns why the last window, which is in dir, cannot show that the failure is gone, or "".
	Doubt func(dir string) string
}

// agingPatience is how many times longer than the original a cluster may take to reach an age.
const agingPatience = 3

// isAged reports whether the cluster is old enough, or has had all the time that it gets.
func (k *soaking) isAged() bool {
	return k.report.Age.Lacks(k.Replay.Age) == "" ||
		k.recorded > 0 && k.report.Tested >= agingPatience*max(k.Replay.Age.Time, k.Window)
}

// replayWindows is runWindows for a Replay.
func (k *soaking) replayWindows(ctx, killCtx context.Context) error {
	for name, content := range k.Keep {
		k.unwritten = errors.Join(k.unwritten, os.WriteFile(filepath.Join(k.report.Dir, name), content, 0o644))
	}
	for k.goesOn(ctx) && !k.isAged() {
		if err := k.runWindow(ctx, killCtx, k.nextSetup(k.Window), false); err != nil {
			return err
		}
	}
	if !k.goesOn(ctx) {
		if !k.over {
			k.doubt(fmt.Sprintf("The replay ended while its cluster was too young, with %s.", k.report.Age.Lacks(k.Replay.Age)))
		}
		return nil
	}
	setup, before := k.Replay.Last, k.recorded
	setup.Observer, setup.Options.KeyPrefix = k.Observer, k.keyPrefix(k.recorded+1)
	k.keepsAll = true
	if err := k.runWindow(ctx, killCtx, setup, true); err != nil || k.over || k.recorded == before {
		return err
	}
	last := k.report.Windows[len(k.report.Windows)-1]
	if doubt := k.Replay.Doubt(last.Dir); doubt != "" {
		k.doubt(doubt)
	}
	if last.Verdict == record.Pass { // other windows cannot make up for its coverage gaps
		k.problems = append(k.problems, last.Report.Reasons...)
	}
	return nil
}

// doubt makes the soak inconclusive, and ends it.
func (k *soaking) doubt(text string) {
	k.problems = append(k.problems, record.Reason{Verdict: record.Inconclusive, Checker: runner.NameRun, Text: text})
}

// placeOfWindow returns what the next window records about the soak.
func (k *soaking) placeOfWindow() *rundir.Window {
	o := k.Options
	return &rundir.Window{Number: k.recorded + 1, Age: k.report.Age, Seed: o.Seed, Duration: o.Duration, Length: k.Window,
		Faults: o.Faults, Required: o.Required, Always: k.Always}
}

// Estimate returns about how long the replay takes if the failure does not recur. A window spends up to a quarter of
// its time on healing and checking.
func (r Replay) Estimate(window time.Duration) time.Duration {
	windows := (r.Age.Time + window - 1) / window
	return (windows*window + r.Last.Options.Duration) * 5 / 4
}
