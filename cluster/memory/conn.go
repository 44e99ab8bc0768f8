package memory

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Linux's defaults for retransmission. A connection fails after about 15 minutes without progress.
const (
	minRetransmitTimeout = 200 * time.Millisecond
	maxRetransmitTimeout = 2 * time.Minute
	maxRetransmits       = 15
)

// A segment is data, the end of the data (FIN) or a reset (RST).
type segment struct {
	data       []byte
	fin, reset bool
	arrives    time.Time
}

// A conn is one end of a TCP connection. The network's mutex guards it.
type conn struct {
	net           *Network
	id            int
	host          *sockets
	link          *link // to the peer
	peer          *conn
	local, remote *net.TCPAddr
	probes        *listener // the listener that was dialed, if this end belongs to one of coup's clients
	flow          *flow     // nil unless a trap has caught the connection

	reader, writer waiter

	incoming    []segment // data in flight or unread, in order
	lastArrival time.Time // of the latest segment that the peer has transmitted
	finAt       time.Time // when the peer's FIN arrives; zero until it is transmitted
	resetAt     time.Time // when the connection is reset; zero until that is known
	// resetErr is why it is reset. One call reports it. After that, reads return EOF and writes return EPIPE.
	resetErr syscall.Errno

	unsent      []segment // waiting for a retransmission, or for the host to resume
	retransmits int       // timeouts since the last progress; not 0 while the retransmission timer runs
	buffered    int       // bytes that were written and that the peer has not read
	closed      bool
	sentFin     bool
	sentReset   bool
}

// newConn returns an end of a connection on the host from. n.mu must be held.
func (n *Network) newConn(from, to string, local, remote *net.TCPAddr) *conn {
	n.conns++
	c := &conn{net: n, id: n.conns, host: n.host(from), link: n.link(from, to), local: local, remote: remote}
	c.reader.free.L, c.writer.free.L = &n.mu, &n.mu
	c.host.conns[c.id] = c
	return c
}

// send queues a segment and transmits it if possible.
func (c *conn) send(s segment) {
	c.unsent = append(c.unsent, s)
	c.flush()
}

// flush transmits the unsent segments, unless they are waiting for the retransmission timer.
func (c *conn) flush() {
	if c.retransmits == 0 && (c.host.resumed == nil || c.closed) {
		c.transmit()
	}
}

// transmit sends all unsent segments as one packet, and starts the retransmission timer if the link drops it.
func (c *conn) transmit() {
	if len(c.unsent) > 0 && c.link.drops() {
		timeout := min(minRetransmitTimeout<<c.retransmits, maxRetransmitTimeout)
		c.retransmits++
		time.AfterFunc(timeout, c.retransmit)
		return
	}
	c.retransmits = 0
	unsent := c.unsent
	c.unsent = nil // delivering may make the peer respond, and so reenter this end
	for _, s := range unsent {
		c.deliver(s)
	}
	if clear(unsent); c.unsent == nil {
		c.unsent = unsent[:0]
	}
}

func (c *conn) retransmit() {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.retransmits <= maxRetransmits {
		c.transmit()
		return
	}
	c.unsent, c.retransmits = nil, 0
	c.resetWith(syscall.ETIMEDOUT, time.Now())
}

// deliver hands a segment to the peer, unless a trap takes it.
func (c *conn) deliver(s segment) {
	if !c.intercept(s) {
		c.arrive(s)
	}
}

// arrive hands a segment to the peer, which sees it after the link's latency and after all earlier segments.
func (c *conn) arrive(s segment) {
	peer, now := c.peer, time.Now()
	s.arrives = now.Add(c.net.latency(c.link) + c.net.queue(c.link, len(s.data), now))
	if s.arrives.Before(peer.lastArrival) {
		s.arrives = peer.lastArrival
	}
	if rate := c.net.Rate.Load(); rate > 0 {
		s.arrives = s.arrives.Add(time.Duration(len(s.data)) * time.Second / time.Duration(rate))
	}
	peer.lastArrival = s.arrives
	switch {
	case s.reset && !peer.finAt.IsZero():
		peer.resetWith(syscall.EPIPE, s.arrives)
	case s.reset:
		peer.resetWith(syscall.ECONNRESET, s.arrives)
	case s.fin:
		peer.finAt = s.arrives
		peer.reader.wakeAt(s.arrives)
	case peer.closed || peer.resetErr == syscall.ETIMEDOUT:
		peer.sendReset()
	default:
		peer.incoming = append(peer.incoming, s)
		peer.reader.wakeAt(s.arrives)
	}
}

func (c *conn) sendReset() {
	if !c.sentReset {
		c.sentReset = true
		c.send(segment{reset: true})
	}
}

func (c *conn) resetWith(errno syscall.Errno, at time.Time) {
	if c.resetAt.IsZero() {
		c.resetAt, c.resetErr = at, errno
		c.reader.wakeAt(at)
		c.writer.wakeAt(at)
	}
}

// reached reports whether t is set and not after now.
func reached(t, now time.Time) bool { return !t.IsZero() && !now.Before(t) }

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// takeReset returns the reason for the reset the first time, and EPIPE from then on.
func (c *conn) takeReset() syscall.Errno {
	errno := c.resetErr
	c.resetErr = syscall.EPIPE
	return errno
}

func (c *conn) opError(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// Read implements [net.Conn].
func (c *conn) Read(b []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.reader.acquire()
	defer c.reader.release()
	for {
		now, next := time.Now(), earliest(c.finAt, c.resetAt)
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case len(b) == 0:
			return 0, nil
		case reached(c.reader.deadline, now):
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case c.host.resumed != nil:
			next = time.Time{}
		case len(c.incoming) > 0:
			if next = c.incoming[0].arrives; reached(next, now) {
				return c.consume(b, now), nil
			}
		case reached(c.finAt, now):
			return 0, io.EOF
		case reached(c.resetAt, now):
			if errno := c.takeReset(); errno != syscall.EPIPE {
				return 0, c.opError("read", errno)
			}
			return 0, io.EOF
		}
		c.reader.wait(&c.net.mu, next)
	}
}

// consume reads the data that has arrived.
func (c *conn) consume(b []byte, now time.Time) (n int) {
	read := 0
	for ; read < len(c.incoming) && reached(c.incoming[read].arrives, now); read++ {
		s := &c.incoming[read]
		copied := copy(b[n:], s.data)
		if n, s.data = n+copied, s.data[copied:]; len(s.data) > 0 {
			break
		}
	}
	clear(c.incoming[:read])
	if read == len(c.incoming) {
		c.incoming = c.incoming[:0]
	} else {
		c.incoming = c.incoming[read:]
	}
	c.peer.buffered -= n
	c.peer.writer.wake()
	return n
}

// Write implements [net.Conn]. It blocks while the connection's buffer is full.
func (c *conn) Write(b []byte) (n int, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.writer.acquire()
	defer c.writer.release()
	for {
		switch now := time.Now(); {
		case c.closed:
			return n, c.opError("write", net.ErrClosed)
		case reached(c.writer.deadline, now):
			return n, c.opError("write", os.ErrDeadlineExceeded)
		case reached(c.resetAt, now):
			return n, c.opError("write", c.takeReset())
		case c.sentFin:
			return n, c.opError("write", syscall.EPIPE)
		}
		if fits := min(len(b)-n, c.net.buffer-c.buffered); fits > 0 {
			c.buffered, c.host.written = c.buffered+fits, true
			c.send(segment{data: slices.Clone(b[n : n+fits])})
			n += fits
		}
		if n == len(b) {
			return n, nil
		}
		c.writer.wait(&c.net.mu, c.resetAt)
	}
}

// CloseWrite shuts down the writing side, as [net.TCPConn.CloseWrite] does.
func (c *conn) CloseWrite() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.sendFin()
	c.writer.wake()
	return nil
}

func (c *conn) sendFin() {
	if !c.sentFin && !c.sentReset && !reached(c.resetAt, time.Now()) {
		c.send(segment{fin: true})
	}
	c.sentFin = true
}

// Close implements [net.Conn].
func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.close()
	return nil
}

// close closes this end. As in TCP, data that it will never read resets the connection.
func (c *conn) close() {
	c.closed = true
	delete(c.host.conns, c.id)
	if c.probes != nil && c.buffered == 0 && c.probes.withdraw(c.peer) {
		return
	}
	if len(c.incoming) == 0 || !reached(c.incoming[0].arrives, time.Now()) {
		c.sendFin()
	}
	if len(c.incoming) > 0 {
		c.sendReset()
	}
	c.incoming = nil
	c.flush()
	c.reader.wake()
	c.writer.wake()
}

func (c *conn) setDeadline(t time.Time, waiters ...*waiter) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return &net.OpError{Op: "set", Net: "tcp", Addr: c.local, Err: net.ErrClosed}
	}
	for _, w := range waiters {
		if w.deadline = t; !t.IsZero() {
			w.wakeAt(t)
		}
	}
	return nil
}

// SetDeadline implements [net.Conn].
func (c *conn) SetDeadline(t time.Time) error { return c.setDeadline(t, &c.reader, &c.writer) }

// SetReadDeadline implements [net.Conn].
func (c *conn) SetReadDeadline(t time.Time) error { return c.setDeadline(t, &c.reader) }

// SetWriteDeadline implements [net.Conn].
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(t, &c.writer) }

// LocalAddr implements [net.Conn].
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements [net.Conn].
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// A waiter blocks the reads, or the writes, of a connection. Concurrent calls take turns, as they do in package net.
// The network's mutex guards it.
type waiter struct {
	deadline time.Time // zero for none
	busy     bool      // a call is in progress
	free     sync.Cond

	waiting bool
	until   time.Time // when the timer fires; zero if it is stopped
	timer   *time.Timer
	woken   chan struct{}
}

func (w *waiter) acquire() {
	for w.busy {
		w.free.Wait()
	}
	w.busy = true
}

func (w *waiter) release() {
	w.busy = false
	w.free.Signal()
}

// wait releases mu until the deadline, the given time or a call of wake. It may return early.
func (w *waiter) wait(mu *sync.Mutex, until time.Time) {
	if w.timer == nil {
		w.timer, w.woken = time.NewTimer(time.Hour), make(chan struct{}, 1)
		w.timer.Stop()
	}
	if w.waiting, w.until = true, earliest(until, w.deadline); !w.until.IsZero() {
		w.timer.Reset(time.Until(w.until))
	}
	mu.Unlock()
	select {
	case <-w.woken:
	case <-w.timer.C:
	}
	mu.Lock()
	if w.waiting = false; !w.until.IsZero() {
		w.timer.Stop()
	}
}

func (w *waiter) wake() {
	if w.waiting {
		select {
		case w.woken <- struct{}{}:
		default:
		}
	}
}

// wakeAt ends the current wait at t at the latest. Moving the timer saves waking the goroutine twice for each segment.
func (w *waiter) wakeAt(t time.Time) {
	if !w.waiting || reached(w.until, t) {
		return
	}
	if d := time.Until(t); d > 0 {
		w.until = t
		w.timer.Reset(d)
	} else {
		w.wake()
	}
}
