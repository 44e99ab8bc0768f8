package endpoints

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A budget bounds the connections of clients to one endpoint. A connection counts until the server has closed it,
// because a server keeps a session whose request is waiting, whether or not the client is still there. The zero value
// has no bound.
type budget struct {
	mu      sync.Mutex
	size    int
	held    int
	closing map[*countedConn]bool // those that only the server still has to close
	freed   chan struct{}         // if not nil, it is closed when held decreases
	reclaim func()                // if not nil, it closes the sessions of an idle client
}

// reclaimPause is how long a client waits for a connection before it takes one from an idle client.
const reclaimPause = 20 * time.Millisecond

// acquire waits until there is room for a connection.
func (b *budget) acquire(ctx context.Context) error {
	for {
		b.mu.Lock()
		if b.size == 0 || b.held < b.size {
			b.held++
			b.mu.Unlock()
			return nil
		}
		if b.freed == nil {
			b.freed = make(chan struct{})
		}
		freed, size := b.freed, b.size
		b.mu.Unlock()
		select {
		case <-freed:
		case <-time.After(reclaimPause):
			if b.reclaim != nil {
				go b.reclaim() // it may wait for the very login that has called acquire
			}
		case <-ctx.Done():
			return fmt.Errorf("all %d connections of coup's clients are waiting for the server", size)
		}
	}
}

// release returns the room of a connection, which is nil if it never came about.
func (b *budget) release(c *countedConn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.closing, c)
	if b.held--; b.freed != nil {
		close(b.freed)
		b.freed = nil
	}
}

func (b *budget) resize(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = size
}

// dropAbandoned stops waiting for the server to close connections. Call it when they no longer lead to it.
func (b *budget) dropAbandoned() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.closing {
		_ = c.socket.Close()
	}
}

// dial opens a connection within the budget.
func (b *budget) dial(ctx context.Context, address string) (net.Conn, error) {
	if err := b.acquire(ctx); err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		b.release(nil)
		return nil, err
	}
	return &countedConn{Conn: conn, socket: conn.(*net.TCPConn), budget: b}, nil
}

// A countedConn is a connection that looks closed to its driver at once, but stays open until the server has responded.
// Closing the socket earlier would make a proxy hang up, and hide that the session behind it still exists.
type countedConn struct {
	net.Conn
	socket *net.TCPConn
	budget *budget

	heard   atomic.Bool // the server has sent something, so it has a session
	waiting atomic.Bool // it has sent nothing since the latest request

	mu     sync.Mutex
	closed bool
	calls  sync.WaitGroup // the driver's reads and writes in progress
}

// whileOpen calls do, which must not block, unless the connection is closed.
func (c *countedConn) whileOpen(do func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	return do()
}

func (c *countedConn) beginCall() error {
	return c.whileOpen(func() error { c.calls.Add(1); return nil })
}

func (c *countedConn) Read(p []byte) (int, error) {
	if err := c.beginCall(); err != nil {
		return 0, err
	}
	defer c.calls.Done()
	n, err := c.socket.Read(p)
	if n > 0 {
		c.heard.Store(true)
		c.waiting.Store(false)
	}
	return n, err
}

func (c *countedConn) Write(p []byte) (int, error) {
	if err := c.beginCall(); err != nil {
		return 0, err
	}
	defer c.calls.Done()
	before := c.waiting.Swap(true)
	n, err := c.socket.Write(p)
	if err != nil { // an incomplete request gets no response
		c.waiting.Store(before)
	}
	return n, err
}

func (c *countedConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *countedConn) SetReadDeadline(t time.Time) error {
	return c.whileOpen(func() error { return c.socket.SetReadDeadline(t) })
}

func (c *countedConn) SetWriteDeadline(t time.Time) error {
	return c.whileOpen(func() error { return c.socket.SetWriteDeadline(t) })
}

func (c *countedConn) Close() error {
	return c.whileOpen(func() error {
		c.closed = true
		_ = c.socket.SetDeadline(time.Unix(1, 0)) // ends the calls in progress
		c.budget.mu.Lock()
		defer c.budget.mu.Unlock()
		if c.budget.closing == nil {
			c.budget.closing = map[*countedConn]bool{}
		}
		c.budget.closing[c] = true
		go c.drain()
		return nil
	})
}

// farewellTimeout bounds the wait for a server that owes no response to close its side.
const farewellTimeout = time.Second

// drain waits until the server has ended the session. TCP's keepalive ends the wait if the server's machine is gone.
func (c *countedConn) drain() {
	defer c.budget.release(c)
	defer c.socket.Close()
	if c.calls.Wait(); !c.heard.Load() {
		return
	}
	if _ = c.socket.SetDeadline(time.Time{}); c.waiting.Load() {
		_, _ = c.socket.Read(make([]byte, 1))
	}
	_ = c.socket.CloseWrite()
	_ = c.socket.SetDeadline(time.Now().Add(farewellTimeout))
	_, _ = io.Copy(io.Discard, c.socket)
}
