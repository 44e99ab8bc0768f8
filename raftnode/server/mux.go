package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// split divides the connections of one listener between two servers: HTTP/2 goes to the gRPC server, and everything
// else to the HTTP server. For TLS connections, it performs the handshake and selects the server by ALPN.
type split struct {
	listener   net.Listener
	secured    *tls.Config // nil disables TLS; otherwise gRPC clients must use TLS
	clients    *connections
	grpc, http *half
}

// half is the listener of one of the servers. Closing it closes the shared listener.
type half struct {
	split  *split
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
	err    error // the error for Accept; set before closed is closed
}

// sniffTimeout is how long a client may take to send the first bytes.
const sniffTimeout = 5 * time.Second

// acceptPause is the delay after a temporary Accept error.
const acceptPause = 10 * time.Millisecond

func newSplit(l net.Listener, secured *tls.Config, clients *connections) *split {
	s := &split{listener: l, clients: clients}
	if secured != nil {
		s.secured = secured.Clone()
		s.secured.NextProtos = []string{"http/1.1", "h2"} // clients that speak both get HTTP/1.1
	}
	s.grpc, s.http = s.half(), s.half()
	go s.accept()
	return s
}

func (s *split) half() *half {
	return &half{split: s, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (s *split) accept() {
	for {
		c, err := s.listener.Accept()
		var temporary interface{ Temporary() bool }
		switch {
		case err == nil:
			if admitted, room := s.clients.admit(c); room {
				go s.sort(admitted)
			} else {
				c.Close()
			}
		case errors.As(err, &temporary) && temporary.Temporary():
			time.Sleep(acceptPause)
		default:
			s.grpc.end(err)
			s.http.end(err)
			return
		}
	}
}

// sort detects a connection's protocol from its first bytes, and passes it to the matching server.
func (s *split) sort(c *sniffed) {
	first := make([]byte, 3)
	c.SetReadDeadline(time.Now().Add(sniffTimeout))
	if _, err := io.ReadFull(c, first); err != nil {
		c.Close()
		return
	}
	c.SetReadDeadline(time.Time{})
	c.first = first
	c.idle.Store(false)
	to, sorted := s.http, net.Conn(c)
	switch {
	case s.secured != nil && first[0] == tlsHandshake:
		secured := tls.Server(c, s.secured)
		ctx, cancel := context.WithTimeout(context.Background(), sniffTimeout)
		err := secured.HandshakeContext(ctx)
		cancel()
		if err != nil {
			c.Close()
			return
		}
		if sorted = secured; secured.ConnectionState().NegotiatedProtocol == "h2" {
			to = s.grpc
		}
	case string(first) == "PRI" && s.secured != nil:
		c.Close()
		return
	case string(first) == "PRI":
		to = s.grpc
	}
	select {
	case to.conns <- sorted:
	case <-to.closed:
		c.Close()
	}
}

// tlsHandshake is the first byte of a connection that begins with TLS.
const tlsHandshake = 0x16

func (h *half) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, h.err
	}
}

func (h *half) end(err error) {
	h.once.Do(func() {
		h.err = err
		close(h.closed)
	})
}

func (h *half) Close() error {
	h.end(net.ErrClosed)
	return h.split.listener.Close()
}

func (h *half) Addr() net.Addr { return h.split.listener.Addr() }
