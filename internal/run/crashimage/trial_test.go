package crashimage

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/internal/run/disktrace"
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

func (c *silentConnection) Observe(ctx context.Context, _ cluster.Node) checker.Observation {
	c.requests++
	<-ctx.Done()
	return checker.Observation{Error: ctx.Err().Error()}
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
