package cluster

import (
	"context"
	"time"

	"coup/internal/faultspec"
)

// Members lists the members of a cluster, as one node reports them.
type Members = faultspec.Members

// Point is a failpoint: it blocks a node at an event. The zero value disables it.
type Point = faultspec.Point

// Moment records an event at which a failpoint can trigger.
type Moment = faultspec.Moment

// A FailpointSetter can block a node at a chosen event.
type FailpointSetter interface {
	Breakable() error
	// SetFailpoint replaces the node's failpoint, and releases the node if it is blocked. The zero Point releases the
	// node without setting another failpoint. A restart clears the failpoint.
	SetFailpoint(ctx context.Context, node string, t Point) (Failpoints, error)
	// AwaitFailpoint returns once the node is blocked at its failpoint, or after about the duration wait, which is
	// limited to one second.
	AwaitFailpoint(ctx context.Context, node string, wait time.Duration) (Failpoints, error)
}
