//go:build linux

package packet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"coup/cluster"
)

// echoTimeout is the timeout for an echo. On a healthy link, one takes well under a millisecond.
const echoTimeout = 300 * time.Millisecond

// connections runs a TCP echo server for other agents, and keeps this agent's connections to theirs.
type connections struct {
	namespace *Namespace
	listener  net.Listener
	group     sync.WaitGroup

	mu       sync.Mutex
	accepted map[net.Conn]bool
	standing map[netip.Addr]*persistentConn
	closed   bool
}

// persistentConn is a long-lived connection to another agent.
type persistentConn struct {
	mu   sync.Mutex
	conn net.Conn
	word uint64 // the last sequence number sent
}

// openConnections listens in the calling thread's network namespace. The zero address stands for all.
func openConnections(address netip.Addr) (*connections, error) {
	namespace, err := here()
	if err != nil {
		return nil, err
	}
	c := &connections{namespace: namespace, accepted: map[net.Conn]bool{}, standing: map[netip.Addr]*persistentConn{}}
	if c.listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: address.AsSlice(), Port: ProbePort}); err != nil {
		return nil, errors.Join(fmt.Errorf("listen for connections: %w", err), namespace.Close())
	}
	c.group.Go(c.accept)
	return c, nil
}

func (c *connections) close() error {
	c.mu.Lock()
	c.closed = true
	err := errors.Join(c.listener.Close(), c.namespace.Close())
	for conn := range c.accepted {
		_ = conn.Close()
	}
	for _, s := range c.standing {
		_ = s.conn.Close()
	}
	c.mu.Unlock()
	c.group.Wait()
	return err
}

func (c *connections) accept() {
	for {
		conn, err := c.listener.Accept()
		if err != nil {
			return
		}
		c.mu.Lock()
		if c.closed {
			_ = conn.Close()
		} else {
			c.accepted[conn] = true
			c.group.Go(func() {
				_, _ = io.Copy(conn, conn)
				_ = conn.Close()
				c.mu.Lock()
				defer c.mu.Unlock()
				delete(c.accepted, conn)
			})
		}
		c.mu.Unlock()
	}
}

// dial connects from within the namespace.
func (c *connections) dial(ctx context.Context, to netip.Addr) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: echoTimeout}
	err = c.namespace.Do(func() (err error) {
		conn, err = dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(to, ProbePort).String())
		return err
	})
	return conn, err
}

// connectTimeout is the total time allowed for establishing a connection. On a busy machine, the first attempts may
// time out.
const connectTimeout = 3 * time.Second

// establish ensures that there is a working long-lived connection to an agent.
func (c *connections) establish(ctx context.Context, to netip.Addr) error {
	c.mu.Lock()
	s := c.standing[to]
	c.mu.Unlock()
	if s != nil {
		if s.echo() == cluster.Carries {
			return nil
		}
		_ = s.conn.Close()
	}
	conn, err := c.dial(ctx, to)
	for bound := time.Now().Add(connectTimeout); err != nil && passage(err) == cluster.Silent && ctx.Err() == nil &&
		time.Now().Before(bound); {
		conn, err = c.dial(ctx, to)
	}
	if err != nil {
		return fmt.Errorf("connect to %s: %w", to, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return errors.Join(net.ErrClosed, conn.Close())
	}
	c.standing[to] = &persistentConn{conn: conn}
	return nil
}

// probe tests a new connection if fresh is set, and the long-lived connection otherwise. It establishes the latter if
// it never existed, so that a partly injected fault can still be verified as healed.
func (c *connections) probe(ctx context.Context, to netip.Addr, fresh bool) (cluster.Passage, error) {
	if fresh {
		conn, err := c.dial(ctx, to)
		if err != nil {
			return passage(err), ctx.Err()
		}
		defer conn.Close()
		return (&persistentConn{conn: conn}).echo(), nil
	}
	c.mu.Lock()
	s := c.standing[to]
	c.mu.Unlock()
	if s == nil {
		if err := c.establish(ctx, to); err != nil {
			return passage(err), ctx.Err()
		}
		c.mu.Lock()
		s = c.standing[to]
		c.mu.Unlock()
	}
	return s.echo(), nil
}

// echo sends a sequence number and waits for its echo. Echoes of earlier attempts may arrive first.
func (s *persistentConn) echo() cluster.Passage {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.word++
	err := s.conn.SetDeadline(time.Now().Add(echoTimeout))
	if err == nil {
		_, err = s.conn.Write(binary.BigEndian.AppendUint64(nil, s.word))
	}
	for err == nil {
		var word [8]byte
		if _, err = io.ReadFull(s.conn, word[:]); err == nil && binary.BigEndian.Uint64(word[:]) == s.word {
			return cluster.Carries
		}
	}
	return passage(err)
}

// passage classifies a connection error as a timeout or a refusal.
func passage(err error) cluster.Passage {
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() && !errors.Is(err, syscall.ECONNREFUSED) {
		return cluster.Silent
	}
	return cluster.Refused
}
