package bus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/metadata"

	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// A link holds the send queue and the outgoing stream, if any, for one peer. It is guarded by the bus's mutex.
type link struct {
	bus   *GRPC
	peer  raft.NodeID
	wake  chan struct{}   // signaled when the queue may have new requests
	open  context.Context // canceled by close
	close context.CancelFunc
	tries int // selects the peer's address; incremented after each failed attempt

	queue        []*request // not written yet; may include completed requests
	pending      int        // requests awaiting a reply, including queued ones
	pendingBytes int
	stream       *outbound // nil while there is none
	down         error     // the error for new requests while the link waits to reconnect
}

// outbound is one stream to a peer.
type outbound struct {
	grpc.ClientStream
	cancel  context.CancelFunc
	heard   time.Time // time of the last reply; the bus's mutex guards heard and givenUp
	givenUp bool
}

func newLink(b *GRPC, peer raft.NodeID) *link {
	l := &link{bus: b, peer: peer, wake: make(chan struct{}, 1)}
	l.open, l.close = context.WithCancel(b.open)
	return l
}

// run connects whenever there is something to send, with a backoff after each failure.
func (l *link) run() {
	wait := minBackoff
	for l.awaitWork(l.open) {
		useful, err := l.connect()
		if useful {
			wait = minBackoff
		} else {
			l.tries++
		}
		level := slog.LevelDebug
		if wait == minBackoff {
			level = slog.LevelInfo // once per outage
		}
		l.bus.o.Logger.Log(l.open, level, "bus: link down", "peer", l.peer, "error", err)
		l.fail(err)
		if !l.sleep(wait) {
			return
		}
		wait = min(2*wait, maxBackoff)
		l.restore()
	}
}

// sleep waits, and reports whether the link is still open.
func (l *link) sleep(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-l.open.Done():
		return false
	}
}

// awaitWork waits until the queue is not empty. It returns false if ctx is done.
func (l *link) awaitWork(ctx context.Context) bool {
	for {
		l.bus.mu.Lock()
		waiting := len(l.queue) > 0
		l.bus.mu.Unlock()
		if waiting {
			return ctx.Err() == nil
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
			return false
		}
	}
}

// connect opens a stream and serves it until it breaks. useful is true if the peer replied on it.
func (l *link) connect() (useful bool, err error) {
	addresses := l.bus.o.Resolver.Addresses(l.peer)
	if len(addresses) == 0 {
		return false, ErrUnknownPeer
	}
	address := addresses[l.tries%len(addresses)]
	ctx, cancel := context.WithCancel(l.open)
	defer cancel()
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(l.bus.credentials(l.peer)),
		grpc.WithContextDialer(l.bus.o.Dial),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: minBackoff, Multiplier: 1, MaxDelay: minBackoff},
			MinConnectTimeout: 2 * connectTimeout,
		}),
		grpc.WithInitialWindowSize(window),
		grpc.WithInitialConnWindowSize(window),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(record.Codec{}),
			grpc.MaxCallRecvMsgSize(l.bus.o.MaxMessageBytes+frameBytes)),
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithIdleTimeout(0),
	)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer conn.Close()
	stream, err := conn.NewStream(metadata.AppendToOutgoingContext(l.bus.introduce(ctx),
		keyFrom, string(l.bus.o.ID), keyTo, string(l.peer)), &exchange, "/"+service+"/"+exchange.StreamName)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	s := &outbound{ClientStream: stream, cancel: cancel}
	l.bus.mu.Lock()
	l.stream = s
	l.bus.stats.Streams++
	l.bus.mu.Unlock()

	broken := make(chan error, 1)
	go func() {
		err := l.recvLoop(s)
		cancel()
		broken <- err
	}()
	for l.awaitWork(ctx) {
		if err := l.write(s); err != nil {
			break
		}
	}
	cancel()
	err = <-broken
	l.bus.refusedBy(l.peer, stream.Trailer(), err)
	l.bus.mu.Lock()
	defer l.bus.mu.Unlock()
	l.stream = nil
	return !s.heard.IsZero(), fmt.Errorf("%w: %w", ErrUnreachable, err)
}

// write sends the front of the queue as one frame.
func (l *link) write(s *outbound) error {
	var f frame
	now := time.Now()
	l.bus.mu.Lock()
	for len(l.queue) > 0 && f.size < frameBytes {
		r := l.queue[0]
		if !r.over {
			if len(f.messages) > 0 && f.size+r.size > frameBytes {
				break
			}
			f.messages = append(f.messages, *r.message)
			f.size += r.size
			r.message, r.stream, r.sent = nil, s, now
		}
		l.queue[0] = nil
		l.queue = l.queue[1:]
	}
	if len(f.messages) > 0 {
		l.bus.stats.Sent += uint64(len(f.messages))
		l.bus.stats.FramesSent++
	}
	l.bus.mu.Unlock()
	if len(f.messages) == 0 {
		return nil
	}
	return s.SendMsg(&f)
}

// recvLoop delivers replies until the stream breaks.
func (l *link) recvLoop(s *outbound) error {
	for {
		var f frame
		if err := cmp.Or(s.RecvMsg(&f), f.damage); err != nil {
			return err
		}
		for _, m := range f.messages {
			if m.From != l.peer || m.To != l.bus.o.ID || !m.Type.IsReply() {
				return fmt.Errorf("bus: %s sent type %d from %s to %s as a response", l.peer, m.Type, m.From, m.To)
			}
		}
		for _, m := range f.messages {
			l.bus.answered(s, m)
		}
	}
}

// fail fails all sent and queued requests on this link, and any further ones until restore is called.
func (l *link) fail(err error) {
	cause := ErrUnreachable
	if errors.Is(err, ErrUnknownPeer) {
		cause = ErrUnknownPeer
	}
	var broken []*request
	l.bus.mu.Lock()
	l.down = cause
	l.queue = nil
	for _, r := range l.bus.expiry {
		if r.link == l && !r.over {
			broken = append(broken, r)
		}
	}
	l.bus.mu.Unlock()
	for _, r := range broken {
		l.bus.finish(r, raft.Message{}, cause)
	}
}

func (l *link) restore() {
	l.bus.mu.Lock()
	defer l.bus.mu.Unlock()
	l.down = nil
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{Timeout: connectTimeout, Control: setUserTimeout}
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return directly(c), nil
}
