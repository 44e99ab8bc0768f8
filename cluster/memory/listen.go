package memory

import (
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
)

// The range of ephemeral ports on Linux.
const (
	firstEphemeralPort = 32768
	ephemeralPorts     = 28232
)

// parseAddress splits an address into its host and port.
func parseAddress(address string) (host string, port int, err error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil || service == "" {
		return host, 0, err
	}
	if port, err = strconv.Atoi(service); err != nil {
		return "", 0, unsupported("look up the port name %q", service)
	}
	if port < 0 || port > 65535 {
		return "", 0, &net.AddrError{Err: "invalid port", Addr: service}
	}
	return host, port, nil
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// loopback returns the canonical form of a loopback address, and "" for any other host. Nodes have addresses in
// 127.77.0.0/16, which therefore does not count.
func loopback(host string) string {
	if host == "localhost" {
		return "127.0.0.1"
	}
	if ip := net.ParseIP(host); ip.IsLoopback() && !clusterNetwork.Contains(ip) {
		return ip.String()
	}
	return ""
}

func tcpAddr(host string, port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.ParseIP(host), Port: port}
}

// ephemeralPort returns a port on which the host does not listen.
func (s *sockets) ephemeralPort() int {
	for {
		s.ports++
		port := firstEphemeralPort + s.ports%ephemeralPorts
		if !slices.ContainsFunc(s.listeners, func(l *listener) bool { return l.addr.Port == port }) {
			return port
		}
	}
}

// listener returns the listener that serves an address of the host, or any address if bound is "". It returns nil if
// there is none.
func (s *sockets) listener(bound string, port int) *listener {
	for _, l := range s.listeners {
		if l.addr.Port == port && (l.bound == "" || bound == "" || l.bound == bound) {
			return l
		}
	}
	return nil
}

// Listen is net.Listen on a host.
func (n *Network) Listen(host, address string) (net.Listener, error) {
	bound, port, err := parseAddress(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	addr := tcpAddr(bound, port)
	fail := func(errno syscall.Errno) (net.Listener, error) {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: addr, Err: os.NewSyscallError("bind", errno)}
	}
	switch {
	case isWildcard(bound):
		bound, addr.IP = "", net.IPv6unspecified
	case loopback(bound) != "":
		bound = loopback(bound)
		addr.IP = net.ParseIP(bound)
	case bound != host:
		return fail(syscall.EADDRNOTAVAIL)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.host(host)
	if port == 0 {
		addr.Port = s.ephemeralPort()
	} else if s.listener(bound, port) != nil {
		return fail(syscall.EADDRINUSE)
	}
	l := &listener{net: n, host: s, bound: bound, addr: addr}
	l.changed.L = &n.mu
	s.listeners = append(s.listeners, l)
	return l, nil
}

// A listener is a listening socket. The network's mutex guards it.
type listener struct {
	net     *Network
	host    *sockets
	bound   string // the address that it is bound to; "" for all addresses of the host
	addr    *net.TCPAddr
	changed sync.Cond
	backlog []*conn
	closed  bool
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	for !l.closed && (len(l.backlog) == 0 || l.host.resumed != nil) {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	c := l.backlog[0]
	l.backlog = slices.Delete(l.backlog, 0, 1)
	return c, nil
}

// withdraw discards a connection that has not been accepted yet, and reports whether it could. coup probes each node's
// port ten times a second with a connection that it closes at once, and serving those would slow the run down.
func (l *listener) withdraw(c *conn) bool {
	i := slices.Index(l.backlog, c)
	if i >= 0 {
		l.backlog = slices.Delete(l.backlog, i, i+1)
		delete(c.host.conns, c.id)
	}
	return i >= 0
}

// Close implements [net.Listener].
func (l *listener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	l.close()
	return nil
}

// close stops listening, and resets the connections that were not accepted.
func (l *listener) close() {
	l.closed = true
	l.host.listeners = slices.DeleteFunc(l.host.listeners, func(other *listener) bool { return other == l })
	for _, c := range l.backlog {
		c.sendReset()
		c.close()
	}
	l.backlog = nil
	l.changed.Broadcast()
}

// Addr implements [net.Listener].
func (l *listener) Addr() net.Addr { return l.addr }
