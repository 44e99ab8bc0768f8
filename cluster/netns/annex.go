//go:build linux

package netns

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"coup/cluster/packet"
)

// An annex is a further network with the same addresses as the run's network. Clients reach its nodes through proxies
// on loopback addresses of the run's own namespace.
type annex struct {
	number    byte
	hub       *packet.Namespace // has the bridge
	network   *network
	listeners map[netip.AddrPort]net.Listener // by the address that they forward to
}

var annexes atomic.Uint32

func newAnnex() (a *annex, err error) {
	a = &annex{number: byte(1 + annexes.Add(1)%254), listeners: map[netip.AddrPort]net.Listener{}}
	if a.hub, err = packet.NewNamespace(); err != nil {
		return nil, err
	}
	if err = a.hub.Do(func() (err error) { a.network, err = newNetwork(0); return err }); err != nil {
		return nil, errors.Join(err, a.close())
	}
	return a, nil
}

// front returns the address of a node's proxies.
func (a *annex) front(node netip.Addr) netip.Addr {
	return netip.AddrFrom4([4]byte{127, a.number, 0, node.As4()[3]})
}

// port returns the port with an address. The first call creates it.
func (a *annex) port(address netip.Addr) (*port, error) {
	for _, p := range a.network.ports {
		if p.address() == address {
			return p, nil
		}
	}
	ns, err := packet.NewNamespace()
	if err != nil {
		return nil, err
	}
	p := newPort(ns, address, fmt.Sprint("coup-", address.As4()[3]))
	a.network.ports = append(a.network.ports, p)
	return p, a.hub.Do(func() error { return p.plug(a.network.bridge) })
}

// expose gives each of a node's TCP ports a proxy, unless it has one.
func (a *annex) expose(address netip.Addr, tcpPorts []int) error {
	for _, number := range tcpPorts {
		to := netip.AddrPortFrom(address, uint16(number))
		if a.listeners[to] != nil {
			continue
		}
		listener, err := net.Listen("tcp", netip.AddrPortFrom(a.front(address), to.Port()).String())
		if err != nil {
			return err
		}
		a.listeners[to] = listener
		go a.proxy(listener, to.String())
	}
	return nil
}

// dial connects to a node. The address must be numeric, so that the socket is created on the calling thread.
func (a *annex) dial(ctx context.Context, network, address string) (connection net.Conn, err error) {
	err = a.hub.Do(func() (err error) {
		connection, err = (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, address)
		return err
	})
	return connection, err
}

func (a *annex) proxy(listener net.Listener, to string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			server, err := a.dial(context.Background(), "tcp", to)
			if err != nil {
				return
			}
			defer server.Close()
			go func() {
				_, _ = io.Copy(server, client)
				_ = server.(*net.TCPConn).CloseWrite()
			}()
			_, _ = io.Copy(client, server)
		}()
	}
}

func (a *annex) close() (err error) {
	for _, listener := range a.listeners {
		err = errors.Join(err, listener.Close())
	}
	if a.network != nil {
		err = errors.Join(err, a.hub.Do(a.network.close))
	}
	return errors.Join(err, a.hub.Close())
}
