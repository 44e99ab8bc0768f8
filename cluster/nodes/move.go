package nodes

import (
	"context"
	"errors"
)

// A Relocatable is a [Host] that can change its address.
type Relocatable interface {
	// CanRelocate reports whether Relocate works.
	CanRelocate() bool
	// Relocate gives a dead node an address that no other node has, and keeps its disk.
	Relocate(ctx context.Context) error
}

// CanMove implements cluster.Mover.
func (c *Cluster[H]) CanMove() bool {
	all := c.All()
	if len(all) == 0 || !c.placed(all[0]) {
		return false
	}
	host, relocates := any(all[0].Host).(Relocatable)
	return relocates && host.CanRelocate()
}

// Move implements cluster.Mover.
func (c *Cluster[H]) Move(ctx context.Context, id string) error {
	if !c.CanMove() {
		return errors.New(c.environment + ": a node cannot change its address")
	}
	c.growing.acquire()
	defer c.growing.release()
	return c.onDead(ctx, id, "move", func(n *Node[H]) error {
		if err := any(n.Host).(Relocatable).Relocate(ctx); err != nil {
			return err
		}
		return c.Links.Join(ctx, id, n.Host.Member(), SettleBound)
	})
}
