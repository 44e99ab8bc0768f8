package packet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// The rules of a guard have one of these kinds, followed by the guard's number.
const (
	guardDirect    = "guard-direct-"
	guardPublished = "guard-published-"
)

// guardChain returns a chain that sees packets before a cut drops them.
func guardChain(name string, hook *nftables.ChainHook) *nftables.Chain {
	c := chain(nftables.TableFamilyINet, name, hook)
	c.Priority = new(*c.Priority - 1)
	return c
}

// SetGuard replaces the agent's guard, and returns what the previous one has counted. It adds the new rules first, so
// that a link that stays cut is never open.
func (a *Agent) SetGuard(_ context.Context, g Guard) (blocked Blocked, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	interfaces, err := a.queues.interfaces()
	if err != nil {
		return blocked, err
	}
	nearby := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	for _, subnets := range interfaces {
		nearby = append(nearby, subnets...)
	}
	r := a.rules
	previous, err := r.list()
	if err != nil {
		return blocked, err
	}
	r.guards++
	anyone := []Peer{{netip.IPv4Unspecified()}}
	for kind, lines := range map[string][]line{guardDirect: r.countPeers(g), guardPublished: r.dropPublished(g, nearby)} {
		if err := r.add(fmt.Sprint(kind, r.guards), anyone, func(Peer) []line { return lines }); err != nil {
			return blocked, err
		}
	}
	for _, rule := range previous {
		switch {
		case strings.HasPrefix(rule.kind, guardDirect):
			blocked.Direct += rule.packets
		case strings.HasPrefix(rule.kind, guardPublished):
			blocked.Published += rule.packets
		default:
			continue
		}
		if r.made[rule.purpose] != nil {
			err = errors.Join(err, r.remove(rule.kind, anyone))
		}
	}
	return blocked, err
}

// countPeers returns the rules that count the TCP and UDP packets of a guard's peers.
func (r *rules) countPeers(g Guard) (all []line) {
	noProbe := slices.Concat(comparePort(sourcePort, expr.CmpOpNeq, ProbePort),
		comparePort(destinationPort, expr.CmpOpNeq, ProbePort))
	for _, peer := range g.Peers {
		for _, udp := range []bool{false, true} {
			all = append(all, line{r.guardIn,
				slices.Concat(isFrom(peer), isTransport(udp), noProbe, []expr.Any{&expr.Counter{}})})
		}
	}
	return all
}

// dropPublished returns the rules for a guard's ports. Apart from the gateways, an address in a nearby subnet is not
// the host's, and may have an unrelated port with the same number.
func (r *rules) dropPublished(g Guard, nearby []netip.Prefix) (all []line) {
	add := func(c *nftables.Chain, p PublishedPort, offset uint32, is func(netip.Addr) []expr.Any) {
		var hosts [][]expr.Any
		if p.Address.IsValid() {
			hosts = append(hosts, is(p.Address))
		} else {
			hosts = append(hosts, isOutside(nearby, true, is), isOutside(nearby, false, is))
			for _, gateway := range g.Gateways {
				hosts = append(hosts, is(gateway))
			}
		}
		for _, host := range hosts {
			all = append(all, line{c, slices.Concat(isTransport(p.UDP), comparePort(offset, expr.CmpOpEq, p.Port), host,
				[]expr.Any{&expr.Counter{}, drop})})
		}
	}
	for _, p := range g.To {
		add(r.guardOut, p, destinationPort, isTo)
	}
	for _, p := range g.From {
		add(r.guardIn, p, sourcePort, isFrom)
	}
	return all
}

// isOutside matches the packets of one IP version whose address is in none of the subnets. is is isFrom or isTo.
func isOutside(subnets []netip.Prefix, ipv4 bool, is func(netip.Addr) []expr.Any) (all []expr.Any) {
	for _, subnet := range subnets {
		first := subnet.Masked().Addr()
		if first.Is4() != ipv4 {
			continue
		}
		equal := is(first)
		mask := net.CIDRMask(subnet.Bits(), first.BitLen())
		all = append(all, equal[:len(equal)-1]...) // loads the address
		all = append(all,
			&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))},
			&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: first.AsSlice()})
	}
	return all
}

// isTransport is "meta l4proto udp" or "meta l4proto tcp".
func isTransport(udp bool) []expr.Any {
	if !udp {
		return isTCP
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_UDP}},
	}
}

// comparePort compares the port at an offset of a TCP or UDP header.
func comparePort(offset uint32, op expr.CmpOp, port uint16) []expr.Any {
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2},
		&expr.Cmp{Op: op, Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)},
	}
}
