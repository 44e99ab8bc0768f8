package sshhosts

import (
	"context"
	"errors"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/rpc"
)

var _ crashpoint.Cluster = (*hosts)(nil)

// CrashPointsPossible implements crashpoint.Cluster.
func (c *hosts) CrashPointsPossible(crashpoint.Op) error {
	if cluster.TraitsOf(c).Attached != nil {
		return errors.New("servers that coup did not start keep the machine's own disk")
	}
	return offers(c.abilities, power)
}

// CrashPoints implements nodes.CrashPointHost.
func (n *node) CrashPoints(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	return rpc.Call[crashpoint.Report](ctx, n.agent, "CrashPoints", r)
}
