// Package replay makes a recorded run happen again.
//
// [Load] reads what a run did. For a run that failed, [Recording.Focus] picks the failure, drops the faults that cannot
// have caused it, and notes the state of the cluster in which each of the others came. [Recording.Try] then plays a
// [Script] with a change, and says whether the failure has recurred. Minimizations, controls and confirmations call it,
// and [Recording.Reproduce] does so with scripts that repeat the suspects, until the same failure appears.
package replay

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/judge/age"
	"coup/internal/judge/failure"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A Recording is what a run's directory says about the run.
type Recording struct {
	Dir     string
	Info    rundir.Info
	Options runner.Options // with a Schedule that has all recorded faults at their recorded times
	Budget  time.Duration  // the time that the user allows for a replay; 0 for the default

	// The remaining fields are set by Focus.
	Failure  checker.Failure
	Faults   []nemesis.Planned // the faults that may have caused it, each with its State
	Suspects []int             // IDs, most likely first
	Age      age.Age           // of the cluster at the failure; zero unless the run is a window of a soak

	events    []nemesis.Event
	minimized []nemesis.Planned // what the run repeated, if it is the result of a minimization
}

// MinimizedName is the name of the runs of a minimization.
const MinimizedName = "bisect"

// Load reads the options and the faults of the run in dir.
func Load(dir string) (*Recording, error) {
	info, events, err := rundir.LoadFaults(dir)
	if err != nil {
		return nil, err
	}
	if _, err := readOrigin(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err // it says which program to test
	}
	r := &Recording{Dir: dir, Info: info, Options: runner.Defaults(), events: events}
	o := &r.Options
	options := json.NewDecoder(bytes.NewReader(info.Options))
	options.DisallowUnknownFields()
	if err := plaintext.RewordJSON(options.Decode(o)); err != nil {
		return nil, fmt.Errorf("its options come from another version of coup: %w", err)
	}
	if err := info.CanRepeat(o.Workload); err != nil {
		return nil, err
	}
	if o.Name == MinimizedName {
		r.minimized = o.Repeated
	}
	o.Reproduce, o.Repeated = false, nil
	o.Regression = nil // a replay looks for the failure of this run
	if o.Schedule, err = nemesis.Schedule(events, info.Timeline.Load, o.Duration); err != nil {
		return nil, err
	}
	if o.Schedule == nil {
		o.Schedule = []nemesis.Planned{} // nil would let the seed choose
	}
	for _, p := range o.Schedule {
		o.Duration = max(o.Duration, p.HealAt) // the run may have gone into overtime
		if _, known := catalogue.Find(p.Fault); o.Recipe != "" && !known {
			return nil, fmt.Errorf("it followed a recipe whose steps are not faults: use coup run --recipe %s", o.Recipe)
		}
	}
	o.Recipe = "" // the schedule already holds its steps
	return r, nil
}

// Failures returns the distinct failures of the run in dir. It checks the run again if it was killed, or if its verdict
// lacks them.
func Failures(ctx context.Context, dir string) ([]checker.Failure, error) {
	verdict, err := rundir.LoadVerdict(dir)
	lacking := migrate.LacksFailures(verdict)
	if err == nil && !lacking {
		updateSignatures(dir, verdict)
		return verdict.DistinctFailures, nil
	}
	again, err := judge.Diagnose(ctx, dir)
	if lacking && len(again.DistinctFailures) == 0 { // the history is gone, or only a Go test has the model for it
		return judge.RecordedFailures(dir, verdict.Reasons), nil
	}
	return again.DistinctFailures, err
}

// updateSignatures gives the crashes of a verdict the signatures that this release would give them. Another release may
// have chosen a different part of the log, and a replay would then not recognize the crash.
func updateSignatures(dir string, verdict checker.Report) {
	for i, f := range verdict.DistinctFailures {
		if !failure.IsCrash(f) || len(f.Reasons) == 0 {
			continue
		}
		if proof := f.Reasons[0]; proof >= 0 && proof < len(verdict.Reasons) {
			for _, now := range judge.RecordedFailures(dir, verdict.Reasons[proof:proof+1]) {
				verdict.DistinctFailures[i].Signature = now.Signature
			}
		}
	}
}

// A Choice selects one of the failures of a run.
type Choice struct {
	Number int // counting from 1, as the verdict does
	// Signature, if a failure has it, takes precedence. Known tells apart a known and a new failure that share it.
	Signature, Known string
}

// Pick returns the chosen failure.
func (c Choice) Pick(failures []checker.Failure) (checker.Failure, error) {
	for _, anyLabel := range []bool{false, true} {
		if i := slices.IndexFunc(failures, func(f checker.Failure) bool {
			return f.Signature == c.Signature && (anyLabel || f.Known == c.Known)
		}); i >= 0 {
			return failures[i], nil
		}
	}
	if c.Number < 1 || c.Number > len(failures) {
		return checker.Failure{}, fmt.Errorf("--failure %d: the run has %s", c.Number, format.Of(len(failures), "failure"))
	}
	return failures[c.Number-1], nil
}

// Focus prepares to reproduce one of the run's failures. It reads the history. If that fails, the faults lack their
// State.
func (r *Recording) Focus(f checker.Failure) error {
	r.Failure, r.Suspects = f, SuspectIDs(f)
	if image, ok := r.Info.ImageFailureOf(f); ok {
		if err := r.addSimulatedCrash(image.Events); err != nil {
			return err
		}
	}
	faults := slices.Clone(r.Options.Schedule)
	_, evidence, err := judge.Load(r.Dir)
	if err == nil {
		addStates(faults, r.events, evidence.Ops, r.Info.Timeline.Load, r.Options.WarmUp)
	}
	r.setAge(evidence)
	r.Faults = r.possibleCauses(faults)
	r.addPatience()
	return err
}

// SuspectIDs returns the IDs of a failure's suspects.
func SuspectIDs(f checker.Failure) []int {
	ids := []int{}
	for _, s := range f.Suspects {
		ids = append(ids, s.ID)
	}
	return ids
}

// beforeWorkload reports whether the failure is a cluster that did not form after a crash in its first start.
func (r *Recording) beforeWorkload() bool {
	f, load := r.Failure, r.Info.Timeline.Load
	return len(f.Suspects) > 0 && f.Suspects[0].FirstStart &&
		(f.Checker == checker.NameCrashPoints || load == 0 || f.At > 0 && f.At < load)
}

// AfterWorkload reports whether only the final reads showed the failure. Repeating a fault in one cluster may then not
// help, because the next round can repair the damage before anything reads it.
func (r *Recording) AfterWorkload() bool {
	final := r.Info.Timeline.Final
	return final > 0 && r.Failure.At >= final && r.Failure.Verdict == record.Violation
}

// possibleCauses drops the faults that came after the failure, and those that hit another cluster: each first start
// begins on empty disks.
func (r *Recording) possibleCauses(faults []nemesis.Planned) []nemesis.Planned {
	lastStart := 0
	for _, p := range faults {
		if AtFirstStart(p) {
			lastStart = p.ID
		}
	}
	return slices.DeleteFunc(faults, func(p nemesis.Planned) bool {
		switch {
		case r.beforeWorkload():
			return p.ID != r.Suspects[0]
		case AtFirstStart(p):
			return p.ID != lastStart
		}
		return r.Failure.At > 0 && r.Info.Timeline.Load+p.At > r.Failure.At
	})
}

// Spell returns a fault as the run specified it, including its value.
func (r *Recording) Spell(name string) string {
	for _, spelled := range r.Options.Faults {
		if rest, ok := strings.CutPrefix(spelled, name); ok && (rest == "" || rest[0] == '=' || rest[0] == ':') {
			return spelled
		}
	}
	return name
}
