package sshhosts

import (
	"context"
	"errors"

	"coup/cluster"
	"coup/cluster/rpc"
)

// ByMachine implements cluster.MachineBreaker. Every machine must have the capability.
func (c *hosts) ByMachine(part cluster.Part) error {
	if c.Options.Failpoints {
		return errors.New("the program has failpoints")
	}
	return offers(c.abilities, map[cluster.Part]string{cluster.Disk: power, cluster.Clock: clocks}[part])
}

// BreakDisk implements nodes.Host.
func (n *node) BreakDisk(ctx context.Context, f cluster.DiskFaults) error {
	return n.agent.Order(ctx, "BreakDisk", f)
}

// BreakClock implements nodes.Host.
func (n *node) BreakClock(ctx context.Context, f cluster.ClockFaults) error {
	return n.agent.Order(ctx, "BreakClock", f)
}

// Report implements nodes.Host.
func (n *node) Report(ctx context.Context) (cluster.Failpoints, error) {
	return rpc.Call[cluster.Failpoints](ctx, n.agent, "Report")
}

// DiskReport implements nodes.DiskReporter.
func (n *node) DiskReport(ctx context.Context) (cluster.DiskReport, error) {
	return rpc.Call[cluster.DiskReport](ctx, n.agent, "DiskReport")
}
