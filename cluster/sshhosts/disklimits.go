package sshhosts

import (
	"context"

	"coup/cluster"
	"coup/cluster/rpc"
)

// DiskLimits implements cluster.DiskLimiter for one node. If the agent does not respond, it assumes the worst.
func (n *node) DiskLimits(ctx context.Context) []string {
	limits, err := rpc.Call[[]string](ctx, n.agent, "DiskLimits")
	if err != nil {
		return []string{cluster.SyncfsLimit}
	}
	return limits
}
