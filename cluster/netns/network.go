//go:build linux

package netns

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// bridgeName is the bridge in the run's own network namespace, where the clients are.
const bridgeName = "coup0"

var (
	bridgeAddress = netip.MustParsePrefix("10.77.0.1/24")
	// Without a fixed MAC address, a bridge takes the address of one of its ports, and changes it as ports come and go.
	bridgeHardware = net.HardwareAddr{0x02, 0x63, 0x6f, 0x75, 0x70, 0x01}
)

// maxPorts is the number of addresses for nodes and services.
const maxPorts = 240

// addressOf returns the IP address of a node, given its number (1 for n1).
func addressOf(number int) netip.Addr {
	a := bridgeAddress.Addr().As4()
	a[3] = byte(10 + number)
	return netip.AddrFrom4(a)
}

// A network is a bridge and the network namespaces attached to it.
type network struct {
	bridge *netlink.Bridge
	ports  []*port // node 1 first
	last   int     // the number of the latest port
}

// A port is one node's attachment to the network.
type port struct {
	*packet.Namespace
	current atomic.Pointer[netip.Addr] // see address
	link    string                     // name of the bridge's end of the veth pair
	agent   *packet.Agent
}

// newPort returns a port that is not plugged in yet.
func newPort(ns *packet.Namespace, address netip.Addr, link string) *port {
	p := &port{Namespace: ns, link: link}
	p.current.Store(&address)
	return p
}

// address returns the port's address, which changes if its node moves.
func (p *port) address() netip.Addr { return *p.current.Load() }

// newNetwork creates the bridge and the given number of ports. On error it also returns the partial network, which the
// caller must close.
func newNetwork(ports int) (*network, error) {
	n := &network{bridge: &netlink.Bridge{Name: bridgeName, HardwareAddr: bridgeHardware}}
	if err := netlink.LinkAdd(n.bridge); err != nil {
		return n, fmt.Errorf("create the bridge: %w", err)
	}
	if err := bringUp(n.bridge, bridgeAddress); err != nil {
		return n, err
	}
	for range ports {
		if _, err := n.add(); err != nil {
			return n, err
		}
	}
	return n, nil
}

// add creates another port. If that fails partway, close still cleans it up.
func (n *network) add() (*port, error) {
	ns, err := packet.NewNamespace()
	if err != nil {
		return nil, err
	}
	number := n.nextNumber()
	p := newPort(ns, addressOf(number), linkOf(number))
	n.ports = append(n.ports, p)
	return p, p.plug(n.bridge)
}

func linkOf(number int) string { return fmt.Sprintf("coup-n%d", number) }

// nextNumber returns a number whose address and link no port has.
func (n *network) nextNumber() int {
	n.last = nodes.FreeSlot(n.last+1, maxPorts, func(slot int) bool {
		return slices.ContainsFunc(n.ports, func(p *port) bool {
			return p.address() == addressOf(slot) || p.link == linkOf(slot)
		})
	})
	return n.last
}

// move gives a port another address.
func (n *network) move(p *port) error {
	next := addressOf(n.nextNumber())
	return p.Do(func() error {
		far, err := netlink.LinkByName("eth0")
		if err != nil {
			return fmt.Errorf("find the far end of %s: %w", p.link, err)
		}
		// The old address goes first, or it would take the new one of the same subnet with it.
		old := &net.IPNet{IP: p.address().AsSlice(), Mask: net.CIDRMask(bridgeAddress.Bits(), 32)}
		if err := netlink.AddrDel(far, &netlink.Addr{IPNet: old}); err != nil {
			return fmt.Errorf("remove the address %s: %w", p.address(), err)
		}
		p.current.Store(&next)
		return bringUp(far, netip.PrefixFrom(next, bridgeAddress.Bits()))
	})
}

func (p *port) plug(bridge *netlink.Bridge) error {
	pair := &netlink.Veth{
		Name: p.link, MasterIndex: bridge.Index,
		PeerName:      "eth0",
		PeerNamespace: netlink.NsFd(p.Fd()),
	}
	if err := netlink.LinkAdd(pair); err != nil {
		return fmt.Errorf("create the veth pair %s: %w", p.link, err)
	}
	if err := netlink.LinkSetUp(pair); err != nil {
		return fmt.Errorf("set %s up: %w", p.link, err)
	}
	return p.Do(func() error {
		if err := loopbackUp(); err != nil {
			return err
		}
		far, err := netlink.LinkByName("eth0")
		if err != nil {
			return fmt.Errorf("find the far end of %s: %w", p.link, err)
		}
		if err := linkLocal(far, p.address()); err != nil {
			return err
		}
		if err := bringUp(far, netip.PrefixFrom(p.address(), bridgeAddress.Bits())); err != nil {
			return err
		}
		p.agent, err = packet.New()
		return err
	})
}

// linkLocal assigns a link-local IPv6 address if the kernel supports IPv6. An automatically assigned address would be
// unusable for a second or two, during duplicate address detection.
func linkLocal(link netlink.Link, of netip.Addr) error {
	if _, err := os.Stat("/proc/sys/net/ipv6"); err != nil {
		return nil
	}
	const none = 1 // IN6_ADDR_GEN_MODE_NONE
	if err := netlink.LinkSetIP6AddrGenMode(link, none); err != nil {
		return fmt.Errorf("disable automatic addresses on %s: %w", link.Attrs().Name, err)
	}
	ip := append(net.IP{0xfe, 0x80, 11: 0}, of.AsSlice()...)
	if err := netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: ip, Mask: net.CIDRMask(64, 128)},
		Flags: unix.IFA_F_NODAD}); err != nil {
		return fmt.Errorf("give %s the address %s: %w", link.Attrs().Name, ip, err)
	}
	return nil
}

func bringUp(link netlink.Link, address netip.Prefix) error {
	ip := &net.IPNet{IP: address.Addr().AsSlice(), Mask: net.CIDRMask(address.Bits(), 32)}
	if err := netlink.AddrAdd(link, &netlink.Addr{IPNet: ip}); err != nil {
		return fmt.Errorf("give %s the address %s: %w", link.Attrs().Name, address, err)
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("set %s up: %w", link.Attrs().Name, err)
	}
	return nil
}

// close removes the network. It is safe to call more than once.
func (n *network) close() error {
	var failures []error
	for _, p := range n.ports {
		failures = append(failures, p.unplug())
	}
	n.ports = nil
	return errors.Join(append(failures, remove(bridgeName))...)
}

// drop removes one port.
func (n *network) drop(p *port) error {
	n.ports = slices.DeleteFunc(n.ports, func(other *port) bool { return other == p })
	return p.unplug()
}

func (p *port) unplug() (err error) {
	if p.agent != nil {
		err = p.agent.Close()
	}
	return errors.Join(err, remove(p.link), p.Close())
}

// remove deletes a network interface if it exists.
func remove(name string) error {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return nil
}
