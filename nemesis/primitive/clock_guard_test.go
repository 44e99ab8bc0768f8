package primitive_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/judge/proof"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// guarded is a cluster whose nodes exit as soon as their clock is changed.
type guarded struct {
	*puppets
	limit time.Duration
}

func (g guarded) Software() cluster.Software { return &systems.Server{MaxClockOffset: g.limit} }

func (g guarded) BreakClock(context.Context, string, cluster.ClockFaults) (cluster.Failpoints, error) {
	g.state = cluster.ProcessState{State: "dead"}
	return cluster.Failpoints{}, nil
}

func TestADeclaredStopProvesAClockFault(t *testing.T) {
	faults, err := catalogue.Parse("jump-clock=5s")
	require.NoError(t, err)
	for limit, want := range map[time.Duration]nemesis.Result{0: nemesis.ResultIndeterminate,
		time.Second: nemesis.ResultInstalled, time.Minute: nemesis.ResultIndeterminate} {
		nodes := guarded{&puppets{state: cluster.ProcessState{State: "running", PID: 1},
			seen: func(now time.Duration) time.Duration { return now }}, limit}
		_, outcome := faults[0].Do(t.Context(),
			&nemesis.Scene{Cluster: nodes, View: n1Leads{}, Rand: rand.New(rand.NewPCG(1, 1)), Leader: "n1"})
		require.Equal(t, want, outcome.Result, "limit %v: %s", limit, outcome.Reason)
		event := nemesis.Event{Fault: "jump-clock", Phase: nemesis.Install, Outcome: outcome}
		require.Empty(t, proof.Examine([]nemesis.Event{event}, proof.Run{}))
	}
}
