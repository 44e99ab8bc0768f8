package docker

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"coup/cluster"
	"coup/cluster/packet"
)

// Cut implements cluster.Partitioner. It also blocks the links' traffic through published ports.
func (a *attached) Cut(ctx context.Context, links []cluster.Link) error {
	if err := a.Network.Cut(ctx, links); err != nil {
		return err
	}
	if err := a.guardCuts(ctx); err != nil {
		return errors.Join(err, a.Restore(context.WithoutCancel(ctx), links))
	}
	a.caveats.noteCut(links)
	return nil
}

// Restore implements cluster.Partitioner.
func (a *attached) Restore(ctx context.Context, links []cluster.Link) error {
	err := a.Network.Restore(ctx, links)
	a.caveats.noteRestored(links)
	return errors.Join(err, a.guardCuts(ctx))
}

func (a *attached) guardCuts(ctx context.Context) error {
	blocked, err := a.GuardCuts(ctx)
	a.caveats.noteBlocked(blocked)
	return err
}

// publishedPorts returns the ports of the Docker host that lead to a container.
func publishedPorts(c container.InspectResponse) (all []packet.PublishedPort) {
	for port, bindings := range c.NetworkSettings.Ports {
		for _, b := range bindings {
			number, err := strconv.ParseUint(b.HostPort, 10, 16)
			p := packet.PublishedPort{Port: uint16(number), UDP: port.Proto() == network.UDP}
			if !b.HostIP.IsUnspecified() && !b.HostIP.IsLoopback() { // Docker Desktop lets containers reach the latter
				p.Address = b.HostIP
			}
			if err == nil && !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	return all
}

// gatewaysOf returns the Docker host's addresses in a container's networks.
func gatewaysOf(c container.InspectResponse) (all []netip.Addr) {
	for _, n := range c.NetworkSettings.Networks {
		if n != nil {
			all = append(all, n.Gateway, n.IPv6Gateway)
		}
	}
	return slices.DeleteFunc(all, func(a netip.Addr) bool { return !a.IsValid() })
}
