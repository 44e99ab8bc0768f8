package runner

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/reconfig"
	"coup/nemesis/strategy"
)

// adaptiveTest is a fake cluster that stops serving for a while at each fault.
type adaptiveTest struct {
	world    *fakeSimulation
	options  Options
	faults   []nemesis.Fault
	failover time.Duration // how long it does not serve after a fault begins
	catchUp  time.Duration // how long a node lags after a fault is healed
	outcome  func(fault string, attempt int) nemesis.Result
	attempts map[string]int
	// failedSteps is the number of injections, from the first on, in which a later step fails.
	failedSteps int
}

func newAdaptiveTest(names ...string) *adaptiveTest {
	a := &adaptiveTest{world: &fakeSimulation{fakeWorld: newFakeWorld()}, options: testOptions(),
		failover: 500 * time.Millisecond, attempts: map[string]int{}}
	a.options.Duration, a.options.Rate = 40*time.Second, 50
	for _, name := range names {
		f := stopsEverything(name, func(context.Context, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			return a.install(name)
		})
		f.KeepsQuorum = name != "kill-all"
		a.faults = append(a.faults, f)
	}
	a.options.Adaptive, a.options.Overtime = true, time.Minute
	a.options.Required = schedule.Required(a.faults, func(nemesis.Fault) bool { return false })
	return a
}

func (a *adaptiveTest) install(name string) (nemesis.Installed, nemesis.Outcome) {
	w, result := a.world, nemesis.ResultInstalled
	if a.attempts[name]++; a.outcome != nil {
		result = a.outcome(name, a.attempts[name])
	}
	if result == nemesis.ResultSkipped {
		return nil, nemesis.Skipped(nemesis.ErrNoLeader)
	}
	w.broken = true
	w.at(w.now+a.failover, func() { w.broken = false })
	return a, nemesis.Outcome{Result: result, Targets: []string{"n1"}}
}

func (a *adaptiveTest) Heal(context.Context) nemesis.Outcome {
	a.world.broken, a.world.behind = false, a.world.now+a.catchUp
	if a.failedSteps > 0 {
		a.failedSteps--
		return nemesis.Outcome{Result: nemesis.ResultHealed, FailedStep: new("timeout")}
	}
	return nemesis.Outcome{Result: nemesis.ResultHealed}
}

func (a *adaptiveTest) play(t *testing.T) (record.Evidence, checker.Report) {
	trial := Trial{Options: a.options, Faults: a.faults, World: a.world}
	evidence := trial.Play(t.Context())
	return evidence, trial.Judge(t.Context(), evidence)
}

func (a *adaptiveTest) events() (events []nemesis.Event, load time.Duration) {
	recorded := new(memoryRecorder)
	l := newLoop(a.world, a.options, subject{nodes: a.world.nodes}, a.faults, recorded, nil)
	l.run()
	return recorded.faults, l.timeline.Load
}

var usualFaults = []string{"kill-leader", "isolate-leader", "pause-leader", "kill-all", "split"}

// Catches a schedule that waits a fixed time, and one that starts an episode while a node still lags.
func TestAdaptiveWaitsForRecoveryAndNoLonger(t *testing.T) {
	for _, catchUp := range []time.Duration{0, 4 * time.Second} {
		a := newAdaptiveTest(usualFaults...)
		a.catchUp = catchUp
		events, _ := a.events()
		episodes, followUps, began := 0, 0, events[0].Start
		for i, e := range events[1:] {
			switch gap := e.Start - events[i].End; {
			case e.Phase != nemesis.Install:
			case e.Follows != 0:
				followUps++
				require.Equal(t, events[i].ID, e.Follows)
			default:
				episodes++
				require.GreaterOrEqual(t, gap, catchUp)
				// A node that no client happens to use is awaited for 2 s and one failover. Clients that have mostly
				// failed get at most as much extra time as the last episode took.
				require.Less(t, gap, max(catchUp+2*time.Second+a.failover, events[i].End-began)+2*pollInterval)
				began = e.Start
			}
		}
		require.Greater(t, episodes, int(10*time.Second/(time.Second+catchUp)))
		require.NotZero(t, followUps)
	}
}

// A burst has almost no reads, so it would keep a required fault from ever counting as tested.
func TestARequiredFaultIsHeldWithoutABurst(t *testing.T) {
	a := newAdaptiveTest(crashfault.SearchName)
	a.options.Bursts = true
	events, _ := a.events()
	require.Less(t, events[1].Start-events[0].End, 3*time.Second)
}

// A node stays down until the leader has had reason to compact its log, which a burst of writes brings about sooner.
func TestBurstsShortenTheAbsenceOfANode(t *testing.T) {
	absence := func(bursts bool) time.Duration {
		a := newAdaptiveTest("kill-leader", "kill-node")
		a.failover, a.options.Rate, a.options.Bursts = 0, 100, bursts
		events, _ := a.events()
		i := slices.IndexFunc(events, func(e nemesis.Event) bool { return e.Fault == "kill-node" })
		require.GreaterOrEqual(t, i, 0)
		return events[i+1].Start - events[i].End
	}
	require.GreaterOrEqual(t, absence(false), 5*time.Second)
	require.Less(t, absence(true), 4*time.Second)
}

// At the usual rate, a snapshot would often replace the damaged log before the second restart reads it.
func TestClientsSlowDownOnlyUntilTheRestartAfterATornWrite(t *testing.T) {
	rates := func(bursts bool) (during, after float64) {
		a := newAdaptiveTest("kill-leader", "torn-write", "kill-node")
		a.failover, a.catchUp, a.options.Rate, a.options.Bursts = 0, 2*time.Second, 200, bursts
		evidence, _ := a.play(t)
		rate := func(from, to time.Duration) (perSecond float64) {
			for _, op := range evidence.Ops {
				if op.F.Changes() && op.Invoke >= from && op.Invoke < to {
					perSecond += 1 / (to - from).Seconds()
				}
			}
			return perSecond
		}
		i := slices.IndexFunc(evidence.Faults, func(f record.Fault) bool { return f.Name == "torn-write" })
		require.GreaterOrEqual(t, i, 0)
		torn, restart := evidence.Faults[i].Begun, evidence.Faults[i+1].Begun
		return rate(torn, restart), rate(restart, restart+time.Second)
	}
	during, after := rates(true)
	require.Less(t, during, after/2)
	during, after = rates(false)
	require.InEpsilon(t, after, during, 0.4)
}

// Catches a run that is inconclusive only because most of its faults did not fit, or one that hides that they did not.
func TestAShortAdaptiveRunPassesAndSaysWhatItMissed(t *testing.T) {
	a := newAdaptiveTest(usualFaults...)
	a.options.Duration = a.options.WarmUp + time.Millisecond
	evidence, report := a.play(t)
	require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
	require.Len(t, evidence.Faults, 1)
	require.Equal(t, "kill-leader", evidence.Faults[0].Name)
	require.Len(t, report.Scope.Skipped, 4)
}

func TestAdaptiveSaysWhetherMoreTimeHelps(t *testing.T) {
	for duration, want := range map[time.Duration]string{
		4 * time.Second: "A longer run will cover more", 20 * time.Second: "A longer run may find more",
		3 * time.Minute: "likely to find only rare bugs",
	} {
		a := newAdaptiveTest("kill-leader", "kill-all", "split")
		a.options.Duration = duration
		l := newLoop(a.world, a.options, subject{nodes: a.world.nodes}, a.faults, new(memoryRecorder), nil)
		l.run()
		require.Contains(t, l.summary().Notes[0], want)
	}
}

// Catches a required fault that stays untested because a stall broke one of its steps, and endless repetitions.
func TestARequiredFaultIsRepeatedAfterAFailedStep(t *testing.T) {
	for failedSteps, attempts := range map[int]int{0: 1, 1: 2, 100: 3} {
		a := newAdaptiveTest("kill-leader")
		a.options.Duration = a.options.WarmUp + time.Millisecond
		a.failedSteps = failedSteps
		a.events()
		require.Equal(t, attempts, a.attempts["kill-leader"], failedSteps)
	}
}

func TestAdaptiveVerdicts(t *testing.T) {
	only := func(name string, result nemesis.Result) func(string, int) nemesis.Result {
		return func(fault string, _ int) nemesis.Result {
			if fault == name {
				return result
			}
			return nemesis.ResultInstalled
		}
	}
	for name, c := range map[string]struct {
		change func(*adaptiveTest)
		want   record.Verdict
	}{
		"correct":          {func(*adaptiveTest) {}, record.Pass},
		"slow failover":    {func(a *adaptiveTest) { a.failover = 12 * time.Second }, record.Pass},
		"no failover":      {func(a *adaptiveTest) { a.failover = time.Hour }, record.Unavailable},
		"optional skipped": {func(a *adaptiveTest) { a.outcome = only("split", nemesis.ResultSkipped) }, record.Pass},
		"required skipped": {func(a *adaptiveTest) { a.outcome = only("kill-leader", nemesis.ResultSkipped) },
			record.Inconclusive},
		"optional unproven": {func(a *adaptiveTest) { a.outcome = only("split", nemesis.ResultIndeterminate) },
			record.Inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAdaptiveTest(usualFaults...)
			c.change(a)
			_, report := a.play(t)
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
		})
	}
}

// Catches a brief fault that is healed, or a next one that starts, before an outage is long enough to be reported.
func TestAdaptiveDoesNotHideAnOutage(t *testing.T) {
	a := newAdaptiveTest(usualFaults...)
	a.outcome = func(fault string, _ int) nemesis.Result {
		if a.failover = time.Second; fault == "pause-leader" {
			a.failover = time.Hour
		}
		return nemesis.ResultInstalled
	}
	_, report := a.play(t)
	require.Equal(t, record.Unavailable, report.Verdict, "%v", report.Reasons)
}

// Catches a replay that drops or reorders faults, or that gives a slower cluster no time to recover.
func TestAdaptiveReplay(t *testing.T) {
	events, load := newAdaptiveTest(usualFaults...).events()
	recorded, err := nemesis.Schedule(events, load, time.Minute)
	require.NoError(t, err)
	for _, slower := range []time.Duration{0, 700 * time.Millisecond} {
		a := newAdaptiveTest(usualFaults...)
		a.options.Schedule, a.world.slow = recorded, slower
		evidence, report := a.play(t)
		require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
		require.Len(t, evidence.Faults, len(recorded))
		for i, f := range evidence.Faults {
			require.Equal(t, recorded[i].Fault, f.Name)
			if slower == 0 {
				require.InDelta(t, load+recorded[i].At, f.Begun, float64(pollInterval))
			}
		}
		ok := slices.DeleteFunc(evidence.Ops, func(op history.Op) bool { return op.Outcome != history.OK })
		require.Greater(t, len(ok), len(recorded))
	}
}

// violating is a fault that finds a violation in its own requests.
type violating struct{ nemesis.Installed }

func (violating) Violation() error { return errors.New("an acknowledged change was lost") }

func TestAFaultsOwnViolationStopsTheRun(t *testing.T) {
	for _, stop := range []bool{false, true} {
		a := newAdaptiveTest("kill-leader")
		a.options.StopAtViolation = stop
		do := a.faults[0].Do
		a.faults[0].Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			installed, outcome := do(ctx, s)
			return violating{installed}, outcome
		}
		a.events()
		require.Equal(t, stop, a.world.now < a.options.Duration)
	}
}

// playOwn runs the default schedule with a strategy of the system under test.
func playOwn(own strategy.Strategy) (*loop, []nemesis.Event) {
	a := newAdaptiveTest("kill-leader", "kill-all", "compact")
	recorded := new(memoryRecorder)
	l := newLoop(a.world, a.options, subject{nodes: a.world.nodes, strategies: []strategy.Strategy{own}}, a.faults,
		recorded, nil)
	l.run()
	return l, slices.DeleteFunc(recorded.faults, func(e nemesis.Event) bool { return e.Phase != nemesis.Install })
}

// Catches a system's strategy that is never played, and a load that a replay could not repeat.
func TestASystemsOwnStrategyIsPlayed(t *testing.T) {
	l, events := playOwn(strategy.Strategy{Name: "compaction", First: []strategy.Move{{Fault: "compact", Load: strategy.Burst}},
		Episode: func(_ strategy.Dice, first strategy.Move) []strategy.Move {
			return []strategy.Move{first, {Fault: "kill-all"}, {Fault: "kill-witness"}}
		}})
	i := slices.IndexFunc(events, func(e nemesis.Event) bool { return e.Fault == "compact" })
	require.GreaterOrEqual(t, i, 0)
	require.Equal(t, "burst", events[i].Load)
	require.Equal(t, "kill-all", events[i+1].Fault)
	require.Equal(t, events[i].ID, events[i+1].Follows)
	require.Contains(t, l.summary().Notes[1], "kill-witness", "a follow-up is not dropped silently")
}

func TestAStrategyThatCannotBePlayedIsReported(t *testing.T) {
	l, _ := playOwn(strategy.Strategy{Name: "broken", First: []strategy.Move{{Fault: "compact"}},
		Episode: func(strategy.Dice, strategy.Move) []strategy.Move { panic("no moves") }})
	require.Equal(t, []string{`The strategy "broken" failed: panic: no moves.`}, l.problems)

	l, _ = playOwn(strategy.Strategy{Name: "idle", First: []strategy.Move{{Fault: "flip-bits"}}})
	require.Contains(t, l.summary().Notes, `The strategy "idle" had no episode.`)
}

// Catches faults of the schedule that reuse the IDs of those in the first start.
func TestFaultIDsContinueAfterTheFirstStart(t *testing.T) {
	a := newAdaptiveTest(usualFaults...)
	recorded := new(memoryRecorder)
	l := newLoop(a.world, a.options, subject{nodes: a.world.nodes}, a.faults, recorded, nil)
	l.crashFirstStart = func() bool {
		a.world.now, l.lastID = 3*time.Second, 4
		l.endFirstStart()
		return true
	}
	l.run()
	require.Equal(t, 5, recorded.faults[0].ID)
	require.Equal(t, 3*time.Second, l.timeline.Formed)
	require.Greater(t, l.timeline.Load, l.timeline.Formed)
}

// Catches a schedule that goes on injecting faults in the time of the crash images.
func TestTheScheduleLeavesTheReservedTime(t *testing.T) {
	a := newAdaptiveTest(usualFaults...)
	a.options.Duration = 2 * time.Minute
	recorded := new(memoryRecorder)
	l := newLoop(a.world, a.options, subject{nodes: a.world.nodes}, a.faults, recorded, nil)
	l.reserved = 30 * time.Second
	l.run()
	require.InDelta(t, 90, (l.timeline.Quiet - l.timeline.Load).Seconds(), 3)
	require.InDelta(t, 85, (recorded.faults[len(recorded.faults)-1].Start - l.timeline.Load).Seconds(), 6)
}

var essentialFaults = []string{"kill-leader", "isolate-leader", "kill-all-syncing", reconfig.ConcurrentReconfig}

// Catches a slow machine on which the run passes after fewer kinds of faults, instead of taking longer.
func TestTheEssentialsComeFirstAndOutlastTheDuration(t *testing.T) {
	for _, required := range []bool{true, false} {
		a := newAdaptiveTest(slices.Concat([]string{"pause-leader", "split"}, essentialFaults)...)
		a.failover, a.options.Duration, a.options.EssentialsFrom = 8*time.Second, 10*time.Second, time.Minute
		want := essentialFaults[:1]
		if required {
			a.options.EssentialsFrom, want = a.options.Duration, essentialFaults
		}
		evidence, report := a.play(t)
		require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
		var got []string
		for _, f := range evidence.Faults {
			got = append(got, f.Name)
		}
		require.Equal(t, want, got)
	}
}

func TestARunWithoutAnEssentialIsInconclusive(t *testing.T) {
	for name, c := range map[string]struct {
		from   time.Duration
		misses int
		want   record.Verdict
	}{
		"never proven":      {40 * time.Second, 1000, record.Inconclusive},
		"proven at a retry": {40 * time.Second, 2, record.Pass},
		"a short run":       {time.Minute, 1000, record.Pass},
	} {
		a := newAdaptiveTest(essentialFaults...)
		a.options.EssentialsFrom = c.from
		a.outcome = func(fault string, attempt int) nemesis.Result {
			if fault == reconfig.ConcurrentReconfig && attempt <= c.misses {
				return nemesis.ResultIndeterminate
			}
			return nemesis.ResultInstalled
		}
		_, report := a.play(t)
		require.Equal(t, c.want, report.Verdict, "%s: %v", name, report.Reasons)
		if c.want != record.Pass {
			require.Contains(t, report.Reasons[0].Text, "--faults default,-concurrent-reconfig")
		}
	}
}

// Catches a default run that accuses a system of waiting for its disk, and one that keeps quiet about it.
func TestWaitingForAStalledDiskIsOnlyANoteUnlessProgressIsRequired(t *testing.T) {
	for _, c := range []struct{ waits, mayBlock bool }{{true, true}, {true, false}, {false, true}} {
		a := newAdaptiveTest("kill-leader", "stall-leader")
		a.options.Duration = 15 * time.Second
		if c.mayBlock {
			a.options.MayBlock = []string{"stall-leader"}
		}
		a.outcome = func(fault string, _ int) nemesis.Result {
			if a.failover = 500 * time.Millisecond; fault == "stall-leader" && c.waits {
				a.failover = time.Hour
			}
			return nemesis.ResultInstalled
		}
		_, report := a.play(t)
		want := record.Pass
		if !c.mayBlock {
			want = record.Unavailable
		}
		require.Equal(t, want, report.Verdict, "%+v: %v", c, report.Reasons)
		noted := slices.ContainsFunc(report.Scope.Notes, func(n string) bool { return strings.Contains(n, "stalled disk") })
		require.Equal(t, c.waits && c.mayBlock, noted, "%+v: %v", c, report.Scope.Notes)
	}
}
