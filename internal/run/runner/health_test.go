package runner

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/cluster"
	"coup/history"
	"coup/internal/run/health"
	"coup/nemesis"
	"coup/workload"
)

// Catches a key that stops working in a run that passes, and a false alarm about requests that work when repeated.
func TestRefusedRequestsAreRepeated(t *testing.T) {
	third := func(op workload.Op) bool { return op.F != history.Read && op.Key[len(op.Key)-1]%3 == 0 }
	for name, c := range map[string]struct {
		refuses func(w *fakeWorld, op workload.Op) bool
		want    record.Verdict
		reason  string
	}{
		"now and then": {func(w *fakeWorld, _ workload.Op) bool { return w.submitted%7 == 0 }, record.Pass, ""},
		"for a while": {func(w *fakeWorld, op workload.Op) bool { return third(op) && w.now < 15*time.Second },
			record.Pass, ""},
		"a third of keys": {func(_ *fakeWorld, op workload.Op) bool { return third(op) }, record.Unavailable,
			"other requests did"},
		"one retired key": {func(_ *fakeWorld, op workload.Op) bool { return op.F == history.Write && op.Key == "k2" },
			record.Unavailable, "No write of k2 succeeded"},
		"only swaps": {func(w *fakeWorld, op workload.Op) bool {
			change, is := op.Value.(history.Pair)
			return is && third(op) && w.keys[op.Key] == history.Value(history.Int(change[0]))
		}, record.Unavailable, "No cas of k"},
		"certain values": {func(_ *fakeWorld, op workload.Op) bool {
			value, is := op.Value.(history.Int)
			return is && value%7 == 0
		}, record.Inconclusive, "No write with the value"},
		"swaps to certain values": {func(_ *fakeWorld, op workload.Op) bool {
			change, is := op.Value.(history.Pair)
			return is && change[1]%7 == 0
		}, record.Inconclusive, "No cas with the value"},
		"keys at one node": {func(_ *fakeWorld, op workload.Op) bool { return third(op) && op.Node == "n2" },
			record.Unavailable, " at n2 succeeded"},
	} {
		t.Run(name, func(t *testing.T) {
			w, o := newFakeWorld(), testOptions()
			o.Duration = 12 * time.Second
			w.refuses = func(op workload.Op) bool { return w.now > 4*time.Second && c.refuses(w, op) }
			trial := Trial{Options: o, World: &fakeSimulation{fakeWorld: w}}
			report := trial.Judge(t.Context(), trial.Play(t.Context()))
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			require.Contains(t, fmt.Sprint(report.Reasons), c.reason)
			require.Equal(t, "timeout: no leader", report.Scope.Refusals.MostFrequent)
		})
	}
}

// Catches repetitions that overwrite the keys on which a fault may have lost a write, or that do not read them first.
func TestRepetitionsHideNoLostWrite(t *testing.T) {
	repetitions := func(refuses func(workload.Op) bool) (all []history.F) {
		w := newFakeWorld()
		w.refuses = refuses
		l, recorded := play(t, w, testOptions(), &fakeFault{name: "stop"})
		return probesBefore(l.timeline.Quiet, recorded)
	}
	require.Empty(t, repetitions(nil))
	require.Empty(t, repetitions(func(op workload.Op) bool { return op.Node != "n1" }), "followers refuse everything")
	require.Equal(t, []history.F{history.Read, history.Write},
		repetitions(func(op workload.Op) bool { return op.F == history.Write && op.Key == "k2" })[:2])
}

// Catches a fault that cures an outage before it has reached its limit, and faults that wait for longer than needed.
func TestFaultsWaitForAnOutage(t *testing.T) {
	for name, fails := range map[string]func(workload.Op) bool{
		"all requests": func(workload.Op) bool { return true },
		"changes":      func(op workload.Op) bool { return op.F.Changes() },
		"one node":     func(op workload.Op) bool { return op.Node == "n2" },
		"one key":      func(op workload.Op) bool { return op.F == history.Write && op.Key == "k2" },
	} {
		for _, until := range []time.Duration{16 * time.Second, time.Hour} {
			w, o := newFakeWorld(), testOptions()
			o.WarmUp, o.Duration, o.Rate = 8*time.Second, time.Minute, 50
			fault := &fakeFault{name: "stop"}
			w.refuses = func(op workload.Op) bool {
				return fault.attempts == 0 && w.now > 2*time.Second && w.now < until && fails(op)
			}
			l, _ := play(t, w, o, fault)
			require.NotEmpty(t, l.exits.faultEvents, name)
			require.Equal(t, nemesis.Install, l.exits.faultEvents[0].Phase, name)
			injected := l.exits.faultEvents[0].Start
			require.GreaterOrEqual(t, injected, min(until, o.WarmUp+checker.MaxGap), name)
			require.Less(t, injected, until+3*time.Second, name)
		}
	}
}

// Catches an ephemeral key that is never tried again, and one that a second session writes.
func TestOnlyAnEphemeralKeyWithoutAnOwnerIsRepeated(t *testing.T) {
	ephemeral, _ := workload.Find("ephemeral")
	for _, outcome := range []history.Type{history.Fail, history.Info} {
		for _, value := range []history.Int{1, 2} {
			r := prober{Probe: health.New("ephemeral", nil)}
			r.Ask([]string{"n1"})
			r.Follow(ephemeral.Load(workload.Options{Nodes: []string{"n1"}}))
			op := history.Op{F: history.Write, Key: "k1", In: value, Asked: "n1", Outcome: history.OK}
			r.completed(workload.Op{}, &op)
			op.Key, op.Outcome = "k2", outcome
			r.completed(workload.Op{}, &op)
			writers := map[int]bool{}
			for now := time.Second; now < 5*time.Second; now += time.Second {
				if again, due := r.Due(now); due {
					if r.Completed(history.Event{Type: history.Fail}); again.F == history.Write {
						writers[again.Process] = true
					}
				}
			}
			require.Equal(t, outcome == history.Fail && value == 1, len(writers) > 1)
		}
	}
}

// probesBefore returns the operations that the probe has sent until a given time.
func probesBefore(until time.Duration, recorded *memoryRecorder) (all []history.F) {
	for _, e := range recorded.events {
		if e.Type == history.Invoke && e.Process >= requests.FirstRepeatProcess && e.Time < until {
			all = append(all, e.F)
		}
	}
	return all
}

// Catches a success that cancels any number of failures, and false alarms about systems that protect themselves.
func TestALastingShareOfFailuresIsNoPass(t *testing.T) {
	type state struct {
		now    time.Duration
		random *rand.Rand
		last   map[string]time.Duration
	}
	const onset = 8 * time.Second
	limited := func(s state, bucket string, every time.Duration) bool {
		if s.now-s.last[bucket] < every {
			return true
		}
		s.last[bucket] = s.now
		return false
	}
	for name, c := range map[string]struct {
		refuses func(state, workload.Op) bool
		fails   bool
	}{
		"half":        {func(s state, _ workload.Op) bool { return s.now > onset && s.random.IntN(2) == 0 }, true},
		"nine tenths": {func(s state, _ workload.Op) bool { return s.now > onset && s.random.IntN(10) > 0 }, true},
		"a third":     {func(s state, _ workload.Op) bool { return s.now > onset && s.random.IntN(3) == 0 }, true},
		"in waves":    {func(s state, _ workload.Op) bool { return s.now > onset && s.now/time.Second%2 == 0 }, true},
		"half of one node's writes": {func(s state, op workload.Op) bool {
			return s.now > onset && op.Node == "n2" && op.F == history.Write && s.random.IntN(2) == 0
		}, true},
		"half at the only server": {func(s state, op workload.Op) bool {
			return op.Node != "n1" || s.now > onset && s.random.IntN(2) == 0
		}, true},
		"a tenth":                {func(s state, _ workload.Op) bool { return s.now > onset && s.random.IntN(10) == 0 }, false},
		"a third from the start": {func(s state, _ workload.Op) bool { return s.random.IntN(3) == 0 }, false},
		"load shedding": {func(s state, _ workload.Op) bool {
			return s.now > onset && limited(s, "", 20*time.Millisecond)
		}, false},
		"a rate limit for each key": {func(s state, op workload.Op) bool {
			return op.F.Changes() && limited(s, op.Key, time.Second)
		}, false},
		"a new leader": {func(s state, op workload.Op) bool {
			return op.Node != []string{"n1", "n2"}[min(s.now/(13*time.Second), 1)]
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			o := testOptions()
			o.Seed = 0
			o.Duration = 14 * time.Second
			o.Rate = 100
			s := state{random: rand.New(rand.NewPCG(o.Seed, 1)), last: map[string]time.Duration{}}
			w.refuses = func(op workload.Op) bool {
				s.now = w.now
				return c.refuses(s, op)
			}
			l, _ := play(t, w, o, nil)
			var want []string
			if c.fails {
				want = []string{progress.GoalReliable}
			}
			require.Equal(t, want, l.missed)
		})
	}
}

// Catches a later fault that cures a follower which had stopped replicating.
func TestAFollowerThatLagsIsReportedBeforeTheNextFault(t *testing.T) {
	for catchUp, want := range map[time.Duration][]string{20 * time.Second: nil, time.Hour: {progress.GoalSettled}} {
		a := newAdaptiveTest("kill-leader")
		a.options.Duration = time.Minute
		w := a.world.fakeWorld
		w.lagging = func() bool { return a.attempts["kill-leader"] == 1 && w.now < catchUp }
		l := newLoop(w, a.options, subject{nodes: w.nodes}, a.faults, new(memoryRecorder), nil)
		l.run()
		require.Equal(t, want, l.missed)
	}
}

func TestEachVictimIsNeededForAQuorumOnce(t *testing.T) {
	for _, c := range []struct{ followers, victims, want string }{
		{"n2 n3", "n1", "[]"},
		{"n2 n3", "n3", "[[n2]]"},
		{"n2 n3", "n2 n3 n2", "[[n3] [n2]]"},
		{"n2 n3 n4", "n4", "[[n3]]"},
		{"n2 n3 n4 n5", "n3 n5", "[[n2 n4]]"},
		{"n2 n3 n4 n5", "n2 n3 n4 n5", "[[n4 n5] [n2 n3]]"},
	} {
		require.Equal(t, c.want, fmt.Sprint(spareSides(strings.Fields(c.followers), strings.Fields(c.victims))))
	}
}

func TestAWitnessGetsNoRequests(t *testing.T) {
	w := newFakeWorld()
	w.present = w.nodes
	traits := cluster.Traits{Leader: true, Witnesses: []string{"n3"}}
	l := newLoop(w, testOptions(), subject{nodes: w.nodes, traits: &traits}, nil, new(memoryRecorder), nil)
	l.run()
	require.Empty(t, l.missed)
	require.NotEmpty(t, w.asked["n2"])
	require.Empty(t, w.asked["n3"])
}

// Catches a replica that serves old keys, but not the latest write.
func TestEveryServingNodeMustReturnANewWrite(t *testing.T) {
	w := newFakeWorld()
	written := ""
	w.refuses = func(op workload.Op) bool {
		if written == "" && op.F == history.Write && op.Process >= requests.FirstRepeatProcess {
			written = op.Key
		}
		return op.F == history.Read && op.Key == written && op.Node == "n3"
	}
	l, _ := play(t, w, testOptions(), nil)
	require.Equal(t, []string{progress.GoalRepeated}, l.missed)
}

// Catches a pass of a cluster that serves only the connections that it already has.
func TestTheRecoveryCheckNeedsNewConnections(t *testing.T) {
	w := newFakeWorld()
	l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, new(memoryRecorder), nil)
	l.probe.reconnectClients = func() { w.refuses = func(workload.Op) bool { return true } }
	l.run()
	require.Contains(t, l.missed, progress.GoalRecovered)
}

// Catches a workload that uses up a rate limit, so that refused requests are overdue before the probe gets to them.
func TestTheWorkloadYieldsToABacklogOfRefusals(t *testing.T) {
	p := health.New("registers", nil)
	p.Ask([]string{"n1"})
	for _, outcome := range []history.Type{history.OK, history.Fail} {
		p.Observe(workload.Op{}, history.Op{F: history.Read, Key: "k1", Asked: "n1", Outcome: outcome, Error: "HTTP 429"})
	}
	p.Begin(0, health.Scope{Final: true})
	p.Throttle(time.Second)
	require.Equal(t, time.Second, p.LoadAt())
	p.Throttle(3 * time.Second)
	require.Greater(t, p.LoadAt(), 3*time.Second)
}

// Catches a default run whose next fault cures a partial outage before any key has failed twice.
func TestOneRefusalAfterARecoveryDelaysTheNextFault(t *testing.T) {
	for name, fails := range map[string]func(*rand.Rand, workload.Op) bool{
		"half of all requests": func(r *rand.Rand, _ workload.Op) bool { return r.IntN(2) == 0 },
		"half of the changes":  func(r *rand.Rand, op workload.Op) bool { return op.F.Changes() && r.IntN(2) == 0 },
		"half at one node":     func(r *rand.Rand, op workload.Op) bool { return op.Node == "n2" && r.IntN(2) == 0 },
		"a third of the keys": func(_ *rand.Rand, op workload.Op) bool {
			return op.F.Changes() && op.Key[len(op.Key)-1]%3 == 0
		},
	} {
		for seed := range uint64(3) {
			a := newAdaptiveTest("kill-leader")
			a.options.Seed = seed
			a.options.Rate = 200
			w := a.world.fakeWorld
			random := rand.New(rand.NewPCG(seed, 1))
			w.refuses = func(op workload.Op) bool { return a.attempts["kill-leader"] == 1 && fails(random, op) }
			l := newLoop(w, a.options, subject{nodes: w.nodes}, a.faults, new(memoryRecorder), nil)
			w.at(15*time.Second, l.interrupt)
			l.run()
			require.Equal(t, 1, a.attempts["kill-leader"], "%s, seed %d", name, seed)
		}
	}
}

// Catches a declared error that hides any number of failures, and an alarm about a declared limit on load.
func TestADeclaredErrorCountsUnlessItReportsLoad(t *testing.T) {
	for text, want := range map[string][]string{"leadership lost": {progress.GoalReliable}, "server is busy": nil} {
		w := newFakeWorld()
		w.refusal = text
		random := rand.New(rand.NewPCG(1, 1))
		w.refuses = func(workload.Op) bool { return w.now > 8*time.Second && random.IntN(2) == 0 }
		o := testOptions()
		o.Duration = 14 * time.Second
		o.Rate = 100
		traits := cluster.Traits{Leader: true, ExpectedErrors: []string{text}}
		l := newLoop(w, o, subject{nodes: w.nodes, traits: &traits}, nil, new(memoryRecorder), nil)
		l.run()
		require.Equal(t, want, l.missed, text)
	}
}

// Catches a soak that spends its windows on repeating the requests that failed because a leader had exited as planned.
func TestRequestsThatAPlannedExitExplainsAreNotRepeated(t *testing.T) {
	for _, planned := range []bool{true, false} {
		p := health.New("registers", nil)
		p.Ask([]string{"n1", "n2"})
		read := func(at time.Duration, outcome history.Type) {
			p.Observe(workload.Op{}, history.Op{F: history.Read, Key: "k1", Asked: "n2", Outcome: outcome,
				Invoke: at, Return: at + time.Millisecond})
		}
		read(time.Second, history.OK)
		read(2*time.Second, history.Fail) // the run has yet to learn of the exit
		if planned {
			p.Exited("n1", 2*time.Second)
		}
		read(3*time.Second, history.Fail)
		p.Responded("n1", 4*time.Second)
		_, repeated := p.Due(5 * time.Second)
		require.Equal(t, !planned, repeated)
	}
}
