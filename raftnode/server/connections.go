package server

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// connections tracks all client connections. At the limit, it closes an idle connection of the client that has the
// most, so that no client can lock others out by leaving connections open.
type connections struct {
	most int64
	// patience is how long a connection with a request in progress may be silent before it counts as idle.
	patience time.Duration
	begun    time.Time
	open     atomic.Int64

	mu  sync.Mutex
	all map[*sniffed]struct{}
}

// spareConnections is the number of connections accepted beyond the limit while all others are in use. Each serves a
// single admin request or health check.
const spareConnections = 32

func newConnections(most int, patience time.Duration) *connections {
	return &connections{most: int64(most), patience: patience, begun: time.Now(), all: make(map[*sniffed]struct{})}
}

// admit registers a connection. It returns false if there is no room for it.
func (c *connections) admit(conn net.Conn) (*sniffed, bool) {
	s := &sniffed{Conn: conn, among: c}
	s.host, _, _ = net.SplitHostPort(conn.RemoteAddr().String())
	s.idle.Store(true) // until its first bytes arrive
	s.moved()
	c.mu.Lock()
	var unused *sniffed
	if int64(len(c.all)) >= c.most {
		if unused = c.unused(); unused == nil {
			if int64(len(c.all)) >= c.most+spareConnections {
				c.mu.Unlock()
				return nil, false
			}
			s.spare = true
		} else {
			delete(c.all, unused)
		}
	}
	c.all[s] = struct{}{}
	c.mu.Unlock()
	c.open.Add(1)
	if unused != nil {
		unused.Close()
	}
	return s, true
}

// unused selects a connection to evict: the longest-idle connection of the client that has the most idle connections.
// It returns nil if none is idle. c.mu must be held.
func (c *connections) unused() (found *sniffed) {
	type client struct {
		count  int
		oldest *sniffed
		since  int64
	}
	clients := make(map[string]client)
	most, now := 0, int64(time.Since(c.begun))
	for s := range c.all {
		since := s.last.Load()
		if !s.idle.Load() && now-since <= int64(c.patience) {
			continue
		}
		of := clients[s.host]
		if of.count++; of.oldest == nil || since < of.since {
			of.oldest, of.since = s, since
		}
		clients[s.host] = of
		if of.count > most {
			most = of.count
		}
	}
	for _, of := range clients {
		if of.count == most {
			return of.oldest
		}
	}
	return nil
}

func (c *connections) forget(s *sniffed) {
	c.open.Add(-1)
	c.mu.Lock()
	delete(c.all, s)
	c.mu.Unlock()
}

// sniffed is a client connection whose first bytes were read to detect its protocol. Read replays them.
type sniffed struct {
	net.Conn
	first []byte
	among *connections
	host  string       // the client's host
	idle  atomic.Bool  // no request is known to be in progress
	last  atomic.Int64 // time of the last read or write, in nanoseconds since among.begun
	spare bool
	once  sync.Once
}

func (c *sniffed) moved() { c.last.Store(int64(time.Since(c.among.begun))) }

func (c *sniffed) Close() error {
	c.once.Do(func() { c.among.forget(c) })
	return c.Conn.Close()
}

func (c *sniffed) Read(p []byte) (int, error) {
	if len(c.first) > 0 {
		n := copy(p, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p)
	c.moved()
	return n, err
}

func (c *sniffed) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.moved()
	return n, err
}

// sniffedOf returns the *sniffed underlying c, unwrapping TLS if necessary, or nil.
func sniffedOf(c net.Conn) *sniffed {
	if secured, ok := c.(*tls.Conn); ok {
		c = secured.NetConn()
	}
	s, _ := c.(*sniffed)
	return s
}

// noteState is the http.Server's ConnState hook. It tracks whether a connection is idle.
func noteState(c net.Conn, state http.ConnState) {
	if s := sniffedOf(c); s != nil {
		s.idle.Store(state == http.StateIdle)
	}
}

type spareKey struct{}

// markSpare is the http.Server's ConnContext hook. It marks the context of a spare connection, for isSpare.
func markSpare(ctx context.Context, c net.Conn) context.Context {
	if s := sniffedOf(c); s != nil && s.spare {
		return context.WithValue(ctx, spareKey{}, true)
	}
	return ctx
}

func isSpare(ctx context.Context) bool { return ctx.Value(spareKey{}) != nil }
