package runner

import (
	"context"

	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
	"coup/workload"
)

// A renewable is a systems.Connection that can be replaced when the cluster starts again on empty disks. A connection
// may remember that it has set the cluster up, for example that it has created a table or a stream.
type renewable struct {
	connect func() (systems.Connection, error)
	current systems.Connection
}

// renew replaces the connection. It must not be called while the connection is in use, or after Client.
func (c *renewable) renew() error {
	next, err := c.connect()
	if err != nil {
		return err
	}
	if c.current != nil {
		c.current.Close()
	}
	c.current = next
	return nil
}

func (c *renewable) Client() workload.Client { return c.current.Client() }
func (c *renewable) Close()                  { c.current.Close() }

func (c *renewable) Observe(ctx context.Context, node cluster.Node) record.Observation {
	return c.current.Observe(ctx, node)
}

// reconnectClients replaces the connections that the clients share, if the system has any.
func (c *renewable) reconnectClients() {
	if pool, shared := c.current.(interface{ Reconnect() }); shared {
		pool.Reconnect()
	}
}
