package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/rpc"
	"coup/internal/process"
)

func (c *hosts) Reboots() error {
	return offers(c.abilities, rebooting)
}

func (c *hosts) Slows() error {
	if to := cluster.TraitsOf(c).Attached; to != nil && to.Data == "" {
		return errors.New(`to know which disk has the data: set data = "/its/directory" in the system file`)
	}
	return offers(c.abilities, slowing)
}

// shutdownTimeout is how long to wait for the session to end after a reboot request.
const shutdownTimeout = 20 * time.Second

func (c *hosts) Reboot(ctx context.Context, id string) error {
	return c.On(id, "restart the machine of", func(of *nodes.Node[*node]) error {
		n := of.Host
		if n.down {
			return errors.New("it is already down")
		}
		if err := errors.Join(n.setReachable(false), c.network.Lose(ctx, id)); err != nil {
			return err
		}
		n.leaving.Store(true)
		ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
		defer cancel()
		var refused *rpc.Failure
		if err := n.agent.Order(ctx, "Reboot"); errors.As(err, &refused) {
			return err
		}
		// The machine may go down without closing the connection, which only the timeout detects.
		select {
		case <-n.far.CloseChan():
		case <-ctx.Done():
		}
		_ = n.ssh.Process.Kill()
		_ = n.far.Close()
		n.down = true
		return nil
	})
}

// reconnectDelay is the delay between attempts to reach a rebooting machine.
const reconnectDelay = time.Second

// reconnect waits until the node's machine is back, and reapplies the active network faults there.
func (n *node) reconnect(ctx context.Context) error {
	c := n.cluster
	for {
		m, err := startAgent(ctx, n.name, true, func() {})
		switch {
		case err == nil && m.about.Boot == n.about.Boot:
			return errors.Join(fmt.Errorf("%s was asked to reboot, but did not", n.name), m.close(ctx))
		case err == nil && !m.about.Resumed:
			return errors.Join(fmt.Errorf("%s has lost %s in the reboot: it must be on a persistent disk", n.name,
				m.about.Folder), m.close(ctx))
		case err == nil && m.about.Address != n.about.Address:
			return errors.Join(fmt.Errorf("%s came back with another address, %s", n.name, m.about.Address), m.close(ctx))
		case err == nil:
			c.fleet.replace(n.machine, m)
			c.mu.Lock()
			n.machine = m
			c.mu.Unlock()
			n.down = false
			n.boots++
			go c.watch(m)
			return c.network.Return(ctx, n.id, n.Member(), settleTimeout)
		}
		if process.Sleep(ctx, reconnectDelay) != nil {
			return fmt.Errorf("%s is not back yet: %w", n.name, err)
		}
	}
}

// pids is the kernel's upper limit for PIDs. State adds it once per reboot, so that processes from different boots
// never appear to have the same PID.
const pids = 1 << 22

func (n *node) State(ctx context.Context) (cluster.ProcessState, error) {
	if n.down {
		return cluster.ProcessState{State: "dead"}, nil
	}
	s, err := rpc.Call[cluster.ProcessState](ctx, n.agent, "State")
	if s.PID > 0 {
		s.PID += n.boots * pids
	}
	return s, err
}
