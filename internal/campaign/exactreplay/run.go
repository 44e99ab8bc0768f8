package exactreplay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/outcome"
	"coup/internal/process"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/secret"
	"coup/nemesis"
)

// An Order describes one run. Stored test binaries read it too, so its JSON fields keep their names.
type Order struct {
	Test     Test
	Seed     uint64
	Schedule []nemesis.Planned // nil: the seed chooses it
	Conditions
	Results string // the directory that keeps the run if it fails
	Staging string // the directory in which the run is written meanwhile
	// OutcomeFile is the file that receives the Outcome.
	OutcomeFile string `json:"Tell"`
}

// Conditions are the inputs of a run other than its seed and its schedule.
type Conditions struct {
	Epoch        time.Time `json:"epoch,omitzero"`         // the virtual time at which the run starts; zero for now
	Call         int       `json:"call,omitempty"`         // how many calls of Simulate the test makes before this one
	Interleaving uint64    `json:"interleaving,omitempty"` // selects another order of goroutines for the same seed
	InstantSyncs bool      `json:"instant_syncs,omitempty"`
}

// An Outcome is the result of a run.
type Outcome struct {
	Seed       uint64
	Report     string // the path of report.html; empty if the run was not kept
	Error      string // why there is no verdict
	Verdict    record.Verdict
	Operations int
	Trace      uint64 // a checksum of the history, including all times
	Reasons    []record.Reason
	Failures   []checker.Failure `json:",omitempty"`
	Scope      *record.Scope     `json:",omitempty"`
	Hint       string            `json:",omitempty"` // a likely cause of the failure in the test itself
	OtherCalls int               `json:",omitempty"` // calls of Simulate that the test made besides the one that ran
	Used       time.Duration     `json:"-"`          // CPU time of the whole process
}

// Part returns the run as a part of its test.
func (o Outcome) Part() outcome.Outcome {
	return outcome.Outcome{Seed: o.Seed, Verdict: o.Verdict, Reasons: o.Reasons}
}

// Failed reports whether the run keeps its test from passing, whatever the other runs show.
func (o Outcome) Failed() bool {
	return o.Verdict != "" && o.Verdict != record.Pass && !o.Part().TestedTooLittle()
}

// Speed formats the rate of runs that have used the given CPU time.
func Speed(runs int, used time.Duration) string {
	if used <= 0 {
		return "speed not measured"
	}
	return fmt.Sprintf("%.0f runs per CPU minute", float64(runs)/used.Minutes())
}

// orderVariable passes the Order to the child.
const orderVariable = "COUP_SIMULATE"

// Ordered returns the run for which this process was started, or nil if it is an ordinary test process.
func Ordered() *Order {
	text, ordered := os.LookupEnv(orderVariable)
	if !ordered {
		return nil
	}
	o := new(Order)
	if err := json.Unmarshal([]byte(text), o); err != nil {
		panic(fmt.Sprintf("coup: %s: %v", orderVariable, err))
	}
	return o
}

// runTimeout bounds a run in real time, like the default timeout of "go test".
var runTimeout = 10 * time.Minute

// Do runs an order in a new process. A run that fails is kept in o.Results with everything that [Load] needs.
func (t Test) Do(ctx context.Context, o Order) (done Outcome, err error) {
	if o.Staging, err = Stage(o.Results); err != nil {
		return done, err
	}
	defer os.RemoveAll(o.Staging)
	if o.Epoch.IsZero() {
		o.Epoch = NewEpoch()
	}
	o.Test, o.OutcomeFile = t, filepath.Join(o.Staging, "outcome.json")
	text, err := json.Marshal(o)
	if err != nil {
		return done, err
	}
	tail := &process.Tail{Size: process.MaxOutput}
	child := process.Child{Program: t.Program, Arguments: []string{"-test.run=" + t.Run, "-test.count=1"}, Dir: t.Dir,
		Environment: []string{orderVariable + "=" + string(text)}, Stdout: tail, Stderr: tail,
		Limit: runTimeout, Grace: 10 * time.Second, Signal: syscall.SIGQUIT} // Go then prints all stacks
	if t.Inexact == "" {
		child.Environment = append(child.Environment, runtimeEnvironment(o.Seed^o.Interleaving<<32)...)
	}
	ended, err := child.Run(ctx, context.WithoutCancel(ctx))
	if err != nil {
		return done, err
	}
	output := []byte(tail.String())
	switch text, err = os.ReadFile(o.OutcomeFile); {
	case err == nil:
		err = json.Unmarshal(text, &done)
	case !errors.Is(err, fs.ErrNotExist) || ctx.Err() != nil:
		return done, errors.Join(ctx.Err(), err)
	case ended.ExitCode == 0:
		return done, fmt.Errorf("no test that matches %s calls couptest.Simulate", t.Run)
	default:
		done, err = salvage(ctx, o, t.explain(string(output), ended.Status, ended.TimedOut), output)
	}
	done.Used = ended.CPUTime
	if err == nil && done.Error != "" {
		err = fmt.Errorf("seed %d: %s", o.Seed, done.Error)
	}
	if err == nil && done.Report != "" && done.Failed() {
		err = Save(filepath.Dir(done.Report), o)
	}
	return done, err
}

// explain returns the finding for a child that exited before its run was complete.
func (t Test) explain(output, exit string, timedOut bool) record.Reason {
	return judge.TestExit{Output: output, Status: exit, TimedOut: timedOut, Limit: runTimeout,
		Exact: t.Inexact == ""}.Reason()
}

// outputFile holds the output of a child that crashed.
const outputFile = "output.txt"

// salvage completes and keeps the run directory of a child that crashed.
func salvage(ctx context.Context, o Order, why record.Reason, output []byte) (Outcome, error) {
	found, _ := fs.Glob(os.DirFS(o.Staging), "runs/*/*/run.json")
	if len(found) == 0 {
		return Outcome{}, fmt.Errorf("seed %d: the test ended before its run began:\n%s", o.Seed,
			strings.Join(why.Details, "\n"))
	}
	path := filepath.Join(o.Staging, found[0])
	if err := rundir.AddFinding(filepath.Dir(path), why); err != nil {
		return Outcome{}, fmt.Errorf("seed %d: %s Its run directory is unreadable: %w", o.Seed, why.Text, err)
	}
	dir, err := Keep(filepath.Dir(path), o.Results)
	if err != nil {
		return Outcome{}, err
	}
	if err := os.WriteFile(filepath.Join(dir, outputFile), []byte(secret.Redact(string(output))), 0o644); err != nil {
		return Outcome{}, err
	}
	checked, err := report.Check(ctx, dir)
	if _, lacking := errors.AsType[*rundir.ProgramError](err); lacking { // only the child had the workload's model
		checked.Verdict, err = record.Inconclusive, nil
		why.Details = append(why.Details, "The history was not checked, and has no report: its model is part of the test.")
	}
	done := Outcome{Seed: o.Seed, Report: report.Page(dir), Verdict: record.Worst(checked.Verdict, why.Verdict),
		Operations: checked.Stats.Invoked, Trace: Trace(dir), Reasons: []record.Reason{why}}
	for _, r := range checked.Reasons {
		if r.Verdict == record.Violation && r.Text != why.Text {
			done.Reasons = append(done.Reasons, r)
		}
	}
	return done, err
}
