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

// PointReport reports whether a failpoint has triggered.
type PointReport = faultspec.PointReport

// FailpointSetter can hold a node at an event.
type FailpointSetter interface {
	Breakable() error
	// SetFailpoint replaces the node's failpoint, and releases the node if it is held. The zero Point only
	// does that. A node that restarts has no failpoint.
	SetFailpoint(ctx context.Context, node string, t Point) (Failpoints, error)
	// AwaitFailpoint returns when the node is held, or after about that time, at most a second.
	AwaitFailpoint(ctx context.Context, node string, wait time.Duration) (Failpoints, error)
}
