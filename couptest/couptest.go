// Package couptest tests a replicated system from "go test". It starts a cluster, runs a workload while it injects
// faults, checks the recorded history, and fails the test unless the verdict is a pass.
//
// Describe your system with a [Server]: how to start a node, and a function that performs one client operation. Then
// pass it in a [Plan] to one of two functions:
//
//	func TestCluster(t *testing.T) { couptest.Test(t, couptest.Plan{System: server}) }
//
//	func TestSimulated(t *testing.T) { couptest.Simulate(t, couptest.Plan{System: server}, start) }
//
// [Test] runs each node as a process in its own network namespace, which needs Linux but not root, or it uses
// containers that the test has started. The server can be written in any language. One run takes about as long as the
// plan's Duration.
//
// [Simulate] runs each node as goroutines with virtual time, on any platform, and does many runs in a few seconds. The
// node must be written in Go, and must take its network and disk from a [coup/host.Host].
//
// A failed test prints the path of an HTML report. The rest of that directory holds the history, the faults and the
// nodes' logs.
package couptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/netns"
	"coup/internal/campaign/exactreplay"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/results/report"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/internal/secret"
	"coup/internal/seeds"
	"coup/internal/spec"
	"coup/internal/version"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// A Plan describes what to test and how. Every field other than System has a default.
type Plan struct {
	// System is the system under test, usually a [*Server].
	System systems.System
	// Workload names what the clients do. It takes the values of --workload, which "coup help run" explains. The
	// default is "registers". The system must support the workload; see the field Workloads of [Server].
	Workload string
	// Mix is "full" (the default) or "basic", as for the flag --mix.
	Mix string
	// Faults lists the faults to inject, as for the flag --faults, or is "none". By default an adaptive schedule chooses
	// among all faults that the environment supports. A script's file may have further settings; see [Regressions].
	Faults string
	// Nodes is the size of the cluster. The default is 3.
	Nodes int
	// Containers are the names or IDs of running containers to use as the nodes, for example from dockertest. [Test]
	// leaves them as it found them. With fewer than three, choose Faults that need no majority, such as kill-all.
	Containers []string
	// DiskHelper makes the Containers lose unsynced data when they are killed, and enables disk faults. Each container is
	// restarted before and after the run, and a helper container runs with nearly all privileges of root on the Docker
	// host.
	DiskHelper bool
	// Duration is how long the workload runs. The default is 30 s, or longer if the faults need it.
	Duration time.Duration
	// Rate is the number of operations per second. The default is 200 for [Test] and 50 for [Simulate].
	// With the default rate and the default faults, clients also write in bursts to make nodes compact their logs,
	// and slow down after a disk fault so that a snapshot does not hide the damage.
	Rate float64
	// Clients is the number of concurrent clients. The default is 10.
	Clients int
	// Seed determines every random choice of coup. For [Simulate] it is the first seed. If it is 0, the seed is
	// $COUP_SEED or else random, and is printed if the test fails.
	Seed uint64
	// Unsynced says what happens to unsynced data when a node is killed: it is "lost" (the default) or "kept". It is
	// lost as on ext4, unless the system declares another file system. "ext4" and "xfs" name the file system, and under
	// the stricter "posix" rules a new file survives only if its directory was synced.
	// See [Test] for machines on which data cannot be lost.
	Unsynced string
	// Results is the directory that keeps run directories. The default is coup-results in [os.TempDir].
	Results string
	// Budget is the real time during which [Simulate] starts new runs. The default is 10 s. There is always at least one
	// run. A run that has taken 10 s and is slower than real time is interrupted once the budget is used up.
	Budget time.Duration
}

func init() { netns.Init() } // must precede the tests, in case this process was re-executed in namespaces

// Possible returns an error that explains why [Test] cannot start a cluster on this machine, or nil if it can. Use it
// to skip a test there.
func Possible(ctx context.Context) error {
	if netns.Inside() {
		return nil
	}
	return cluster.RequireCapabilities(netns.Capabilities(ctx))
}

// Test does one run against real processes or containers, and fails the test unless the verdict is a pass.
//
// A pass logs its scope: the faults that were injected, and what was not tested. If the plan kills nodes and this
// machine cannot make them lose unsynced data, the run takes place, but instead of passing, the test is marked as
// skipped when it ends. Set Unsynced to "kept" to accept such a run, or to "lost" to fail it.
//
// To run processes, Test executes the test function again in a child process in new namespaces, with the same flags.
// The code that precedes a call therefore runs twice, and the code that follows the last call runs once. The child's
// calls may come in another order, as in a loop over a map. The test fails if the child never builds the same plan. A
// test may be parallel, and may call Test several times.
func Test(t *testing.T, p Plan) {
	t.Helper()
	switch {
	case len(p.Containers) > 0 && assigned != nil: // the parent process runs it
	case len(p.Containers) > 0:
		p.run(t.Context()).assertPass(t)
	case !netns.Inside():
		runInChild(t, p).assertPass(t)
	case assigned == nil:
		p.run(t.Context()).assertPass(t)
	case assigned.Test == t.Name():
		assigned.serve(t, p)
	}
}

// An outcome is the result of a call of Test.
type outcome struct {
	exactreplay.Outcome
	Untested string // why a pass would claim more than the run has tested; empty if it would not
}

// assertPass fails the test unless the verdict is pass.
func (o outcome) assertPass(t *testing.T) {
	t.Helper()
	if o.Error != "" {
		t.Fatalf("%s (seed %d)", secret.Redact(o.Error), o.Seed)
	}
	if o.Verdict == record.Pass {
		t.Logf("pass after %d operations; report: %s%s", o.Operations, o.Report, describeScope(o.Scope))
		if o.Untested != "" {
			t.Cleanup(func() { // skipping now would omit the rest of the test
				t.Helper()
				t.Skip(o.Untested)
			})
		}
		return
	}
	text := fmt.Sprintf("%s after %d operations\n", o.Verdict, o.Operations) + describeFailures(o.Failures) +
		describeReasons(o.Reasons)
	t.Errorf("%s  report: %s\n  to repeat the run, set Seed: %d in the plan", secret.Redact(text), o.Report, o.Seed)
}

// describeReasons returns the reasons and their waivers, as complete lines.
func describeReasons(reasons []record.Reason) (text string) {
	for _, reason := range reasons {
		text += fmt.Sprintf("  %s: %s: %s\n", reason.Verdict, reason.Checker, reason.Text)
	}
	for _, waiver := range judge.Waivers(reasons) {
		text += "  To waive it, " + waiver + ".\n"
	}
	return text
}

// describeFailures returns the title and the suspects of each failure, as complete lines.
func describeFailures(failures []checker.Failure) (text string) {
	for _, f := range format.Texts(failures, format.Readable) {
		text += "  " + f.Title + "\n"
		for _, line := range report.FailureLines(f) {
			text += fmt.Sprintf("    %s: %s\n", line.Label, strings.Join(append([]string{line.Text}, line.Quotes...), "\n      "))
		}
	}
	return text
}

// describeScope returns the scope of a verdict as lines, each of which follows a line break.
func describeScope(s *record.Scope) (text string) {
	for _, line := range report.ScopeLines(s, true) {
		if line.Label == "injected" { // by name, because a test that passes may keep no report
			line = report.ScopeLines(s, false)[0]
		}
		text += fmt.Sprintf("\n  %s: %s", line.Label, line.Text)
	}
	return text
}

// run performs one run of the plan.
func (p Plan) run(ctx context.Context) outcome {
	seed, err := seeds.OrDefault(p.Seed)
	if err != nil {
		return outcome{Error: err.Error()}
	}
	p.Seed = seed
	at, err := p.place(ctx)
	if err != nil {
		return outcome{Seed: p.Seed, Error: err.Error()}
	}
	defer at.leave()
	done := p.runAt(ctx, at)
	// Without DiskHelper, a plan with containers does not ask for power loss.
	if p.Unsynced == "" && len(p.Containers) == 0 && done.Scope != nil && !p.regressionKeepsUnsynced() &&
		slices.Contains(done.Scope.Notes, runner.NoteUnsyncedKept) {
		done.Untested = fmt.Sprintf("power loss was not tested, because a killed node loses no data on this machine: %v. "+
			`To accept that, set Unsynced: "kept" in the plan`, cluster.PowerLossPossible(at.dryRun(ctx, 1, p.System)))
	}
	return done
}

func defaultResults() string { return filepath.Join(os.TempDir(), "coup-results") }

// runAt performs the run in the given environment.
func (p Plan) runAt(ctx context.Context, at place) outcome {
	c, err := p.play(ctx, at)
	done := outcome{
		Seed: p.Seed, Verdict: c.Report.Verdict, Operations: c.Report.Stats.Invoked, Reasons: c.Report.Reasons,
		Scope: c.Report.Scope, Failures: c.Report.DistinctFailures}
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

const defaultDuration = 30 * time.Second

func (p Plan) play(ctx context.Context, at place) (none runner.Conclusion, err error) {
	o := runner.Defaults()
	o.Environment, o.System, o.Workload = at.name, p.System.Name(), systems.WorkloadOf(p.System, p.Workload)
	o.Containers, o.Nodes = p.Containers, cmp.Or(at.nodes, p.Nodes, p.System.Traits().Nodes, 3)
	o.Duration = cmp.Or(p.Duration, defaultDuration)
	if at.order != nil {
		o.Rate = simulatedRate
	}
	o.Rate, o.Concurrency = cmp.Or(p.Rate, o.Rate), cmp.Or(p.Clients, o.Concurrency)
	o.Seed, o.Mix = p.Seed, cmp.Or(p.Mix, runner.FullMix)
	o.Results = cmp.Or(p.Results, defaultResults())
	o.Repeat = fmt.Sprintf("go test, with Seed: %d in the plan", o.Seed)
	if !slices.Contains([]string{"", "lost", "kept", cluster.Ext4, cluster.XFS, "posix"}, p.Unsynced) {
		return none, fmt.Errorf("plan: Unsynced %q: use lost, kept, ext4, xfs or posix", p.Unsynced)
	}
	o.LoseUnsynced, o.PosixNames = p.Unsynced != "kept", p.Unsynced == "posix"
	if p.Unsynced == cluster.Ext4 || p.Unsynced == cluster.XFS {
		o.FileSystem = p.Unsynced
	}
	given := plan.Chosen{Duration: p.Duration > 0, Rate: p.Rate > 0,
		PowerLoss: p.DiskHelper || p.Unsynced != "" && o.LoseUnsynced}
	if err := p.useRegression(&o, &given); err != nil {
		return none, err
	}
	if o.Binary, err = at.program(ctx, ""); err != nil {
		return none, err
	}
	if err := p.System.Check(o.Settings()); err != nil {
		return none, err
	}
	chosen, err := catalogue.Choose(cmp.Or(p.Faults, catalogue.Builtin(catalogue.Default, systems.Faults(p.System))),
		systems.Faults(p.System)...)
	if err != nil {
		return none, err
	}
	planned, err := plan.Make(plan.Request{
		Options: o, System: p.System, Cluster: at.dryRun(ctx, o.Nodes, p.System), Selection: chosen,
		DefaultDuration: defaultDuration, Chosen: given,
	})
	if power, is := errors.AsType[*plan.PowerLossError](err); is && p.DiskHelper {
		return none, fmt.Errorf("plan: DiskHelper: %w", power.Cause)
	} else if is && p.Unsynced == "" {
		return none, fmt.Errorf("%s needs a power loss, but a killed node loses no data here: %w", p.Faults, power.Cause)
	} else if is {
		return none, fmt.Errorf("plan: Unsynced %q is not possible here, because a killed node loses no data: %w",
			p.Unsynced, power.Cause)
	} else if err != nil {
		return none, err
	}
	o, faults := planned.Options, planned.Faults
	if at.order != nil && !given.Duration && o.Adaptive && slices.Contains(o.Faults, reconfig.ConcurrentReconfig) {
		o.Duration += defaultDuration // that required fault would leave no time for random scripts
	}
	o.SmallColdValues = at.order != nil && o.Adaptive && o.Seed%largeDataEvery != 1
	for _, l := range planned.Skipped {
		if errors.Is(l.Reason, plan.ErrNoTime) {
			observer{}.Note(0, fmt.Sprintf("skipped: %s (%v)", l.Fault.Name, l.Reason))
		}
	}
	if at.order != nil && ordered != nil {
		seed := spec.New().With("run", at.order.Test.Run).With("first", o.Seed).With("seeds", 1)
		o.Repeat = seed.Line("coup sweep " + tested())
	}
	if at.order != nil && at.order.Schedule != nil {
		o.Schedule = at.order.Schedule
		faults = slices.DeleteFunc(faults, func(f nemesis.Fault) bool {
			return !slices.ContainsFunc(o.Schedule, func(p nemesis.Planned) bool { return p.Fault == f.Name })
		})
		o.Faults = plan.Spell(faults)
	} else if at.order != nil && ordered != nil {
		o.Schedule = o.Spec(faults).Plan() // recorded in run.json, for coup bisect
	}
	killCtx := ctx
	if !at.abortable {
		killCtx = context.WithoutCancel(ctx)
	}
	return runner.Run(ctx, killCtx, runner.Setup{
		Options: o, Faults: faults, System: p.System, Start: at.start, Observer: at.observer,
		Command: os.Args, Version: version.Self(), Skipped: planned.Skipped,
		ReportOnlyFailures: at.order != nil,
	}, report.Render)
}

// observer prints faults and notes if the test runs with -v. Inside namespaces it always prints them, and the parent
// process keeps the output in case the test hangs.
type observer struct{}

func (observer) Step(runner.Step) {}
func (o observer) Fault(e nemesis.Event) {
	o.Note(e.End, fmt.Sprintf("%s %s %s", e.Phase, e.Fault, strings.Join(e.Targets, " ")))
}
func (observer) Leader(runner.Leadership) {}
func (observer) Progress(runner.Progress) {}
func (observer) Note(at time.Duration, text string) {
	if assigned != nil || testing.Verbose() {
		fmt.Printf("%6.1f s  %s\n", at.Seconds(), text)
	}
}
