// Package relay tunnels TCP connections to the ports of another machine or container through the standard streams of a
// process that runs there. That process calls [Serve], and coup connects to it with a [Tunnel].
package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"time"

	"github.com/hashicorp/yamux"
)

// Control is a pseudo-port. Connections to it are handled by the far end itself instead of being forwarded.
const Control = 0

// Serve runs the far end of a Tunnel on this process's standard streams. Each stream begins with a port number, which
// Serve dials on the loopback address and, failing that, on the others. It passes streams for Control to control. It
// returns when the near end has closed.
func Serve(ctx context.Context, control func(net.Conn), others ...netip.Addr) error {
	session, err := yamux.Server(standardStreams{}, quiet())
	if err != nil {
		return err
	}
	defer session.Close()
	defer context.AfterFunc(ctx, func() { _ = session.Close() })()
	for {
		stream, err := session.Accept()
		if errors.Is(err, io.EOF) || errors.Is(err, yamux.ErrSessionShutdown) {
			return nil
		}
		if err != nil {
			return err
		}
		go func() {
			var port uint16
			if binary.Read(stream, binary.BigEndian, &port) != nil {
				_ = stream.Close()
				return
			}
			if port == Control && control != nil {
				control(stream)
				return
			}
			defer stream.Close()
			for _, at := range append([]netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}, others...) {
				if conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(netip.AddrPortFrom(at, port))); err == nil {
					join(conn, stream)
					return
				}
			}
		}()
	}
}

// ServeHTTP is like Serve, but serves HTTP on the Control port.
func ServeHTTP(ctx context.Context, control http.Handler, others ...netip.Addr) error {
	arrived := make(conns)
	server := &http.Server{Handler: control, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(arrived) }() // it ends with this process
	return Serve(ctx, func(c net.Conn) { arrived <- c }, others...)
}

// conns is a net.Listener that accepts connections from a channel. It is never closed.
type conns chan net.Conn

func (c conns) Accept() (net.Conn, error) { return <-c, nil }
func (c conns) Close() error              { return nil }
func (c conns) Addr() net.Addr            { return &net.UnixAddr{Name: "coup", Net: "unix"} }

// standardStreams reads from os.Stdin and writes to os.Stdout.
type standardStreams struct{}

func (standardStreams) Read(b []byte) (int, error)  { return os.Stdin.Read(b) }
func (standardStreams) Write(b []byte) (int, error) { return os.Stdout.Write(b) }
func (standardStreams) Close() error                { return os.Stdin.Close() }

// A Tunnel is the near end of a relay. Closing it closes all connections that it carries.
type Tunnel struct{ *yamux.Session }

// NewTunnel returns a Tunnel over the standard streams of a relay process. It takes ownership of streams.
func NewTunnel(streams io.ReadWriteCloser) (*Tunnel, error) {
	session, err := yamux.Client(streams, quiet())
	if err != nil {
		return nil, errors.Join(err, streams.Close())
	}
	return &Tunnel{session}, nil
}

// HTTP returns a client for the HTTP server on the far end's Control port.
func (t *Tunnel) HTTP() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext:        func(context.Context, string, string) (net.Conn, error) { return t.Dial(Control) },
		DisableCompression: true,
	}}
}

// Forward forwards each connection that near accepts to a port at the far end, until near is closed.
func Forward(near net.Listener, port uint16, far func() (*Tunnel, error)) {
	for {
		conn, err := near.Accept()
		if err != nil {
			return
		}
		go func() {
			if t, err := far(); err != nil || t.Carry(conn, port) != nil {
				_ = conn.Close() // this signals the failure to the client
			}
		}()
	}
}

// Carry forwards conn to a port at the far end until either side closes.
func (t *Tunnel) Carry(conn net.Conn, port uint16) error {
	defer conn.Close()
	stream, err := t.Dial(port)
	if err != nil {
		return err
	}
	join(conn, stream)
	return nil
}

// Dial connects to a port at the far end. If nothing listens there, the connection is closed immediately.
func (t *Tunnel) Dial(port uint16) (net.Conn, error) {
	stream, err := t.Open()
	if err != nil {
		return nil, err
	}
	if err := binary.Write(stream, binary.BigEndian, port); err != nil {
		return nil, errors.Join(err, stream.Close())
	}
	return stream, nil
}

// join copies data in both directions, and closes both connections when either ends.
func join(a, b net.Conn) {
	done := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{a, b}, {b, a}} {
		go func() {
			_, _ = io.Copy(way[0], way[1])
			done <- struct{}{}
		}()
	}
	<-done
	_, _ = a.Close(), b.Close()
	<-done
}

func quiet() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard // the standard streams belong to the connection
	return c
}
