package nodes

import (
	"context"
	"slices"

	"coup/cluster"
)

// DiskLimits implements cluster.DiskLimiter by collecting the limits of the hosts that implement it too.
func (c *Cluster[H]) DiskLimits(ctx context.Context) (limits []string) {
	for _, n := range c.All() {
		if host, ok := any(n.Host).(cluster.DiskLimiter); ok {
			limits = append(limits, host.DiskLimits(ctx)...)
		}
	}
	slices.Sort(limits)
	return slices.Compact(limits)
}
