// Package couptest tests a replicated system from "go test". It starts a cluster, runs a workload while it injects
// faults, checks the recorded history, and fails the test unless the verdict is a pass.
//
// [Test] runs each node as a process in its own network namespace, which needs Linux but not root. [Simulate] runs
// each node as goroutines with virtual time, on any platform. Both take a [Plan]:
//
//	func TestCluster(t *testing.T) { couptest.Test(t, couptest.Plan{System: server}) }
package couptest

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/cluster/netns"
	"coup/internal/exact"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/version"
	"coup/nemesis"
	"coup/systems"
)

// Plan says what is tested, and how. Zero values stand for the defaults.
type Plan struct {
	System   systems.System // required; a *Server, or any other
	Workload string         // registers, set, log, lock or watch; default registers
	Mix      string         // full or basic, as for the flag --mix; default full
	Faults   string         // as --faults of `coup run` has them, or "none"; default "default", the adaptive schedule
	Nodes    int            // default 3
	// Containers, by name or id, run already, and are the nodes. A test may have started them with dockertest. They are
	// left as they were. Of fewer than three, name Faults that need no majority, such as kill-all.
	Containers []string
	// DiskHelper has them lose what they did not sync when they are killed, and their disks fail. For that each is
	// restarted before and after the run, and a helper has nearly all rights of root on the engine's machine.
	DiskHelper bool
	Duration   time.Duration // of the workload; default 30 s, or longer where the faults need it
	Rate       float64       // operations a second; default 200, and 50 in Simulate
	Clients    int           // default 10
	Seed       uint64        // that every choice comes from; drawn when 0, and told
	// Unsynced is what becomes of data that a node has written and not synced when it is killed: "lost", which is the
	// default, "kept", or "posix": lost, and with it new files whose folder was not synced.
	Unsynced string
	Results  string        // folder that keeps the run; default coup-results in the folder for temporary files
	Budget   time.Duration // for which Simulate begins further runs; default 10 s
}

func init() { netns.Init() } // before any test begins: this program may have been started again to be inside

// Possible returns why no cluster can be started on this machine; nil if one can. A test that may be left out there
// skips itself.
func Possible(ctx context.Context) error {
	if netns.Inside() {
		return nil
	}
	return cluster.Lacking(netns.Capabilities(ctx))
}

// Test does a run and fails the test unless its verdict is pass. For that each call starts the test's program again,
// in new namespaces and for this call alone, with the same flags. Tests may be parallel, and have several calls. What
// follows a call runs outside only.
func Test(t *testing.T, p Plan) {
	t.Helper()
	switch {
	case len(p.Containers) > 0:
		p.run(t.Context()).judge(t)
	case !netns.Inside():
		enter(t).judge(t)
	case wanted == nil:
		p.run(t.Context()).judge(t)
	case wanted.Test == t.Name() && wanted.Number == number(t):
		p.run(t.Context()).tell(t)
	}
}

// judge fails the test unless the verdict is pass.
func (o outcome) judge(t *testing.T) {
	t.Helper()
	if o.Error != "" {
		t.Fatalf("%s (seed %d)", o.Error, o.Seed)
	}
	if o.Verdict == checker.Pass {
		t.Logf("pass after %d operations; its report: %s", o.Operations, o.Report)
		return
	}
	text := fmt.Sprintf("%s after %d operations\n", o.Verdict, o.Operations)
	for _, reason := range o.Reasons {
		text += fmt.Sprintf("  %s: %s: %s\n", reason.Verdict, reason.Checker, reason.Text)
	}
	t.Errorf("%s  report: %s\n  to repeat it: Seed: %d in the plan", text, o.Report, o.Seed)
}

// run does the run.
func (p Plan) run(ctx context.Context) outcome {
	p.Seed = cmp.Or(p.Seed, rand.Uint64N(1e9)+1)
	at, err := p.place(ctx)
	if err != nil {
		return outcome{Outcome: exact.Outcome{Seed: p.Seed, Error: err.Error()}}
	}
	defer at.leave()
	return p.runAt(ctx, at)
}

func defaultResults() string { return filepath.Join(os.TempDir(), "coup-results") }

// runAt does the run in a place.
func (p Plan) runAt(ctx context.Context, at place) outcome {
	c, err := p.play(ctx, at)
	done := outcome{Outcome: exact.Outcome{
		Seed: p.Seed, Verdict: c.Report.Verdict, Operations: c.Report.Stats.Invoked, Reasons: c.Report.Reasons,
	}}
	if err != nil {
		done.Error = err.Error()
	}
	if c.Dir == "" { // the run did not begin
		return done
	}
	if dir, err := filepath.Abs(c.Dir); err == nil {
		done.Report = filepath.Join(dir, "report.html")
	}
	if c.Unwritten != nil {
		done.Report += " is not complete: " + c.Unwritten.Error()
	}
	return done
}

func (p Plan) play(ctx context.Context, at place) (none runner.Conclusion, err error) {
	o := runner.Defaults()
	o.Environment, o.System, o.Workload = at.name, p.System.Name(), systems.WorkloadOf(p.System, p.Workload)
	o.Containers, o.Nodes = p.Containers, cmp.Or(at.nodes, p.Nodes, p.System.Traits().Nodes, 3)
	o.Duration = cmp.Or(p.Duration, 30*time.Second)
	o.Rate, o.Concurrency = cmp.Or(p.Rate, o.Rate), cmp.Or(p.Clients, o.Concurrency)
	o.Seed, o.Mix = p.Seed, cmp.Or(p.Mix, runner.FullMix)
	o.Results = cmp.Or(p.Results, defaultResults())
	o.Repeat = fmt.Sprintf("go test, with Seed: %d in the plan", o.Seed)
	if o.Binary, err = at.program(ctx, ""); err != nil {
		return none, err
	}
	if err := p.System.Check(o.Settings()); err != nil {
		return none, err
	}
	chosen, err := nemesis.Choose(cmp.Or(p.Faults, nemesis.Default), systems.Faults(p.System)...)
	if err != nil {
		return none, err
	}
	idle := at.dryRun(ctx, o.Nodes, p.System)
	keeps := cluster.KeepsUnsynced(idle)
	if p.DiskHelper && keeps != nil {
		return none, fmt.Errorf("plan: DiskHelper: %w", keeps)
	}
	switch p.Unsynced {
	case "", "kept":
	case "lost", "posix":
		if keeps != nil {
			return none, fmt.Errorf("plan: Unsynced %q: a killed node keeps all that it wrote: %w", p.Unsynced, keeps)
		}
	default:
		return none, fmt.Errorf("plan: Unsynced %q: use lost, kept or posix", p.Unsynced)
	}
	o.LoseUnsynced, o.PosixNames = p.Unsynced != "kept" && keeps == nil, p.Unsynced == "posix"
	faults, impossible, err := chosen.On(idle)
	if err != nil {
		return none, err
	}
	var late []nemesis.LeftOut
	if failover := p.System.Traits().Failover; chosen.Adaptive() {
		faults, late = o.Adapt(faults, chosen.Named, failover, p.Duration > 0)
	} else {
		faults, late = o.Stretch(faults, chosen.Named, p.Duration > 0, o.SlowDown(failover))
	}
	for _, l := range late {
		observer{}.Note(0, fmt.Sprintf("%s is left out %v", l.Fault.Name, l.Reason))
	}
	if at.order != nil && ordered != nil {
		o.Repeat = fmt.Sprintf("coup sweep %s --run %s --first %d --seeds 1", tested(),
			report.Quote(at.order.Test.Run), o.Seed)
		if o.Schedule = at.order.Schedule; o.Schedule == nil {
			o.Schedule = runner.PlanFaults(o, faults) // which is recorded so
		} else {
			faults = slices.DeleteFunc(faults, func(f nemesis.Fault) bool {
				return !slices.ContainsFunc(o.Schedule, func(p nemesis.Planned) bool { return p.Fault == f.Name })
			})
		}
	}
	o.Faults = []string{}
	for _, f := range faults {
		o.Faults = append(o.Faults, nemesis.Spell(f))
	}
	if err := o.Validate(faults); err != nil {
		return none, err
	}
	killCtx := ctx
	if !at.abortable {
		killCtx = context.WithoutCancel(ctx)
	}
	return runner.Run(ctx, killCtx, runner.Setup{
		Options: o, Faults: faults, System: p.System, Start: at.start, Observer: at.observer,
		Command: os.Args, Version: version.Self(), Skipped: append(impossible, late...),
	})
}

// observer prints what happens to the cluster, for those who ask for it by -v. What is printed in namespaces is kept
// for the case that the test hangs.
type observer struct{}

func (observer) Step(runner.Step) {}
func (o observer) Fault(e nemesis.Event) {
	o.Note(e.End, fmt.Sprintf("%s %s %s", e.Phase, e.Fault, strings.Join(e.Targets, " ")))
}
func (observer) Leader(runner.Leadership) {}
func (observer) Progress(runner.Progress) {}
func (observer) Note(at time.Duration, text string) {
	if wanted != nil || testing.Verbose() {
		fmt.Printf("%6.1f s  %s\n", at.Seconds(), text)
	}
}
