package exactreplay

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// interleavings is how many orders of goroutines Replay tries for a run that was not recorded exactly.
const interleavings = 20

// A Recording is a simulated run that can be replayed.
type Recording struct {
	Order  Order             // repeats the run; set its Results before use
	Faults []nemesis.Planned // the schedule that the run followed, for minimizing
	// Exact reports whether the run had the patched runtime, so that a replay must produce the same history.
	Exact bool

	trace     uint64
	verdict   checker.Report
	variables []string
}

// Load reads a run directory. It unpacks the run's test binary into scratch. A run of plain "go test" has none, so Load
// calls building and builds the package as it is now.
func Load(ctx context.Context, dir, scratch string, building func(Test)) (*Recording, error) {
	return load(ctx, dir, scratch, building, false)
}

// LoadCurrent is like Load, but always builds the package as it is now. Other code has another history, so the
// recording is not exact.
func LoadCurrent(ctx context.Context, dir, scratch string, building func(Test)) (*Recording, error) {
	return load(ctx, dir, scratch, building, true)
}

func load(ctx context.Context, dir, scratch string, building func(Test), current bool) (*Recording, error) {
	rec, err := readRecord(dir)
	if err != nil {
		return nil, err
	}
	info, events, err := rundir.LoadFaults(dir)
	if err != nil {
		return nil, err
	}
	var options struct {
		Schedule []nemesis.Planned `json:"schedule"`
		Duration time.Duration     `json:"duration_ns"`
	}
	if err := json.Unmarshal(info.Options, &options); err != nil {
		return nil, err
	}
	r := &Recording{Order: Order{Test: rec.Test, Seed: info.Seed, Schedule: rec.Schedule, Conditions: rec.Conditions},
		Faults: options.Schedule, Exact: rec.Inexact == "" && !current, trace: Trace(dir), variables: rec.Variables}
	if r.verdict, err = rundir.LoadVerdict(dir); err != nil {
		return nil, err
	}
	if r.Faults == nil {
		if r.Faults, err = nemesis.Schedule(events, info.Timeline.Load, options.Duration); err != nil {
			return nil, err
		}
	}
	if _, err := os.Stat(rec.Dir); err != nil {
		return nil, fmt.Errorf("its test must run in the directory of its package: %w", err)
	}
	program := &rundir.Program{Path: rec.Program, SHA256: rec.SHA256}
	if program.SHA256 == "" || current {
		building(rec.Test)
		r.Order.Test, err = Build(ctx, rec.Dir, ".", rec.Run, scratch)
	} else {
		r.Order.Test.Program, err = program.Again(dir, func() (string, error) { return scratch, nil })
	}
	return r, err
}

// Replay runs the recording again. difference is empty if it reproduced the run, and otherwise explains that it did
// not. An exact recording is reproduced by the same history and verdict. Any other recording is reproduced by a failure
// of the same checker, for which Replay tries several orders of goroutines.
func (r *Recording) Replay(ctx context.Context) (done Outcome, difference string, err error) {
	order := r.Order
	for {
		if done, err = order.Test.Do(ctx, order); err != nil {
			return done, "", err
		}
		switch {
		case r.sameFailure(done) && (!r.Exact || done.Trace == r.trace):
			return done, "", nil
		case r.Exact && done.Trace == r.trace:
			difference = "The history is the same, but the verdict is not."
		case r.Exact:
			difference = "The history differs from the recorded one, so the test depends on something other than its " +
				"seed, such as an environment variable or a file."
		case order.Interleaving+1 < r.Order.Interleaving+interleavings:
			if order.Interleaving++; done.Report != "" {
				_ = os.RemoveAll(filepath.Dir(done.Report)) // a failure that the user did not ask about
			}
			continue
		default:
			difference = fmt.Sprintf("The run was recorded without exact replay, and none of %d orders of goroutines "+
				"failed in the same way. Search more seeds with coup sweep.", interleavings)
		}
		return done, fmt.Sprintf("The recorded verdict is %s. %s%s", r.verdict.Verdict, difference, r.missing()), nil
	}
}

func (r *Recording) sameFailure(done Outcome) bool {
	return done.Verdict == r.verdict.Verdict && slices.ContainsFunc(r.verdict.Reasons, func(old record.Reason) bool {
		return old.Verdict == done.Verdict && slices.ContainsFunc(done.Reasons, func(now record.Reason) bool {
			return now.Verdict == old.Verdict && now.Checker == old.Checker
		})
	})
}

// missing returns a sentence about the environment variables that are no longer set, if there are any.
func (r *Recording) missing() string {
	now := variables()
	gone := slices.DeleteFunc(slices.Clone(r.variables), func(name string) bool { return slices.Contains(now, name) })
	if len(gone) == 0 {
		return ""
	}
	return " These environment variables were set then and are not set now: " + strings.Join(gone, ", ") + "."
}
