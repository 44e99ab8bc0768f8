package docker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
)

// subnets is the number of candidate subnets for a run's network.
const subnets = 64

// createNetwork creates a bridge network on a private /24 that neither the daemon nor this machine uses.
func createNetwork(ctx context.Context, c *client.Client, name string, labels map[string]string) (id string,
	subnet netip.Prefix, err error) {
	var refusals []error
	for i := range subnets {
		subnet := candidate(i)
		if overlapsLocalSubnet(subnet) {
			continue
		}
		made, err := c.NetworkCreate(context.WithoutCancel(ctx), name, client.NetworkCreateOptions{
			Driver: "bridge", Labels: labels,
			IPAM: &network.IPAM{Driver: "default",
				Config: []network.IPAMConfig{{Subnet: subnet, Gateway: subnet.Addr().Next()}}},
		})
		if err == nil {
			return made.ID, subnet, nil
		}
		if !subnetInUse(err) {
			return "", netip.Prefix{}, fmt.Errorf("docker: create the network %s: %w", name, err)
		}
		refusals = append(refusals, err)
	}
	return "", netip.Prefix{}, fmt.Errorf("docker: no free subnet for the network %s among the %d starting at %s: %w", name,
		subnets, candidate(0), errors.Join(refusals...))
}

// subnetInUse reports whether the daemon rejected a subnet because another network uses it.
func subnetInUse(err error) bool {
	text := strings.ToLower(err.Error())
	return strings.Contains(text, "overlap") || strings.Contains(text, "already used") ||
		strings.Contains(text, "is being used")
}

// candidate returns the subnet for an attempt, counting up from 10.77.64.0/24.
func candidate(attempt int) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 77, byte(64 + attempt), 0}), 24)
}

// routed reports whether this machine can reach a container by its address. That requires a local daemon and an
// interface in the container's network. Otherwise the address may belong to an unrelated host.
func routed(c *client.Client, address netip.Addr) bool {
	return runtime.GOOS == "linux" && strings.HasPrefix(c.DaemonHost(), "unix://") &&
		overlapsLocalSubnet(netip.PrefixFrom(address, address.BitLen()))
}

// overlapsLocalSubnet reports whether subnet overlaps the subnet of any of this machine's interfaces.
func overlapsLocalSubnet(subnet netip.Prefix) bool {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, a := range addresses {
		if used, err := netip.ParsePrefix(a.String()); err == nil && used.Masked().Overlaps(subnet) {
			return true
		}
	}
	return false
}

// addressOf returns the IP address of a node, given its number (1 for n1).
func addressOf(subnet netip.Prefix, number int) netip.Addr {
	a := subnet.Addr().As4()
	a[3] = byte(10 + number)
	return netip.AddrFrom4(a)
}
