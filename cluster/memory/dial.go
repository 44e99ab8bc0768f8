package memory

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"
)

// synTimeouts are the times that Linux waits for the response to each SYN before it gives up.
var synTimeouts = []time.Duration{1, 1, 1, 1, 1, 2, 4, 8, 16, 32, 64}

// Dial returns the equivalent of net.Dialer.DialContext for a host.
func (n *Network) Dial(from string) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) { return n.dial(ctx, from, address) }
}

func (n *Network) dial(ctx context.Context, from, address string) (net.Conn, error) {
	name, port, err := parseAddress(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	if isWildcard(name) {
		name = "localhost"
	}
	to, source := name, from
	if local := loopback(name); local != "" {
		to, source, name = from, local, local
	}
	remote := tcpAddr(name, port)
	c, err := n.connect(ctx, from, to, name, tcpAddr(source, 0), remote)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: remote, Err: err}
	}
	return c, nil
}

// connect does the handshake between two hosts. name is the address of the host to that was dialed.
func (n *Network) connect(ctx context.Context, from, to, name string, local, remote *net.TCPAddr) (*conn, error) {
	if err := n.roundTrip(ctx, from, to); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.host(to).listener(name, remote.Port)
	if l == nil {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	local.Port = n.host(from).ephemeralPort()
	client, server := n.newConn(from, to, local, remote), n.newConn(to, from, remote, local)
	client.peer, server.peer = server, client
	if from == clients {
		client.probes = l
	}
	l.backlog = append(l.backlog, server)
	l.changed.Signal()
	return client, nil
}

// roundTrip waits until a SYN and its response have both crossed the network.
func (n *Network) roundTrip(ctx context.Context, from, to string) error {
	for _, timeout := range synTimeouts {
		n.mu.Lock()
		resumed := n.host(from).resumed
		n.mu.Unlock()
		if resumed != nil {
			select {
			case <-resumed:
			case <-ctx.Done():
			}
		}
		n.mu.Lock()
		there, back := n.link(from, to), n.link(to, from)
		dropped, takes := there.drops() || back.drops(), n.latency(there)+n.latency(back)
		n.mu.Unlock()
		if !dropped {
			return sleep(ctx, takes)
		}
		if err := sleep(ctx, timeout*time.Second); err != nil {
			return err
		}
	}
	return os.NewSyscallError("connect", syscall.ETIMEDOUT)
}

// sleep waits for d. If ctx ends first, it returns the error that package net returns for that.
func sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return dialTimeout{}
	}
	return ctx.Err()
}

// dialTimeout is the error of a dial whose deadline has passed.
type dialTimeout struct{}

func (dialTimeout) Error() string   { return "i/o timeout" }
func (dialTimeout) Timeout() bool   { return true }
func (dialTimeout) Temporary() bool { return true }
func (dialTimeout) Is(err error) bool {
	return err == context.DeadlineExceeded || err == os.ErrDeadlineExceeded
}
