package nodes

import (
	"context"
	"errors"
	"fmt"

	"coup/cluster"
)

// BreakDisk implements cluster.Breaker. A program with failpoints breaks its own disk. Otherwise the host breaks it
// without taking the node's lock, whose holder may be waiting for that disk.
func (c *Cluster[H]) BreakDisk(ctx context.Context, id string, f cluster.DiskFaults) (r cluster.Failpoints, err error) {
	if c.Options.Failpoints {
		return c.Control.BreakDisk(ctx, id, f)
	}
	const verb = "set the disk faults of"
	n, err := c.find(id, verb)
	if err != nil {
		return r, err
	}
	if err := n.Host.BreakDisk(ctx, f); err != nil {
		return r, fmt.Errorf("%s: %s %s: %w", c.environment, verb, id, err)
	}
	r.Disk, err = c.DiskReport(ctx, id)
	return r, err
}

// BreakClock implements cluster.Breaker.
func (c *Cluster[H]) BreakClock(ctx context.Context, id string, f cluster.ClockFaults) (r cluster.Failpoints,
	err error) {
	if c.Options.Failpoints {
		return c.Control.BreakClock(ctx, id, f)
	}
	if err := c.On(id, "set the clock faults of", func(n *Node[H]) error { return n.Host.BreakClock(ctx, f) }); err != nil {
		return r, err
	}
	return c.Failpoints(ctx, id)
}

// A diskReporter is a Host that can report on its disk alone.
type diskReporter interface {
	DiskReport(ctx context.Context) (cluster.DiskReport, error)
}

// DiskReport implements cluster.DiskReporter. It does not take the node's lock.
func (c *Cluster[H]) DiskReport(ctx context.Context, id string) (cluster.DiskReport, error) {
	const verb = "inspect the disk of"
	n, err := c.find(id, verb)
	if err != nil {
		return cluster.DiskReport{}, err
	}
	host, ok := any(n.Host).(diskReporter)
	if !ok {
		return cluster.DiskReport{}, fmt.Errorf("%s: %s %s: %w", c.environment, verb, id, errors.ErrUnsupported)
	}
	return host.DiskReport(ctx)
}

// Failpoints implements cluster.Breaker.
func (c *Cluster[H]) Failpoints(ctx context.Context, id string) (r cluster.Failpoints, err error) {
	if c.Options.Failpoints {
		return c.Control.Failpoints(ctx, id)
	}
	err = c.On(id, "inspect the disk and clock of", func(n *Node[H]) (err error) {
		r, err = n.Host.Report(ctx)
		return err
	})
	return r, err
}
