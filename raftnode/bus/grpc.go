package bus

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// errMessageTooLarge fails a request that exceeds Options.MaxMessageBytes. The request is not sent.
var errMessageTooLarge = errors.New("bus: message is too large")

// A Resolver returns the possible bus addresses of a peer, as host:port, in order of preference. It is called for every
// connection attempt, and must not block.
type Resolver interface {
	Addresses(raft.NodeID) []string
}

// Options configures a GRPC bus.
type Options struct {
	ID       raft.NodeID
	Handler  Handler  // receives each peer's requests in order; called concurrently for different peers
	Resolver Resolver // looks up peer addresses
	// Dial connects to a peer's address, and must respect its context. If it is nil, the bus dials TCP.
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	Logger *slog.Logger
	// TLS secures both incoming and outgoing streams; nil disables encryption. See MutualTLS.
	TLS *tls.Config
	// FirstID is the ID of the first request. Choose it at random, so that late replies to this node's previous process
	// are not mistaken for replies to this one.
	FirstID MessageID
	// RequestTimeout is how long to wait for a reply. Zero means 1 s.
	RequestTimeout time.Duration
	// MaxPending limits, for each peer, the requests awaiting a reply and the unsent replies. Zero means 4096.
	MaxPending int
	// MaxPendingBytes limits their total size. Zero means 64 MiB.
	MaxPendingBytes int
	// MaxMessageBytes limits the size of one message. Zero means 16 MiB.
	MaxMessageBytes int
}

// Connection timing. The bus must notice a healed partition well within a second, and must still reach a slow peer.
const (
	connectTimeout = 500 * time.Millisecond
	minBackoff     = 50 * time.Millisecond
	maxBackoff     = 250 * time.Millisecond
	// userTimeout is how long sent data may stay unacknowledged before the kernel closes the connection.
	userTimeout = 2 * time.Second
	// frameBytes is the target size of a frame.
	frameBytes = 1 << 20
)

// GRPC is a Bus over gRPC streams. A node opens one stream, on demand, to each peer that it sends requests to. Messages
// that queue up during one write are batched into the next. If a stream stays silent until a request times out, it is
// closed and reopened, because TCP's retransmission backoff lasts far beyond the end of a partition.
//
// onResponse callbacks run on the bus's goroutines and must not block. Cancel does not wait for a callback that is
// already running.
type GRPC struct {
	o      Options
	server *grpc.Server

	mu     sync.Mutex
	closed bool
	nextID MessageID
	// requests holds the requests awaiting a reply. expiry holds the same requests in deadline order, along with some
	// completed ones.
	requests map[MessageID]*request
	expiry   []*request
	timer    *time.Timer
	links    map[raft.NodeID]*link
	inbound  map[raft.NodeID]*inbound
	cluster  uint64 // this node's cluster ID; 0 if unknown
	foreign  map[raft.NodeID]foreigner
	stats    Stats

	open    context.Context // canceled by Close
	close   context.CancelFunc
	running sync.WaitGroup
}

var _ Bus = (*GRPC)(nil)

// Stats holds a bus's counters and gauges.
type Stats struct {
	Sent         uint64 // requests written to a stream
	Received     uint64 // requests from peers
	Answers      uint64 // replies that matched a pending request
	Late         uint64 // replies that matched no pending request
	Unsent       uint64 // replies that could not be sent
	Failed       uint64 // requests that failed for a reason other than a timeout
	TimedOut     uint64
	Streams      uint64 // streams opened to peers
	Resets       uint64 // streams closed because they were silent
	Pending      int    // requests currently awaiting a reply
	PendingBytes int    // size of these requests and of the unsent replies
	Connected    int    // peers with an open stream
	FramesSent   uint64 // request frames written
}

// A request is a message that is awaiting a reply. It is guarded by the bus's mutex.
type request struct {
	id         MessageID
	link       *link
	message    *raft.Message // nil once it is written
	size       int
	onResponse func(raft.Message, error)
	deadline   time.Time
	stream     *outbound // the stream that it was written to
	sent       time.Time
	over       bool
}

// NewGRPC returns a bus that can send immediately. Call Serve to receive requests.
func NewGRPC(o Options) *GRPC {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Dial == nil {
		o.Dial = dial
	}
	o.RequestTimeout = cmp.Or(o.RequestTimeout, time.Second)
	o.MaxPending = cmp.Or(o.MaxPending, 4096)
	o.MaxPendingBytes = cmp.Or(o.MaxPendingBytes, 64<<20)
	o.MaxMessageBytes = cmp.Or(o.MaxMessageBytes, 16<<20)
	b := &GRPC{
		o:        o,
		nextID:   max(o.FirstID, 1),
		requests: make(map[MessageID]*request),
		links:    make(map[raft.NodeID]*link),
		inbound:  make(map[raft.NodeID]*inbound),
		foreign:  make(map[raft.NodeID]foreigner),
	}
	b.open, b.close = context.WithCancel(context.Background())
	b.timer = time.AfterFunc(time.Hour, b.expire)
	b.timer.Stop()
	b.server = grpc.NewServer(
		grpc.Creds(b.credentials("")),
		grpc.ForceServerCodecV2(record.Codec{}),
		grpc.MaxRecvMsgSize(o.MaxMessageBytes+frameBytes),
		grpc.InitialWindowSize(window),
		grpc.InitialConnWindowSize(window),
		grpc.ConnectionTimeout(2*connectTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: userTimeout}),
		grpc.WaitForHandlers(true),
	)
	served := exchange
	served.Handler = func(_ any, stream grpc.ServerStream) error { return b.exchange(stream) }
	b.server.RegisterService(&grpc.ServiceDesc{ServiceName: service, Streams: []grpc.StreamDesc{served}}, nil)
	return b
}

// window is the flow control window, in bytes.
const window = 4 << 20

// Serve accepts streams from peers on l until Close is called, and then closes l.
func (b *GRPC) Serve(l net.Listener) error {
	if err := b.server.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("bus: serving: %w", err)
	}
	return nil
}

// Close closes all streams, and fails pending requests with ErrClosed. After it returns, the Handler is not running and
// will not be called again.
func (b *GRPC) Close() error {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return nil
	}
	b.closed = true
	b.close()
	b.timer.Stop()
	unanswered := slices.Collect(maps.Values(b.requests))
	b.mu.Unlock()
	for _, r := range unanswered {
		b.finish(r, raft.Message{}, ErrClosed)
	}
	b.server.Stop()
	b.running.Wait()
	return nil
}

// Stats returns the bus's current statistics.
func (b *GRPC) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.stats
	s.Pending = len(b.requests)
	for _, l := range b.links {
		s.PendingBytes += l.pendingBytes
		if l.stream != nil {
			s.Connected++
		}
	}
	for _, in := range b.inbound {
		s.PendingBytes += in.queueBytes
	}
	return s
}

// A Peer describes the state of the link to a peer.
type Peer struct {
	ID           raft.NodeID
	Connected    bool
	Heard        time.Time // time of the last reply on the open stream; zero if none
	Pending      int       // requests awaiting a reply, including queued ones
	PendingBytes int
	Down         error // why there is no stream; nil while connected or connecting
}

// Peers returns the peers that the bus has sent requests to, in no particular order.
func (b *GRPC) Peers() []Peer {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]Peer, 0, len(b.links))
	for id, l := range b.links {
		p := Peer{ID: id, Connected: l.stream != nil, Pending: l.pending, PendingBytes: l.pendingBytes, Down: l.down}
		if p.Connected {
			p.Heard = l.stream.heard
		}
		all = append(all, p)
	}
	return all
}

// Send implements Bus.
func (b *GRPC) Send(from, to raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) MessageID {
	b.mu.Lock()
	defer b.mu.Unlock()
	m.From, m.To, m.ID = from, to, b.nextID
	b.nextID++
	r := &request{id: m.ID, message: &m, size: sizeOf(&m), onResponse: onResponse}
	if err := b.enqueue(to, r); err != nil {
		b.stats.Failed++
		b.spawn(func() { onResponse(raft.Message{}, err) })
	}
	return m.ID
}

func (b *GRPC) enqueue(to raft.NodeID, r *request) error {
	if b.closed {
		return ErrClosed
	}
	l := b.links[to]
	if l == nil {
		l = newLink(b, to)
		b.links[to] = l
		b.spawn(l.run)
	}
	switch {
	case r.size > b.o.MaxMessageBytes:
		return errMessageTooLarge
	case l.down != nil:
		return l.down
	case l.pending >= b.o.MaxPending, l.pendingBytes+r.size > b.o.MaxPendingBytes:
		return ErrQueueFull
	}
	r.link = l
	r.deadline = time.Now().Add(b.o.RequestTimeout)
	l.pending++
	l.pendingBytes += r.size
	l.queue = append(l.queue, r)
	wake(l.wake)
	b.requests[r.id] = r
	b.expiry = append(b.expiry, r)
	if len(b.expiry) == 1 {
		b.timer.Reset(b.o.RequestTimeout)
	}
	return nil
}

// Respond implements Bus.
func (b *GRPC) Respond(from, to raft.NodeID, m raft.Message) {
	m.From, m.To = from, to
	size := sizeOf(&m)
	b.mu.Lock()
	defer b.mu.Unlock()
	in := b.inbound[to]
	if in == nil || len(in.queue) >= b.o.MaxPending || in.queueBytes+size > b.o.MaxPendingBytes ||
		size > b.o.MaxMessageBytes {
		b.stats.Unsent++
		return
	}
	in.queue = append(in.queue, answer{&m, size})
	in.queueBytes += size
	wake(in.wake)
}

// Cancel implements Bus.
func (b *GRPC) Cancel(id MessageID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.requests[id]; r != nil {
		b.end(r)
	}
}

// Drop closes the connection to a removed peer, and fails its pending requests. A later Send to that peer reconnects.
func (b *GRPC) Drop(peer raft.NodeID) {
	b.mu.Lock()
	l := b.links[peer]
	delete(b.links, peer)
	b.mu.Unlock()
	if l != nil {
		l.close()
		l.fail(ErrUnreachable)
	}
}

// end completes a request, and releases its message and callback. The request stays in expiry until its deadline, and
// the callback may reference an arbitrarily large message. b.mu must be held.
func (b *GRPC) end(r *request) {
	r.over = true
	r.message, r.onResponse = nil, nil
	r.link.pending--
	r.link.pendingBytes -= r.size
	delete(b.requests, r.id)
}

// finish completes a request and calls its callback, unless it is already complete.
func (b *GRPC) finish(r *request, answer raft.Message, err error) {
	b.mu.Lock()
	if r.over {
		b.mu.Unlock()
		return
	}
	onResponse := r.onResponse
	b.end(r)
	switch err {
	case nil:
		b.stats.Answers++
	case ErrTimeout:
		b.stats.TimedOut++
	default:
		b.stats.Failed++
	}
	b.mu.Unlock()
	onResponse(answer, err)
}

// bulkTime returns the extra time that a slow peer is allowed for the given bytes before its stream counts as dead. A
// request that was queued behind those bytes may only just have been sent, and a new stream would have to resend them
// all.
func bulkTime(bytes int) time.Duration { return time.Duration(bytes) * time.Second / (2 << 20) }

// expire fails the requests that have timed out, and closes streams that have been silent since those requests were
// sent.
func (b *GRPC) expire() {
	now := time.Now()
	var late []*request
	var silent []*outbound
	b.mu.Lock()
	for len(b.expiry) > 0 && (b.expiry[0].over || !b.expiry[0].deadline.After(now)) {
		r := b.expiry[0]
		b.expiry[0] = nil
		b.expiry = b.expiry[1:]
		if r.over {
			continue
		}
		late = append(late, r)
		if s := r.stream; s != nil && s.heard.Before(r.sent) && now.Sub(r.sent) >= b.o.RequestTimeout/2+
			bulkTime(r.link.pendingBytes) && !s.givenUp {
			s.givenUp = true
			b.stats.Resets++
			silent = append(silent, s)
		}
	}
	if len(b.expiry) > 0 && !b.closed {
		b.timer.Reset(time.Until(b.expiry[0].deadline))
	}
	b.mu.Unlock()
	for _, r := range late {
		b.finish(r, raft.Message{}, ErrTimeout)
	}
	for _, s := range silent {
		s.cancel()
	}
}

// answered handles a reply received on s.
func (b *GRPC) answered(s *outbound, m raft.Message) {
	b.mu.Lock()
	s.heard = time.Now()
	r := b.requests[m.ID]
	// Ignore a reply to a request that was sent on another stream or to another peer.
	if r == nil || r.stream != s {
		b.stats.Late++
		b.mu.Unlock()
		return
	}
	b.mu.Unlock()
	b.finish(r, m, nil)
}

// spawn runs f on a goroutine that Close waits for. b.mu must be held.
func (b *GRPC) spawn(f func()) {
	if b.closed {
		go f()
		return
	}
	b.running.Go(func() {
		f()
	})
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
