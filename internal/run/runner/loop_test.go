package runner

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// fakeWorld is a World in virtual time. Its cluster is a single map, and its faults stop that cluster.
type fakeWorld struct {
	now    time.Duration
	queue  moments
	seq    int
	ended  bool
	nodes  []string
	keys   map[string]history.Value
	broken bool // a fault is active, so no operation takes effect
	dead   map[string]bool
	lost   string // a node that never starts again
	failed string // a node whose next starts fail
	fails  int    // how many of those starts fail
	deaths []cluster.Death

	slow       time.Duration    // the extra time that an action takes
	slowLane   string           // the lane whose actions are slow; empty for all
	leader     string           // n1 if empty
	leaderless bool             // there is never a leader
	mute       func(n int) bool // the n-th operation never completes
	refuse     func(n int) bool // the n-th operation fails
	refuses    func(workload.Op) bool
	refusal    string // the error of a refused operation; empty for a timeout
	forget     bool   // existing keys are read as absent
	client     error  // every client fails with this error
	events     map[time.Duration]func()
	// lagging, if set, reports whether the last node reports a lower applied index than the others.
	lagging   func() bool
	behind    time.Duration // until this time, the last node lags behind the others
	submitted int
	restarted []string
	asked     map[string][]time.Duration // when each node was sent an operation
	present   []string                   // the nodes in each polling round; nil if the membership never changes
	software  cluster.Software           // the nodes' software; nil has all traits
	stalled   time.Duration              // see freeze
	frozen    bool                       // the machine stalls while faults are installed and healed
}

// Stalled returns the total time that the machine has stalled, as a World of real nodes does.
func (w *fakeWorld) Stalled() time.Duration { return w.stalled }

// freeze makes the machine stall for length, starting a millisecond from now.
func (w *fakeWorld) freeze(length time.Duration) {
	w.at(w.now+time.Millisecond, func() { w.now, w.stalled = w.now+length, w.stalled+length })
}

type moment struct {
	at  time.Duration
	seq int
	do  func()
}

type moments []moment

func (m moments) Len() int { return len(m) }
func (m moments) Less(i, j int) bool {
	return m[i].at < m[j].at || m[i].at == m[j].at && m[i].seq < m[j].seq
}
func (m moments) Swap(i, j int) { m[i], m[j] = m[j], m[i] }
func (m *moments) Push(x any)   { *m = append(*m, x.(moment)) }
func (m *moments) Pop() any {
	last := (*m)[len(*m)-1]
	*m = (*m)[:len(*m)-1]
	return last
}

func newFakeWorld() *fakeWorld {
	return &fakeWorld{nodes: []string{"n1", "n2", "n3"}, keys: map[string]history.Value{}, dead: map[string]bool{}}
}

func (w *fakeWorld) at(at time.Duration, do func()) {
	w.seq++
	heap.Push(&w.queue, moment{at, w.seq, do})
}

func (w *fakeWorld) Now() time.Duration { return w.now }

func (w *fakeWorld) Wait(until time.Duration) bool {
	if w.ended {
		return false
	}
	if len(w.queue) == 0 || w.queue[0].at > until {
		w.now = max(w.now, until)
		return true
	}
	next := heap.Pop(&w.queue).(moment)
	w.now = max(w.now, next.at)
	next.do()
	return true
}

func (w *fakeWorld) Submit(op workload.Op, done func(Completion)) {
	w.submitted++
	n := w.submitted
	if w.asked == nil {
		w.asked = map[string][]time.Duration{}
	}
	w.asked[op.Node] = append(w.asked[op.Node], w.now)
	if w.mute != nil && w.mute(n) {
		return
	}
	took := time.Duration(1+n%7) * time.Millisecond
	w.at(w.now+took, func() {
		e := op.Invocation(w.now)
		switch held := w.keys[op.Key]; {
		case w.broken && op.F == history.Read, w.refuse != nil && w.refuse(n),
			w.refuses != nil && w.refuses(op):
			e.Type, e.Error = history.Fail, cmp.Or(w.refusal, "timeout: no leader")
		case w.broken:
			e.Type, e.Error = history.Info, "timeout: no answer"
		case op.F == history.Read && w.forget:
			e.Type = history.OK
		case op.F == history.Read:
			e.Type, e.Value = history.OK, held
		case op.F == history.Write:
			e.Type, w.keys[op.Key] = history.OK, op.Value
		default:
			change := op.Value.(history.Pair)
			if held != history.Value(history.Int(change[0])) {
				e.Type, e.Error, e.Held = history.Fail, history.ErrorMismatch, held
				if held == nil {
					e.Held = history.Absent{}
				}
				break
			}
			e.Type, w.keys[op.Key] = history.OK, history.Int(change[1])
		}
		if e.Type == history.OK {
			e.Term = 1
		}
		done(Completion{Event: e, Broken: w.client})
	})
}

func (w *fakeWorld) Inject(lane string, act Action, done func(Injected)) {
	start, takes := w.now, 20*time.Millisecond
	if w.slowLane == "" || w.slowLane == lane {
		takes += w.slow
	}
	w.at(w.now+takes, func() {
		err := func() (err error) {
			defer func() {
				if p := recover(); p != nil {
					err = fmt.Errorf("panic: %v", p)
				}
			}()
			return act(context.Background(), fakeCluster{w}, w)
		}()
		injected := Injected{Start: start, End: w.now, Err: err}
		if w.frozen {
			injected.Stalled = w.now - start
		}
		done(injected)
	})
}

func (w *fakeWorld) Observe(done func(Round)) {
	asked := w.now
	w.at(w.now+time.Millisecond, func() {
		round := Round{Deaths: w.deaths, Present: w.present}
		for i, node := range w.nodes {
			leader := cmp.Or(w.leader, "n1")
			o := record.Observation{Asked: asked, Time: w.now, Node: node, Role: "follower", Term: 1, Leader: leader, Commit: 7,
				Applied: 7}
			if node == leader {
				o.Role = "leader"
			}
			if w.leaderless {
				o.Role, o.Leader = "candidate", ""
			}
			if i == len(w.nodes)-1 && (w.now < w.behind || w.lagging != nil && w.lagging()) {
				o.Applied--
			}
			if w.dead[node] {
				o = record.Observation{Asked: asked, Time: w.now, Node: node, Error: "unreachable"}
			}
			round.Nodes = append(round.Nodes, o)
		}
		done(round)
	})
}

func (w *fakeWorld) Leaders(context.Context) []string { return []string{"n1"} }

// fakeCluster is the cluster that faults receive.
type fakeCluster struct{ world *fakeWorld }

func (c fakeCluster) Environment() string { return "fake" }
func (c fakeCluster) Software() cluster.Software {
	if c.world == nil {
		return nil // for tests that need no world
	}
	return c.world.software
}
func (c fakeCluster) Nodes() (all []cluster.Node) {
	for _, id := range c.world.nodes {
		all = append(all, cluster.Node{ID: id})
	}
	return all
}
func (c fakeCluster) Collect(context.Context, bool) error { return nil }
func (c fakeCluster) Close(context.Context) error         { return nil }

func (c fakeCluster) Kill(_ context.Context, node string) error {
	c.world.dead[node] = true
	return nil
}

func (c fakeCluster) Lost(node string) bool { return c.world.lost == node }

func (c fakeCluster) Restart(_ context.Context, node string) error {
	if c.Lost(node) {
		return errors.New("its disk is gone")
	}
	c.world.restarted = append(c.world.restarted, node)
	if c.world.failed == node && c.world.fails > 0 {
		c.world.fails--
		c.world.deaths = append(slices.Clone(c.world.deaths),
			cluster.Death{Node: node, Life: 1, Began: time.Now(), Exit: "exit status 1", Log: []string{"a gap"}})
		return nil
	}
	delete(c.world.dead, node)
	return nil
}

func (c fakeCluster) Process(_ context.Context, node string) (cluster.ProcessState, error) {
	if c.world.dead[node] {
		return cluster.ProcessState{State: "dead"}, nil
	}
	return cluster.ProcessState{State: "running", PID: 1 + len(c.world.restarted)}, nil
}

// fakeFault stops the whole fake cluster.
type fakeFault struct {
	name     string
	install  func(attempt int) nemesis.Outcome // nil: always installed
	heal     func(attempt int) nemesis.Outcome // nil: always healed
	world    *fakeWorld
	attempts int
	heals    int
	targets  []int    // its random choices
	leaders  []string // the leaders that it was given
}

func (f *fakeFault) fault() nemesis.Fault { return stopsEverything(f.name, f.begin) }

func stopsEverything(name string, do func(context.Context, *nemesis.Scene) (nemesis.Installed,
	nemesis.Outcome)) nemesis.Fault {
	return nemesis.Fault{Name: name, Summary: "stops everything", Class: nemesis.ClassOther, Leaderless: true, Do: do}
}

func (f *fakeFault) begin(_ context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	f.attempts++
	f.leaders = append(f.leaders, s.View.Leaders(context.Background())...)
	f.targets = append(f.targets, s.Rand.IntN(1<<30))
	outcome := nemesis.Outcome{
		Result: nemesis.ResultInstalled, Targets: []string{"n1"},
		Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}},
	}
	if f.install != nil {
		outcome = f.install(f.attempts)
	}
	if outcome.Result == nemesis.ResultSkipped {
		return nil, outcome
	}
	f.world.broken = true
	return f, outcome
}

func (f *fakeFault) Heal(context.Context) nemesis.Outcome {
	f.heals++
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed,
		Processes: map[string]cluster.ProcessState{"n1": {State: "running", PID: f.heals}}}
	if f.heal != nil {
		outcome = f.heal(f.heals)
	}
	if outcome.Result == nemesis.ResultHealed {
		f.world.broken = false
	}
	return outcome
}

// Catches a fault that is healed before any operation ran under it, because on a busy machine its proof took the whole
// window.
func TestASlowProofLeavesHalfOfTheWindow(t *testing.T) {
	w := newFakeWorld()
	w.slow = 4 * time.Second
	l, recorded := play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Empty(t, l.problems)
	require.NotEmpty(t, recorded.faults)
	for i := 0; i < len(recorded.faults)-1; i += 2 {
		install, heal := recorded.faults[i], recorded.faults[i+1]
		require.Greater(t, heal.Start-install.End, 1700*time.Millisecond)
	}
}

// Catches a workload that ends before clients have run under a fault that was proven late, and one that waits for that
// fault forever.
func TestTheWorkloadWaitsForALateFault(t *testing.T) {
	for slow, met := range map[time.Duration]bool{4 * time.Second: true, 30 * time.Second: true, 70 * time.Second: false} {
		w := newFakeWorld()
		w.slow = slow
		o := testOptions()
		o.Schedule = []nemesis.Planned{{ID: 1, Fault: "stop", At: 37 * time.Second, HealAt: 39 * time.Second}}
		l, recorded := play(t, w, o, &fakeFault{name: "stop"})
		require.Empty(t, l.problems)
		install := recorded.faults[0]
		require.Greater(t, install.End, l.timeline.Load+o.Duration)
		tried := 0
		for _, e := range recorded.events {
			if e.Type == history.Invoke && e.Time > install.End && e.Time < recorded.faults[1].Start {
				tried++
			}
		}
		require.Equal(t, met, tried > 10, "%d operations after %v", tried, slow)
		require.Less(t, l.timeline.Quiet, l.timeline.Load+o.Duration+time.Minute+2*slow+time.Second)
	}
}

// A periodicFault acts repeatedly while it is active.
type periodicFault struct {
	fakeFault
	acts   []time.Duration
	panics bool
}

func (f *periodicFault) fault() nemesis.Fault { return stopsEverything(f.name, f.begin) }

func (f *periodicFault) begin(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	in, outcome := f.fakeFault.begin(ctx, s)
	if in == nil {
		return nil, outcome
	}
	return f, outcome
}

func (f *periodicFault) Rest() time.Duration {
	if len(f.acts)%3 == 2 {
		return -1
	}
	return 200 * time.Millisecond
}

func (f *periodicFault) Act(context.Context) {
	if f.panics {
		panic("out of rhythm")
	}
	f.acts = append(f.acts, f.world.now)
}

// A failingRecorder is a recorder whose writes fail.
type failingRecorder struct {
	memoryRecorder
	fail error
}

func (t *failingRecorder) History(*history.Event) error { return t.fail }

func testOptions() Options {
	o := Defaults()
	o.Seed, o.Nodes, o.Duration = 7, 3, 40*time.Second
	return o
}

// play runs a loop in a world with one fault.
func play(t *testing.T, w *fakeWorld, o Options, fault *fakeFault) (*loop, *memoryRecorder) {
	t.Helper()
	recorded := &memoryRecorder{}
	var faults []nemesis.Fault
	if fault != nil {
		fault.world = w
		faults = append(faults, fault.fault())
	}
	l := newLoop(w, o, subject{nodes: w.nodes}, faults, recorded, nil)
	l.exits.rules.Patterns = exitPatterns
	for at, do := range w.events {
		w.at(at, do)
	}
	l.run()
	require.NoError(t, history.Validate(recorded.events), "the history is well-formed, however the run went")
	return l, recorded
}

// Catches a run that continues although it is known to have failed, and one that ends early although that was not
// requested.
func TestARunEndsAtTheFirstViolation(t *testing.T) {
	for _, stop := range []bool{true, false} {
		w := newFakeWorld()
		const lost = 20 * time.Second
		w.events = map[time.Duration]func(){lost: func() { w.forget = true }}
		o := testOptions()
		o.StopAtViolation = stop
		l, recorded := play(t, w, o, nil)
		ended := recorded.events[len(recorded.events)-1].Time
		require.Empty(t, l.problems)
		require.Equal(t, stop, ended < lost+time.Second, ended)
		if stop {
			require.Len(t, l.found(), 1)
			require.Contains(t, l.found()[0].Text, "stopped being linearizable at 20.")
		}
	}
}

// Catches a phase that is skipped or out of order, a fault that is not healed, a lost operation, and final reads that
// miss a key.
func TestAWholeRun(t *testing.T) {
	w := newFakeWorld()
	l, recorded := play(t, w, testOptions(), &fakeFault{name: "stop"})

	require.Empty(t, l.problems)
	require.Empty(t, l.missed)
	require.Positive(t, l.timeline.Load)
	require.Greater(t, l.timeline.Quiet, l.timeline.Load)
	require.Greater(t, l.timeline.Final, l.timeline.Quiet)
	require.GreaterOrEqual(t, l.timeline.End, l.timeline.Final)

	require.NotEmpty(t, recorded.faults)
	require.Zero(t, len(recorded.faults)%2)
	for i := 0; i < len(recorded.faults); i += 2 {
		install, heal := recorded.faults[i], recorded.faults[i+1]
		require.Equal(t, nemesis.ResultInstalled, install.Result)
		require.Equal(t, nemesis.ResultHealed, heal.Result)
		require.Equal(t, install.ID, heal.ID)
		require.GreaterOrEqual(t, install.Start, l.timeline.Load+testOptions().WarmUp, "nothing breaks during the warm-up")
		require.Greater(t, heal.Start, install.End)
		require.Less(t, heal.End, l.timeline.Quiet)
	}
	ops, err := history.Ops(recorded.events)
	require.NoError(t, err)
	written, read, load := map[string]bool{}, map[string]bool{}, 0
	for _, op := range ops {
		require.NotEqual(t, "", op.Outcome)
		if op.F == history.Write {
			written[op.Key] = true
		}
		if op.Invoke >= l.timeline.Final {
			require.Equal(t, history.Read, op.F)
			read[op.Key] = true
		} else {
			load++
		}
	}
	require.Equal(t, written, read)
	require.InDelta(t, testOptions().Rate*testOptions().Duration.Seconds(), load, 0.2*float64(load))
}

// Catches a random choice that depends on anything but the seed.
func TestSameSeedSameRun(t *testing.T) {
	run := func(seed uint64) ([]history.Event, []nemesis.Event, []int) {
		o := testOptions()
		o.Seed = seed
		fault := &fakeFault{name: "stop"}
		_, recorded := play(t, newFakeWorld(), o, fault)
		return recorded.events, recorded.faults, fault.targets
	}
	events, faults, targets := run(1)
	again, faultsAgain, targetsAgain := run(1)
	require.Equal(t, events, again)
	require.Equal(t, faults, faultsAgain)
	require.Equal(t, targets, targetsAgain)
	other, otherFaults, otherTargets := run(2)
	require.NotEqual(t, events, other)
	require.NotEqual(t, faults, otherFaults)
	require.NotEqual(t, targets, otherTargets)
}

// Catches a fault schedule that changes when only the load changes.
func TestTheLoadDoesNotMoveTheFaults(t *testing.T) {
	run := func(rate float64) []int {
		o := testOptions()
		o.Rate = rate
		fault := &fakeFault{name: "stop"}
		play(t, newFakeWorld(), o, fault)
		return fault.targets
	}
	require.Equal(t, run(50), run(300))
}

// Catches a skipped fault that is not retried, or that is recorded once per attempt.
func TestASkippedFaultIsTriedAgain(t *testing.T) {
	fault := &fakeFault{name: "stop", install: func(attempt int) nemesis.Outcome {
		if attempt == 1 {
			return nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
		}
		return nemesis.Outcome{Result: nemesis.ResultInstalled}
	}}
	l, recorded := play(t, newFakeWorld(), testOptions(), fault)
	require.Empty(t, l.problems)
	require.Equal(t, nemesis.ResultInstalled, recorded.faults[0].Result)
	require.Equal(t, fault.attempts, fault.heals+1)
}

// Catches a periodic fault that does not act on schedule, and one that keeps acting after it was healed or reported
// that it had finished.
func TestAPeriodicFaultActsWhileItIsActive(t *testing.T) {
	w := newFakeWorld()
	fault := &periodicFault{name: "restless", world: w}
	recorded := &memoryRecorder{}
	l := newLoop(w, testOptions(), subject{nodes: w.nodes}, []nemesis.Fault{fault.fault()}, recorded, nil)
	l.run()
	require.Empty(t, l.problems)
	require.Len(t, fault.acts, 2, "it wants no more after the second")
	install, heal := recorded.faults[0], recorded.faults[1]
	require.Greater(t, fault.acts[0], install.End+200*time.Millisecond-1)
	require.Greater(t, fault.acts[1], fault.acts[0]+200*time.Millisecond-1)
	require.Less(t, fault.acts[1], heal.Start)

	w = newFakeWorld()
	fault = &periodicFault{name: "restless", world: w, panics: true}
	l = newLoop(w, testOptions(), subject{nodes: w.nodes}, []nemesis.Fault{fault.fault()}, &memoryRecorder{}, nil)
	l.run()
	require.Len(t, l.problems, 1)
	require.Contains(t, l.problems[0], "out of rhythm")
	require.False(t, w.broken, "it is healed all the same")
}

// Catches an error in the client program that is reported once per client.
func TestACommonClientErrorIsReportedOnce(t *testing.T) {
	w := newFakeWorld()
	w.client = errors.New("the client program has ended")
	l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, &memoryRecorder{}, nil)
	l.run()
	require.Greater(t, w.submitted, 1)
	require.Equal(t, []string{"the client program has ended."}, l.problems)
}

// failedSteps is an Observer that collects the names of the steps that failed.
type failedSteps struct {
	Silent
	names []string
}

func (f *failedSteps) Step(s Step) {
	if s.State == StepFailed {
		f.names = append(f.names, s.Name)
	}
}

// Catches the crash of a client that is shown as a failure to heal.
func TestHealingFailsOnlyIfAFaultRemains(t *testing.T) {
	for result, want := range map[nemesis.Result][]string{nemesis.ResultHealed: nil, nemesis.ResultNotHealed: {StepHeal}} {
		w, steps := newFakeWorld(), &failedSteps{}
		fault := &fakeFault{name: "stop", world: w, install: func(int) nemesis.Outcome {
			w.client = errors.New("the client program has ended")
			return nemesis.Outcome{Result: nemesis.ResultInstalled}
		}, heal: func(int) nemesis.Outcome { return nemesis.Outcome{Result: result} }}
		l := newLoop(w, testOptions(), subject{nodes: w.nodes}, []nemesis.Fault{fault.fault()}, &memoryRecorder{}, steps)
		l.run()
		require.Equal(t, want, steps.names)
		require.Zero(t, l.timeline.Final)
	}
}

// Catches a fault that declares that it needs a minute, and is ended after half of that.
func TestAFaultHasTheTimeThatItNeeds(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: 30 * time.Second, time.Minute: time.Minute} {
		w := newFakeWorld()
		fault := &fakeFault{name: "slow", world: w}
		has := time.Duration(0)
		slow := stopsEverything(fault.name, func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			until, bounded := ctx.Deadline()
			require.True(t, bounded)
			has = time.Until(until)
			return fault.begin(ctx, s)
		})
		slow.Patience = timeout
		newLoop(w, testOptions(), subject{nodes: w.nodes}, []nemesis.Fault{slow}, &memoryRecorder{}, nil).run()
		require.LessOrEqual(t, has, want)
		require.Greater(t, has, want/2+time.Second)
	}
}

// Catches a fault that could never be installed and leaves no trace.
func TestAFaultThatIsAlwaysSkippedIsRecorded(t *testing.T) {
	fault := &fakeFault{name: "stop", install: func(int) nemesis.Outcome {
		return nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
	}}
	l, recorded := play(t, newFakeWorld(), testOptions(), fault)
	require.Empty(t, l.problems)
	require.Len(t, recorded.faults, len(l.options.Spec([]nemesis.Fault{fault.fault()}).Plan()))
	for _, e := range recorded.faults {
		require.Equal(t, nemesis.ResultSkipped, e.Result)
		require.Equal(t, "no leader", e.Reason)
	}
}

// Catches a nemesis that dies silently, and a run that continues without it.
func TestAPanickingNemesisIsAHarnessError(t *testing.T) {
	fault := &fakeFault{name: "stop", install: func(int) nemesis.Outcome { panic("index out of range") }}
	l, recorded := play(t, newFakeWorld(), testOptions(), fault)
	require.Len(t, l.problems, 1)
	require.Contains(t, l.problems[0], "index out of range")
	require.Len(t, recorded.faults, 1)
	require.Zero(t, l.timeline.Final)
}

// Catches healing that is not retried, and a run that continues while a fault is still active.
func TestHealing(t *testing.T) {
	t.Run("is repeated", func(t *testing.T) {
		fault := &fakeFault{name: "stop", heal: func(attempt int) nemesis.Outcome {
			if attempt%healAttempts != 0 {
				return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "n1>n2 still drops"}
			}
			return nemesis.Outcome{Result: nemesis.ResultHealed}
		}}
		l, _ := play(t, newFakeWorld(), testOptions(), fault)
		require.Empty(t, l.problems)
		require.Equal(t, healAttempts*fault.attempts, fault.heals)
	})
	t.Run("is repeated more often while the machine stands still", func(t *testing.T) {
		fault := &fakeFault{name: "stop", heal: func(attempt int) nemesis.Outcome {
			if attempt%(2*healAttempts) != 0 {
				return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "n1>n2 still drops"}
			}
			return nemesis.Outcome{Result: nemesis.ResultHealed}
		}}
		w := newFakeWorld()
		w.frozen, w.slow = true, time.Second
		l, _ := play(t, w, testOptions(), fault)
		require.Empty(t, l.problems)
		require.Empty(t, l.inconclusive)
	})
	t.Run("is not repeated once a node has crashed", func(t *testing.T) {
		w := newFakeWorld()
		fault := &fakeFault{name: "stop", heal: func(int) nemesis.Outcome {
			return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "n1 does not respond"}
		}, install: func(int) nemesis.Outcome {
			w.at(w.now+time.Second, func() { w.deaths = []cluster.Death{{Node: "n1", Exit: "signal: aborted"}} })
			return nemesis.Outcome{Result: nemesis.ResultInstalled}
		}}
		l, _ := play(t, w, testOptions(), fault)
		require.True(t, l.exits.dead)
		require.Equal(t, 1, fault.heals)
	})
	t.Run("is repeated after an interrupt only if the nodes outlive the run", func(t *testing.T) {
		for attached, want := range map[*cluster.Attachment]int{nil: 1, {}: healAttempts} {
			var l *loop
			w := newFakeWorld()
			fault := &fakeFault{name: "stop", world: w, heal: func(int) nemesis.Outcome {
				return nemesis.Outcome{Result: nemesis.ResultNotHealed}
			}, install: func(int) nemesis.Outcome {
				l.interrupt()
				return nemesis.Outcome{Result: nemesis.ResultInstalled}
			}}
			nodes := subject{nodes: w.nodes, traits: &cluster.Traits{Leader: true, Attached: attached}}
			l = newLoop(w, testOptions(), nodes, []nemesis.Fault{fault.fault()}, &memoryRecorder{}, nil)
			l.run()
			require.Equal(t, want, fault.heals)
			require.Equal(t, attached != nil, len(l.problems) > 0, l.problems)
		}
	})
	t.Run("is given up sooner if the cluster hangs", func(t *testing.T) {
		for hangs, want := range map[bool]int{true: hungAttempts, false: healAttempts} {
			w := newFakeWorld()
			fault := &fakeFault{name: "stop", heal: func(int) nemesis.Outcome {
				w.broken = hangs
				return nemesis.Outcome{Result: nemesis.ResultNotHealed}
			}, install: func(int) nemesis.Outcome {
				w.slow = checker.MaxGap
				return nemesis.Outcome{Result: nemesis.ResultInstalled}
			}}
			o := testOptions()
			o.Duration = 3 * time.Minute
			play(t, w, o, fault)
			require.Equal(t, want, fault.heals)
		}
	})
	t.Run("that fails voids the run", func(t *testing.T) {
		fault := &fakeFault{name: "stop", heal: func(int) nemesis.Outcome {
			return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "n1>n2 still drops"}
		}}
		l, recorded := play(t, newFakeWorld(), testOptions(), fault)
		require.Equal(t, []string{"stop could not be healed: n1>n2 still drops."}, l.problems)
		require.Equal(t, nemesis.ResultNotHealed, recorded.faults[1].Result)
		require.Len(t, recorded.faults, 2, "nothing more is broken")
		require.Equal(t, healAttempts, fault.heals)
		require.Zero(t, l.timeline.Final)
	})
}

// Catches an interrupt that leaves a fault active, and one after which the cluster is still required to respond.
func TestAnInterruptHeals(t *testing.T) {
	w := newFakeWorld()
	var l *loop
	fault := &fakeFault{name: "stop", world: w}
	recorded := &memoryRecorder{}
	l = newLoop(w, testOptions(), subject{nodes: w.nodes}, []nemesis.Fault{fault.fault()}, recorded, nil)
	for at := time.Second; at < 40*time.Second; at += 100 * time.Millisecond {
		w.at(at, func() {
			if w.broken {
				l.interrupt()
			}
		})
	}
	l.run()
	require.Empty(t, l.problems)
	require.False(t, w.broken)
	require.Len(t, recorded.faults, 2)
	require.Equal(t, nemesis.ResultHealed, recorded.faults[1].Result)
	require.Zero(t, l.timeline.Quiet)
	require.Zero(t, l.timeline.Final)
}

// Catches a loop that spins or hangs when its World is gone.
func TestTheLoopStopsWhenItsWorldEnds(t *testing.T) {
	w := newFakeWorld()
	w.events = map[time.Duration]func(){5 * time.Second: func() { w.ended = true }}
	l, _ := play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.True(t, l.ended)
	require.Zero(t, l.timeline.Quiet)
	require.Less(t, l.timeline.End, 6*time.Second)
}

// Catches a workload that starts on a cluster without a leader.
func TestNoLeader(t *testing.T) {
	w := newFakeWorld()
	w.leaderless = true
	l, recorded := play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Equal(t, []string{progress.GoalLeader}, l.missed)
	require.Empty(t, recorded.events)
	require.Empty(t, recorded.faults)
}

// plain is software whose nodes do not report their state.
type plain struct{ cluster.Software }

func (plain) Traits() cluster.Traits { return cluster.Traits{} }

// Catches a run that cannot be reproduced because its leader faults hit different nodes with the same seed.
func TestStandInLeadersComeFromTheSeed(t *testing.T) {
	hit := func(seed uint64) []string {
		w := newFakeWorld()
		w.software = plain{}
		o := testOptions()
		o.Seed = seed
		fault := &fakeFault{name: "stop"}
		play(t, w, o, fault)
		return fault.leaders
	}
	first := hit(1)
	require.Equal(t, first, hit(1))
	var all []string
	for seed := range uint64(20) {
		all = append(all, hit(seed)...)
	}
	require.Subset(t, all, newFakeWorld().nodes, "each node is hit at times")
}

// Catches a record that omits the leader that the nodes reported, without which the role of a fault's target cannot be
// determined later.
func TestAFaultRecordsTheLeaderThatItTargeted(t *testing.T) {
	_, recorded := play(t, newFakeWorld(), testOptions(), &fakeFault{name: "stop"})
	require.Equal(t, []string{"n1"}, recorded.faults[0].Leaders)
	w := newFakeWorld()
	w.software = plain{}
	_, recorded = play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Empty(t, recorded.faults[0].Leaders)
}

// theseLead is a View in which the listed nodes are the leaders.
type theseLead []string

func (t theseLead) Leaders(context.Context) []string { return t }

// Catches a fault that targets a node it cannot reach, such as one that the simulation added itself.
func TestAFaultIsAimedAtNodesThatItReaches(t *testing.T) {
	nodes := &laneView{View: theseLead{"n1", "n9"}, cluster: fakeCluster{newFakeWorld()}}
	require.Equal(t, []string{"n1"}, nodes.Leaders(t.Context()))
	require.Equal(t, []string{"n1"}, nodes.leaders)
}

// Catches a removed leader that counts as a follower, because the fault queries the leader again and gets its
// successor.
func TestTheRecordedLeaderPrecedesTheClaim(t *testing.T) {
	nodes := &laneView{View: theseLead{"n1"}, cluster: fakeCluster{newFakeWorld()}, claims: newClaims([]string{"n1", "n2"})}
	nodes.Leaders(t.Context())
	require.NoError(t, nodes.Claim(nemesis.ClaimLinks))
	nodes.View = theseLead{"n2"}
	nodes.Leaders(t.Context())
	require.Equal(t, []string{"n2"}, nodes.leaders, "no node was chosen yet")
	require.NoError(t, nodes.Claim(nemesis.Resource{Kind: nemesis.TheMembership, Node: "n2"}))
	nodes.View = theseLead{"n1"}
	require.Equal(t, []string{"n1"}, nodes.Leaders(t.Context()))
	require.Equal(t, []string{"n2"}, nodes.leaders)
}

// simulated is a cluster whose world adds nodes of its own.
type simulated struct{ fakeCluster }

func (simulated) Sequential() bool { return true }

// Catches a fault that waits forever for a leader because the current one is a node that the simulation added.
func TestAFaultOfLeadersHitsTheOnlyOne(t *testing.T) {
	nodes := &laneView{View: theseLead{"n9"}, cluster: simulated{fakeCluster{newFakeWorld()}}}
	require.Equal(t, []string{"n9"}, nodes.Leaders(t.Context()))
	require.Equal(t, []string{"n9"}, nodes.leaders)

	nodes.standIn = random.Stream(1, "a node that takes the leader's place")
	require.NotContains(t, nodes.Leaders(t.Context()), "n9", "others hit the first members")
}

// Catches a server that listens only on localhost and is reported as having no leader, although it never reports
// leaders.
func TestAnUnresponsiveNodeWithoutLeaders(t *testing.T) {
	w := newFakeWorld()
	w.dead[w.nodes[1]] = true
	l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, &memoryRecorder{}, nil)
	l.exits.rules.Patterns, l.traits = exitPatterns, cluster.Traits{}
	l.run()
	require.Equal(t, []string{progress.GoalResponses}, l.missed)
}

// Catches faults that are injected into a cluster that did not serve even without them.
func TestTheFloorOfTheWarmUp(t *testing.T) {
	w := newFakeWorld()
	w.refuse = func(n int) bool { return n > 5 }
	l, recorded := play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Contains(t, l.missed, progress.GoalWarmUp)
	require.Empty(t, recorded.faults)

	w = newFakeWorld()
	w.refuse = func(n int) bool { return n < 1000 }
	l, recorded = play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Empty(t, l.missed, "clients that take five seconds to start")
	require.NotEmpty(t, recorded.faults)
}

// Catches a healthy cluster that is reported as unavailable, because it had no time to serve.
func TestAShortWarmUpWaitsForTheFirstOperations(t *testing.T) {
	for _, warmUp := range []time.Duration{0, time.Millisecond} {
		w, o := newFakeWorld(), testOptions()
		w.refuse, o.WarmUp = func(n int) bool { return n < 100 }, warmUp
		l, recorded := play(t, w, o, &fakeFault{name: "stop"})
		require.Empty(t, l.missed, warmUp)
		require.NotEmpty(t, recorded.faults, warmUp)
	}
}

// Catches a long run, or a search, that spends all its time on a cluster that never serves.
func TestALongRunGivesUpOnAClusterThatServesNothing(t *testing.T) {
	w, o := newFakeWorld(), testOptions()
	w.refuse = func(int) bool { return true }
	o.Duration, o.Overtime, o.Rate = time.Hour, time.Hour, 5
	l, _ := play(t, w, o, &fakeFault{name: "stop"})
	require.Contains(t, l.missed, progress.GoalWarmUp)
	require.Less(t, w.Now(), 10*time.Minute)
}

// Catches a system that counts as unavailable because reading all keys takes longer than the limit for reading one.
func TestSlowFinalReadsAreReads(t *testing.T) {
	l, _ := play(t, newFakeWorld(), testOptions(), &fakeFault{name: "stop"})
	over := l.timeline.Quiet // the same in every such run
	w := newFakeWorld()
	served, next := 0, over
	w.refuse = func(int) bool { // from then on it serves a hundred reads every ten seconds
		switch {
		case w.now < over:
			return false
		case w.now >= next:
			served, next = 0, w.now+10*time.Second
		}
		served++
		return served > 100
	}
	l, _ = play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Empty(t, l.missed)
	require.Greater(t, w.now, over+2*finalBound)
}

// Catches a run that continues after a node has crashed, and one that restarts the node and so destroys the evidence.
func TestACrashEndsTheRun(t *testing.T) {
	w := newFakeWorld()
	w.events = map[time.Duration]func(){10 * time.Second: func() {
		w.dead["n2"] = true
		w.deaths = []cluster.Death{{Node: "n2", Exit: "exit status 2"}}
	}}
	l, recorded := play(t, w, testOptions(), &fakeFault{name: "stop"})
	require.Len(t, exitsOf(l), 1)
	require.Empty(t, w.restarted)
	require.False(t, w.broken)
	require.Less(t, l.timeline.End, 15*time.Second)
	require.Zero(t, l.timeline.Quiet)
	require.NotEmpty(t, recorded.events)
}

// Catches a node that stays dead after a fault was abandoned halfway.
func TestDeadNodesAreStartedAgain(t *testing.T) {
	w := newFakeWorld()
	w.events = map[time.Duration]func(){10 * time.Second: func() { w.dead["n3"] = true }}
	l, _ := play(t, w, testOptions(), nil)
	require.Empty(t, l.problems)
	require.Equal(t, []string{"n3"}, w.restarted)
	require.Positive(t, l.timeline.Final)
}

// Catches a run that is invalidated by a node that must not be restarted.
func TestNodesThatAreLostStayDead(t *testing.T) {
	w := newFakeWorld()
	w.lost = "n2"
	w.events = map[time.Duration]func(){10 * time.Second: func() { w.dead["n2"], w.dead["n3"] = true, true }}
	l, _ := play(t, w, testOptions(), nil)
	require.Empty(t, l.problems)
	require.Equal(t, []string{"n3"}, w.restarted)
}

// After it installs a snapshot, etcd reports its old applied index until the next write.
func TestANodeThatReportsItsIndexOnlyAfterAWriteIsNotUnavailable(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		w, lagSince := newFakeWorld(), time.Duration(0)
		l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, &memoryRecorder{}, nil)
		w.lagging = func() bool {
			lagSince = cmp.Or(lagSince, l.timeline.Quiet)
			return lagSince > 0 && (stuck || l.completed.Invoke < lagSince+time.Second)
		}
		l.run()
		require.Equal(t, stuck, len(l.missed) > 0, l.missed)
	}
}

// Catches a node that caught up only after all faults were healed, and whose state is then never compared with the
// others'.
func TestTheStateOfALaggingNodeIsRecorded(t *testing.T) {
	w := newFakeWorld()
	w.behind = 42 * time.Second
	l, recorded := play(t, w, testOptions(), nil)
	require.Less(t, l.timeline.Quiet, w.behind)
	require.Greater(t, l.timeline.Final, w.behind)
	require.True(t, slices.ContainsFunc(recorded.observations, func(o record.Observation) bool {
		return o.Node == "n3" && o.Applied == 7
	}))
}

// Catches a loop that waits forever for a response, and one that invents a completion for the operation.
func TestAnOperationThatNeverEnds(t *testing.T) {
	w := newFakeWorld()
	w.mute = func(n int) bool { return n == 100 }
	l, recorded := play(t, w, testOptions(), nil)
	require.Positive(t, l.timeline.End)
	ops, err := history.Ops(recorded.events)
	require.NoError(t, err)
	require.Equal(t, history.Info, ops[99].Outcome)
	require.Equal(t, history.Never, ops[99].Return)
}

// Catches events that are lost silently.
func TestAFailingRecorderIsAHarnessError(t *testing.T) {
	w := newFakeWorld()
	recorded := &failingRecorder{fail: errors.New("no space left on device")}
	l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, recorded, nil)
	l.run()
	require.NotEmpty(t, l.problems)
	require.Contains(t, l.problems[0], "no space left on device")
	require.Less(t, l.timeline.End, 10*time.Second)
}

// Catches completions that are noticed late and make the history's time go backward, or shorten an operation.
func TestTimeNeverGoesBack(t *testing.T) {
	recorded := &memoryRecorder{}
	l := newLoop(newFakeWorld(), testOptions(), subject{}, nil, recorded, nil)
	l.record(history.Event{Time: 5, Type: history.Invoke, F: history.Read})
	l.record(history.Event{Time: 3, Process: 1, Type: history.OK, F: history.Read})
	l.record(history.Event{Time: 9, Process: 2, Type: history.Invoke, F: history.Read})
	require.EqualValues(t, 5, recorded.events[1].Time)
	require.EqualValues(t, 9, recorded.events[2].Time)
}

// Catches clients that keep sending requests to a removed node, or never use an added one.
func TestClientsFollowTheMembership(t *testing.T) {
	w := newFakeWorld()
	w.present = w.nodes
	const left, came = 10 * time.Second, 20 * time.Second
	w.events = map[time.Duration]func(){
		left: func() { w.present = []string{"n1", "n2"} },
		came: func() { w.present = []string{"n1", "n2", "n3", "n4"} },
	}
	l, _ := play(t, w, testOptions(), nil)
	require.Empty(t, l.problems)
	const soon = 2 * pollInterval
	absent := func(node string, from, to time.Duration) {
		require.False(t, slices.ContainsFunc(w.asked[node], func(at time.Duration) bool { return at >= from && at < to }),
			node)
	}
	absent("n3", left+soon, came)
	absent("n4", 0, came)
	for _, node := range w.present {
		last := w.asked[node][len(w.asked[node])-1]
		require.Greater(t, last, came, node)
	}
	require.Equal(t, w.present, l.nodes)
}

// Catches a recipe whose steps overlap, do not wait for the rest period, are skipped when one is rejected at first, or
// continue after the last step.
func TestARecipeGoesStepByStep(t *testing.T) {
	recipe, err := catalogue.FindRecipe("rolling-restart")
	require.NoError(t, err)
	w := newFakeWorld()
	o := testOptions()
	o.Recipe, o.Duration = recipe.Name, 5*time.Minute
	var faults []nemesis.Fault
	for i, step := range recipe.Steps {
		fault := &fakeFault{name: step.Name, world: w}
		if i == 2 {
			fault.install = func(attempt int) nemesis.Outcome {
				if attempt < 4 {
					return nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
				}
				return nemesis.Outcome{Result: nemesis.ResultInstalled}
			}
		}
		faults = append(faults, fault.fault())
	}
	require.NoError(t, o.Validate(faults))
	recorded := &memoryRecorder{}
	l := newLoop(w, o, subject{nodes: w.nodes}, faults, recorded, nil)
	l.run()
	require.Empty(t, l.problems)
	require.Len(t, recorded.faults, 2*len(recipe.Steps))
	var rested time.Duration
	for i, step := range recipe.Steps {
		install, heal := recorded.faults[2*i], recorded.faults[2*i+1]
		require.Equal(t, []any{step.Name, nemesis.Install, step.Name, nemesis.Heal},
			[]any{install.Fault, install.Phase, heal.Fault, heal.Phase})
		require.Equal(t, nemesis.ResultInstalled, install.Result)
		require.GreaterOrEqual(t, install.Start, rested)
		require.InDelta(t, recipe.Hold.Seconds(), (heal.Start - install.End).Seconds(), 0.2)
		rested = heal.End + recipe.Rest
	}
	require.GreaterOrEqual(t, l.timeline.Quiet, rested)
	require.Less(t, l.timeline.End, time.Minute, "it ends when the recipe does")
	require.Positive(t, l.timeline.Final)
}
