package sshhosts

import (
	"context"
	"errors"
	"slices"
)

// Most implements cluster.Bounded. Each node needs its own machine.
func (c *hosts) Most() int { return c.most }

// prepareNode places a new node on a spare machine or, if there is none, on the machine of a removed node that will not
// return.
func (c *hosts) prepareNode(ctx context.Context, id string) (*node, error) {
	if len(c.spares) > 0 {
		m := c.spares[0]
		c.spares = c.spares[1:]
		return c.on(m, id), nil
	}
	before, err := c.Vacate(ctx, func(n *node) bool { return !n.returns },
		func(n *node) error { return n.agent.Order(ctx, "Vacate") })
	if err == nil && before == nil {
		err = errors.New("no machine is free: name more with --hosts")
	}
	if err != nil {
		return nil, err
	}
	return c.on(before.machine, id), nil
}

func (n *node) Leave(ctx context.Context, wipe bool) error {
	if n.down {
		return errors.New("its machine is down")
	}
	n.returns = wipe && slices.Contains(n.cluster.Names(), n.id)
	if !wipe {
		return nil
	}
	return n.agent.Order(ctx, "Wipe")
}
