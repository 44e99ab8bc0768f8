package docker

import (
	"context"
	"fmt"
	"net/netip"

	"coup/cluster/nodes"
)

var _ nodes.Relocatable = (*node)(nil)

// CanRelocate implements nodes.Relocatable. A new container would lose what a third-party image keeps outside of its
// volumes.
func (n *node) CanRelocate() bool { return !n.cluster.foreign() }

// Relocate implements nodes.Relocatable. The node gets a new helper, and a new container at its next start.
func (n *node) Relocate(ctx context.Context) error {
	c, before := n.cluster, n.helper.Load()
	var reserved netip.Addr
	if ready := c.spare.Load(); ready != nil {
		if spare, err := ready.wait(); err == nil {
			reserved = spare.helper.Load().address
		}
	}
	// The search starts far from the addresses that new nodes get.
	n.moves++
	slot := c.freeSlot(nodes.Most/2+n.moves, reserved)
	next, err := c.startNetworkHelper(ctx, n.node, fmt.Sprint("net", n.moves), addressOf(c.subnet, slot))
	if err != nil {
		return err
	}
	n.helper.Store(next)
	before.closeTunnel()
	return c.pool.Purge(before.container)
}
