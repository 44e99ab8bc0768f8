package crashimage

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/disktrace"
	"coup/systems"
)

// An idleSandbox has nodes that accept connections and do nothing.
type idleSandbox struct{ disktrace.Sandbox }

func (idleSandbox) Accepts(context.Context, string) bool { return true }
func (idleSandbox) Busy() bool                           { return false }
func (idleSandbox) Deaths() []cluster.Death              { return nil }

// A silentConnection never gets a response.
type silentConnection struct {
	systems.Connection
	requests int
}

func (c *silentConnection) Observe(ctx context.Context, _ cluster.Node) record.Observation {
	c.requests++
	<-ctx.Done()
	return record.Observation{Error: ctx.Err().Error()}
}

// Catches an image that takes maxAlone because its node, like etcd, does not respond until it has found its peers.
func TestANodeThatWaitsForItsPeersIsWatchedDuringARequest(t *testing.T) {
	connection := &silentConnection{}
	w := &worker{sandbox: idleSandbox{}, connection: connection}
	w.nodes.Store(&[]cluster.Node{{ID: "n1"}})
	r := &recovery{worker: w, trial: &trial{key: imageKey{node: "n1"}}, begun: time.Now(), progressed: time.Now()}
	r.recover(t.Context())
	require.True(t, r.idle())
	require.Nil(t, r.problem)
	require.Less(t, connection.requests, idleSamples/2, "it was sampled only between requests")
}

// A spinningSandbox has nodes that are busy, and never accept a connection.
type spinningSandbox struct{ idleSandbox }

func (spinningSandbox) Accepts(context.Context, string) bool { return false }
func (spinningSandbox) Busy() bool                           { return true }

// Catches an endless recovery that leaves no trace, because the search ends before the system's time for a start.
func TestARecoveryThatOutlastsTheSearchIsASuspect(t *testing.T) {
	setup := &Setup{Formation: time.Hour, Stalled: func() time.Duration { return 0 }}
	w := &worker{sandbox: spinningSandbox{}, setup: setup}
	w.nodes.Store(&[]cluster.Node{{ID: "n1"}})
	r := &recovery{worker: w, trial: &trial{complete: true, due: time.Now()}, begun: time.Now()}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r.recover(ctx)
	require.NotNil(t, r.problem)
	require.Contains(t, r.problem.outage, "n1 does not respond")
}
