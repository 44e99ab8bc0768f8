package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/workload"
)

// rivalWorld is a fakeWorld in which n2 also calls itself the leader for a period.
type rivalWorld struct {
	*fakeWorld
	from, to time.Duration
}

func (w rivalWorld) Observe(done func(Round)) {
	w.fakeWorld.Observe(func(round Round) {
		if w.now >= w.from && w.now < w.to {
			round.Nodes[1].Role = roleLeader
		}
		done(round)
	})
}

// Catches final reads at a time when the guarantee still excuses two leaders, and a wait that outlasts the second one.
func TestFinalReadsFollowTheLastFailover(t *testing.T) {
	for _, c := range []struct{ demoted, final time.Duration }{
		{time.Hour, 65 * time.Second}, {50 * time.Second, 50 * time.Second},
	} {
		w, o := rivalWorld{newFakeWorld(), 35 * time.Second, c.demoted}, testOptions()
		o.Consistency = "failover-loss"
		l := newLoop(w, o, subject{nodes: w.nodes}, nil, &memoryRecorder{}, nil)
		l.traits.Leader = false // as on endpoints, two leaders do not keep the cluster from settling
		l.run()
		windows := checker.LossWindows(record.Evidence{Observations: l.monitor.roles},
			checker.Options{Consistency: o.Consistency})
		require.Len(t, windows, 1)
		require.Greater(t, l.timeline.Final, windows[0].To)
		require.InDelta(t, c.final.Seconds(), l.timeline.Final.Seconds(), 1)
	}
}

// staleWorld is a fakeWorld in which transactions at n3 have another result than elsewhere, until a time.
type staleWorld struct {
	*fakeWorld
	until time.Duration
}

func (w staleWorld) Submit(op workload.Op, done func(Completion)) {
	w.at(w.now+time.Millisecond, func() {
		e := op.Invocation(w.now)
		if e.Type = history.OK; op.Node == "n3" && w.now < w.until {
			e.Value = history.ListOf()
		}
		done(Completion{Event: e})
	})
}

// Catches a reader that passes although it never catches up, and one that is accused although it does.
func TestTransactionsAtAReaderMustCatchUp(t *testing.T) {
	for until, missed := range map[time.Duration][]string{time.Hour: {progress.GoalSettled}, time.Minute: nil} {
		w, o := staleWorld{newFakeWorld(), until}, testOptions()
		o.Workload, o.Rate = "append", 20
		l := newLoop(w, o, subject{nodes: w.nodes}, nil, &memoryRecorder{}, nil)
		l.writers.of.Endpoints = []record.Endpoint{{Node: "n1"}, {Node: "n2", Reader: true}, {Node: "n3", Reader: true}}
		l.run()
		require.Equal(t, missed, l.missed)
		require.Greater(t, l.timeline.Final, time.Minute)
	}
}

func TestTheImagesOfOneNodeHaveNoFailover(t *testing.T) {
	require.Equal(t, "linearizable", consistencyOfImages("failover-loss", 1))
	require.Equal(t, "unsynced-loss=1s", consistencyOfImages("failover-loss,unsynced-loss=1s", 1))
	require.Equal(t, "failover-loss", consistencyOfImages("failover-loss", 3))
}
