package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/container"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/rpc"
	"coup/docker/agent"
)

// A clockHelper is a helper that skews the clock of a container's programs from inside the container's PID namespace.
// It exits with the container, and restores the clock if coup exits.
type clockHelper struct {
	*assistant
	faults cluster.ClockFaults
}

// clockHelperOf returns the clock helper of a running container, and starts one if necessary.
func (r *run) clockHelperOf(ctx context.Context, b *instance) (*clockHelper, error) {
	if b.time != nil && !b.time.far.IsClosed() {
		return b.time, nil
	}
	h, err := r.startAssistant(ctx, agent.Clock, container.Config{Labels: r.with(map[string]string{labelNode: b.node})},
		container.HostConfig{PidMode: container.PidMode("container:" + b.id), AutoRemove: true,
			CapAdd: []string{"SYS_PTRACE", "DAC_OVERRIDE"}})
	if err != nil {
		return nil, fmt.Errorf("start the clock helper: %w", err)
	}
	b.time = &clockHelper{assistant: h}
	return b.time, nil
}

// breakClock changes the clocks of containers.
func (r *run) breakClock(ctx context.Context, f cluster.ClockFaults, all ...*instance) error {
	err := nodes.Each(all, func(b *instance) error {
		k, err := r.clockHelperOf(ctx, b)
		if err != nil {
			return err
		}
		if err = k.agent.Order(ctx, "Set", f); !cluster.IsClockRefusal(err) {
			k.faults = f
		}
		return err
	})
	if cluster.IsClockRefusal(err) && f != (cluster.ClockFaults{}) { // the node's other containers may have accepted
		if err := r.breakClock(ctx, cluster.ClockFaults{}, all...); err != nil {
			return err
		}
	}
	return err
}

// clockOf reads a container's clock. It returns the zero report if the container is not running.
func clockOf(ctx context.Context, r *run, b *instance) (c cluster.ClockReport, err error) {
	if b.life == nil || b.over() {
		return c, nil
	}
	if b.life.pid != 0 && (b.time == nil || b.time.far.IsClosed()) {
		// The container has this machine's clock. Disk faults ask for reports too, and must not wait for a helper.
		elapsed := time.Now().Round(0).Sub(b.life.begun)
		return cluster.ClockReport{True: elapsed, Seen: elapsed}, nil
	}
	k, err := r.clockHelperOf(ctx, b)
	if err != nil {
		return c, err
	}
	s, err := rpc.Call[agent.Sight](ctx, k.agent, "Look")
	return cluster.ClockReport{Faults: k.faults, True: s.True.Sub(b.life.begun), Seen: s.Seen.Sub(b.life.begun),
		Offset: s.Seen.Sub(s.True)}, err
}

// checkBreakable returns an error if the environment cannot break part of a node from outside the program.
func (r *run) checkBreakable(part cluster.Part, o cluster.Options) error {
	switch {
	case o.Failpoints:
		return errors.New("the program has failpoints")
	case part == cluster.Disk && r.disks != nil:
		return nil
	case part == cluster.Disk && r.client != nil:
		return errNoDiskServer
	case part == cluster.Disk:
		return r.environment.require(context.Background(), disks)
	}
	return r.environment.require(context.Background(), clocks)
}

var errNoDiskServer = errors.New("these containers need --disk-helper for that")

// ByMachine implements cluster.MachineBreaker.
func (c *containers) ByMachine(part cluster.Part) error { return c.checkBreakable(part, c.Options) }

// BreakClock implements nodes.Host.
func (n *node) BreakClock(ctx context.Context, f cluster.ClockFaults) error {
	return n.cluster.breakClock(ctx, f, &n.instance)
}

// Report implements nodes.Host.
func (n *node) Report(ctx context.Context) (r cluster.Failpoints, err error) {
	r.Clock, err = clockOf(ctx, &n.cluster.run, &n.instance)
	if n.volumes != nil { // a disk report does not require a readable clock
		r.Disk, err = n.volumes.report(ctx)
	}
	return r, err
}

// ByMachine implements cluster.MachineBreaker.
func (a *attached) ByMachine(part cluster.Part) error {
	if part == cluster.Disk && errors.Is(a.mixed, cluster.ErrDataOutOfReach) {
		return cmp.Or(a.checkBreakable(part, a.Options), a.mixed) // a volume would not help on every machine
	}
	if part == cluster.Disk && a.mixed != nil {
		return a.mixed
	}
	if part == cluster.Clock && a.sharedPIDs {
		return errors.New("a container shares its PID namespace, so other programs would be affected: remove `pid`")
	}
	return a.checkBreakable(part, a.Options)
}

// Close implements cluster.Cluster. It lets the helpers restore the clocks before it removes them.
func (a *attached) Close(ctx context.Context) error {
	bound, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	err := a.Every(func(n *nodes.Node[*guest]) error {
		for _, p := range n.Host.parts {
			if p.time == nil || p.time.far.IsClosed() {
				continue
			}
			_ = p.time.far.Close()
			if _, err := wait(bound, a.client, p.time.container); err != nil && !gone(err) {
				return fmt.Errorf("reset the clock of %s: %w", p.name, err)
			}
		}
		return nil
	})
	err = errors.Join(err, a.restoreVolumes(context.WithoutCancel(ctx)))
	a.restoreAddresses(bound)
	return errors.Join(err, a.saveServiceLogs(bound), a.run.Close(ctx))
}

// BreakClock implements nodes.Host.
func (n *guest) BreakClock(ctx context.Context, f cluster.ClockFaults) error {
	var all []*instance
	for _, p := range n.parts {
		all = append(all, &p.instance)
	}
	return n.cluster.breakClock(ctx, f, all...)
}

// Report implements nodes.Host.
func (n *guest) Report(ctx context.Context) (r cluster.Failpoints, err error) {
	r.Clock, err = clockOf(ctx, &n.cluster.run, &n.parts[0].instance)
	if n.cluster.disks != nil {
		r.Disk, err = n.DiskReport(ctx)
	}
	return r, err
}
