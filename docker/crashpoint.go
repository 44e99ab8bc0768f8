package docker

import (
	"context"
	"errors"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/rpc"
)

var _, _ crashpoint.Cluster = (*containers)(nil), killable{}

// CrashPointsPossible implements crashpoint.Cluster.
func (c *containers) CrashPointsPossible(op crashpoint.Op) error { return c.watches(op) }

// CrashPointsPossible implements crashpoint.Cluster.
func (a *attached) CrashPointsPossible(op crashpoint.Op) error {
	if a.mixed != nil {
		return a.mixed
	}
	return a.watches(op)
}

func (r *run) watches(op crashpoint.Op) error {
	if op == crashpoint.Log {
		return errors.New("coup's file system cannot read a container's log: name a file operation, or use --env netns")
	}
	return r.checkBreakable(cluster.Disk, cluster.Options{})
}

// CrashPoints implements nodes.CrashPointHost.
func (b *instance) CrashPoints(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	if b.volumes == nil {
		return crashpoint.Report{}, errors.New("the container is not on coup's file system")
	}
	return rpc.Call[crashpoint.Report](ctx, b.volumes.agent, "CrashPoints", b.volumes.name, r)
}

// CrashPoints implements nodes.CrashPointHost. Of a node with several containers, it watches the first that has a
// volume.
func (n *guest) CrashPoints(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	for _, p := range n.parts {
		if p.volumes != nil && p.volumes.mounted.Load() {
			return p.CrashPoints(ctx, r)
		}
	}
	return crashpoint.Report{}, errors.New("none of its containers has a volume on the disk helper")
}
