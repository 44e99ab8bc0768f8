package sweep

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/run/runner"
	"coup/internal/version"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
)

func everything(first uint64, seeds int) Options {
	return Options{First: first, Seeds: seeds, MinNodes: 3, MaxNodes: 7, Faults: catalogue.All(), Troubles: sim.Troubles(),
		Ops: 300}
}

// Catches a result that depends on how the workers were scheduled.
func TestWorkersDoNotMatter(t *testing.T) {
	var results []Result
	for _, workers := range []int{1, 2, 5} {
		o := everything(1, 12)
		o.Workers = workers
		r := Sweep(t.Context(), o, nil)
		require.Empty(t, r.Failures)
		require.Equal(t, 12, r.Runs)
		r.Took, r.Playing, r.Judging = 0, 0, 0
		results = append(results, r)
	}
	require.Equal(t, results[0], results[1])
	require.Equal(t, results[0], results[2])
	other := Sweep(t.Context(), everything(2, 12), nil)
	require.NotEqual(t, results[0].Hash, other.Hash)
}

// ruined makes the runs fail for the seeds that bad selects.
func ruined(o Options, bad func(seed uint64) bool) Options {
	o.Shape = func(seed uint64) Run {
		run := o.Draw(seed)
		if bad(seed) {
			run.Options.Trouble = []string{"locusts"}
		}
		return run
	}
	return o
}

// Catches a sweep that reports a higher seed's failure because it was found first, and one that counts the runs after
// the failing seed.
func TestTheFirstFailureIsThatOfTheLowestSeed(t *testing.T) {
	var results []Result
	for _, workers := range []int{1, 4} {
		o := ruined(everything(10, 40), func(seed uint64) bool { return seed >= 15 })
		o.Workers = workers
		r := Sweep(t.Context(), o, nil)
		require.Len(t, r.Failures, 1)
		require.EqualValues(t, 15, r.Failures[0].Seed)
		require.Equal(t, record.Harness, r.Failures[0].Verdict)
		require.Contains(t, r.Failures[0].Text, "locusts")
		require.Equal(t, 6, r.Runs)
		r.Took, r.Playing, r.Judging = 0, 0, 0
		results = append(results, r)
	}
	require.Equal(t, results[0], results[1])
}

func TestKeepGoingCounts(t *testing.T) {
	o := ruined(everything(0, 60), func(seed uint64) bool { return seed%2 == 0 })
	o.KeepGoing, o.Ops = true, 100
	last := 0
	r := Sweep(t.Context(), o, func(r Result) {
		require.Equal(t, last+1, r.Runs, "told after each run")
		last = r.Runs
	})
	require.Equal(t, 60, r.Runs)
	require.Equal(t, 30, r.Failed)
	require.Equal(t, map[string]int{checker.NameHarness: 30}, r.Checks)
	require.Len(t, r.Failures, keptFailures, "however many there are")
	require.EqualValues(t, 2, r.Failures[1].Seed)
}

// Catches a violation that goes unreported because many less severe failures preceded it. The verdict is derived from
// the reported failures.
func TestTheStrongestFailureIsTold(t *testing.T) {
	r := Result{Checks: map[string]int{}}
	for seed := range uint64(3 * keptFailures) {
		f := Failure{Seed: seed, Verdict: record.Unavailable, Check: "L1"}
		if seed == 2*keptFailures {
			f.Verdict, f.Check = record.Violation, "I4"
		}
		r.add(Result{Failures: []Failure{f}})
	}
	require.Len(t, r.Failures, keptFailures)
	require.Equal(t, Failure{Seed: 2 * keptFailures, Verdict: record.Violation, Check: "I4"}, r.Failures[keptFailures-1])
}

// Catches a sweep that passes although the check of its registers or other objects was inconclusive.
func TestWhatWasNotJudgedIsCounted(t *testing.T) {
	for name, want := range map[string]bool{checker.NameLinearizability: true, checker.NameObjects: true,
		checker.NameCoverage: false} {
		require.Equal(t, want, unjudged(record.Reason{Verdict: record.Inconclusive, Checker: name}), name)
	}
}

// Catches an interrupt that discards the results so far, or that counts an unfinished run.
func TestInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r := Sweep(ctx, everything(1, 1000), func(r Result) {
		if r.Runs == 5 {
			cancel()
		}
	})
	require.GreaterOrEqual(t, r.Runs, 5)
	require.Less(t, r.Runs, 20)
	whole := Sweep(t.Context(), everything(1, r.Runs), nil)
	require.Equal(t, whole.Hash, r.Hash)
}

func TestBudget(t *testing.T) {
	o := everything(1, 0)
	o.Budget = 200 * time.Millisecond
	r := Sweep(t.Context(), o, nil)
	require.Positive(t, r.Runs)
	require.Less(t, r.Took, 10*time.Second)
}

// Catches a generated run that the command line would reject, one that depends on more than its seed, and a sweep whose
// runs are all alike.
func TestDraw(t *testing.T) {
	o := everything(0, 0)
	o.Ops = 2000
	faults, troubles, sizes, without := map[string]bool{}, map[string]bool{}, map[int]bool{}, 0
	for seed := range uint64(500) {
		run := o.Draw(seed)
		require.NoError(t, run.Options.Validate(run.Faults), "seed %d", seed)
		again := o.Draw(seed)
		again.Faults = run.Faults // functions cannot be compared; the options name them
		require.Equal(t, run, again)
		sizes[run.Options.Nodes] = true
		for _, f := range run.Options.Faults {
			faults[f] = true
		}
		for _, name := range run.Options.Trouble {
			troubles[name] = true
		}
		if len(run.Options.Trouble) < len(sim.Troubles()) {
			without++
		}
	}
	for _, f := range catalogue.All() {
		require.Equal(t, f.Check(sim.DryRun(7)) == nil, faults[f.Name], f.Name)
	}
	for _, name := range []string{"joint-reconfig", "kill-leader@fsync"} {
		held, err := catalogue.Parse(name)
		require.NoError(t, err)
		require.ErrorContains(t, held[0].Check(sim.DryRun(7)), "needs nodes with failpoints")
	}
	require.Len(t, troubles, len(sim.Troubles()))
	require.Len(t, sizes, 5)
	require.Greater(t, without, 100, "what is always there hides what happens without it")
}

// Catches a replay that differs from the original: a run must behave the same when it is observed and its results are
// saved to a directory.
func TestARunInAFolderIsTheSameRun(t *testing.T) {
	o := everything(0, 0)
	for seed := range uint64(5) {
		run := o.Draw(seed)
		alone, err := newSimulatedWorld(run.Options, false, nil)
		require.NoError(t, err)
		evidence := runner.Trial{Options: run.Options, Faults: run.Faults, World: alone}.Play(t.Context())

		var kept World
		run.Options.Results = t.TempDir()
		conclusion, err := runner.Run(t.Context(), t.Context(), runner.Setup{
			Options: run.Options, Faults: run.Faults, Observer: watcher{},
			Simulate: func(string) (runner.Simulation, error) {
				kept, err = newSimulatedWorld(run.Options, false, nil)
				return kept, err
			},
		}, nil)
		require.NoError(t, err)
		require.Equal(t, alone.TraceHash(), kept.TraceHash())
		report := runner.Trial{Options: run.Options, Faults: run.Faults}.Judge(t.Context(), evidence)
		require.Equal(t, report.Verdict, conclusion.Report.Verdict)
		require.Equal(t, report.Stats, conclusion.Report.Stats)
		require.Equal(t, report.Coverage, conclusion.Report.Coverage)
	}
}

// watcher is an observer that ignores every event.
type watcher struct{}

func (watcher) Step(runner.Step)           {}
func (watcher) Fault(nemesis.Event)        {}
func (watcher) Leader(runner.Leadership)   {}
func (watcher) Progress(runner.Progress)   {}
func (watcher) Note(time.Duration, string) {}

// Catches a node's panic that is attributed to the harness, and vice versa.
func TestBlame(t *testing.T) {
	for _, c := range []struct {
		through string
		want    record.Verdict
	}{
		{"coup/raftnode/raft.(*Raft).Step(0x1)", record.Violation},
		{"coup/raftlab/sim.(*World).step(0x1)", record.Harness},
		{"coup/nemesis.split(0x1)", record.Harness},
	} {
		stack := fmt.Sprintf(
			"goroutine 7 [running]:\nruntime/debug.Stack()\ncoup/raftlab/sweep.Options.run.func2()\n\t/x.go:1\npanic({0x1, 0x2})\n\t/panic.go:1\n%s\n\t/y.go:2\ncoup/raftlab/sim.(*World).Wait(0x1)\n\t/z.go:3\n",
			c.through)
		verdict, _ := blame([]byte(strings.ReplaceAll(stack, "coup/", version.Module+"/")))
		require.Equal(t, c.want, verdict, c.through)
	}
}

// Catches a weaker reason that hides a stronger one, and a consequence of a violated invariant that hides the
// violation.
func TestForemost(t *testing.T) {
	read := record.Reason{Verdict: record.Violation, Checker: checker.NameLinearizability}
	inner := record.Reason{Verdict: record.Violation, Checker: judge.NameInvariants}
	stuck := record.Reason{Verdict: record.Unavailable, Checker: judge.NameLiveness}
	hole := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage}
	for _, c := range []struct {
		only    Check
		reasons []record.Reason
		want    string
	}{
		{"", []record.Reason{read, inner, stuck, hole}, judge.NameInvariants},
		{"", []record.Reason{hole}, ""},
		{"", []record.Reason{stuck, hole}, judge.NameLiveness},
		{Linearizability, []record.Reason{read, inner, stuck}, checker.NameLinearizability},
		{Linearizability, []record.Reason{inner, stuck}, ""},
		{Liveness, []record.Reason{read, stuck}, judge.NameLiveness},
		{Invariants, []record.Reason{read, stuck}, ""},
	} {
		best, failed := Options{Only: c.only}.foremost(c.reasons)
		require.Equal(t, c.want != "", failed)
		require.Equal(t, c.want, best.Checker)
	}
}

// Catches a sweep that hangs when a node loops forever, and one that keeps running other seeds indefinitely.
func TestARunThatDoesNotEndEndsTheSweep(t *testing.T) {
	release := make(chan struct{})
	o := everything(1, 0)
	o.Workers, o.KeepGoing, o.Patience = 2, true, 2*time.Second
	o.Shape = func(seed uint64) Run {
		run := o.Draw(seed)
		if seed == 3 {
			run.Faults = run.Faults[:1]
			// This fault blocks until it is released.
			run.Faults[0].Do = func(context.Context, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
				<-release
				return nil, nemesis.Outcome{Result: nemesis.ResultSkipped}
			}
			run.Options.Faults = []string{run.Faults[0].Name}
		}
		return run
	}
	r := Sweep(t.Context(), o, nil)
	close(release)
	require.Len(t, r.Failures, 1)
	require.Equal(t, uint64(3), r.Failures[0].Seed)
	require.Equal(t, record.Violation, r.Failures[0].Verdict)
	require.Equal(t, runner.NameProcesses, r.Failures[0].Check)
	require.Contains(t, r.Failures[0].Run, "--seed 3 ")
}

// Catches merged shards that differ from a single sweep in their failures, trace or counts.
func TestMergedShardsAreOneSweep(t *testing.T) {
	o := ruined(everything(1, 30), func(seed uint64) bool { return seed%11 == 5 })
	o.KeepGoing, o.Traces = true, true
	alone := Sweep(t.Context(), o, nil)
	var parts []Result
	for _, seeds := range [][2]int{{1, 4}, {5, 13}, {18, 13}} {
		o.First, o.Seeds = uint64(seeds[0]), seeds[1]
		parts = append(parts, Sweep(t.Context(), o, nil))
	}
	merged := Merge(parts)
	for _, r := range []*Result{&alone, &merged} {
		r.Took, r.Playing, r.Judging, r.Traces, r.Which = 0, 0, 0, nil, nil
	}
	require.Len(t, merged.Failures, 3)
	require.Equal(t, alone, merged)
	parts[1], parts[2] = parts[2], parts[1]
	require.NotEqual(t, alone.Hash, Merge(parts).Hash)
}
