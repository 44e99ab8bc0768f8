package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
)

// A link carries all gRPC requests to one node over a shared stream. The stream is opened on demand and closed when it
// has been idle for a while. Requests that arrive while a frame is being written are batched into the next frame.
type link struct {
	name     string // prefix of the request IDs in the node's log
	address  string
	secured  credentials.TransportCredentials
	headers  []string // alternating names and values
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	patience time.Duration // timeout for one connection attempt

	mu      sync.Mutex
	running bool
	queue   []*call          // not sent yet; may include abandoned calls
	sent    map[uint64]*call // sent and awaiting a response
	last    uint64           // the highest ID assigned
	closing bool             // close the stream as soon as it is idle
	wake    chan struct{}    // signaled when there may be work to do
}

// A call is one request in progress. It is guarded by the link's mutex.
type call struct {
	request *apipb.Request
	done    chan ended // buffered, with capacity 1
	over    bool       // the caller has stopped waiting
}

type ended struct {
	answer apipb.Answer
	err    error
}

const (
	// requestBytes is an upper bound on the size of a request, excluding its strings.
	requestBytes = 256
	// linkIdle is how long an unused stream stays open.
	linkIdle = time.Minute
	// linkWindow is the flow control window: how many bytes of unread responses are buffered.
	linkWindow = 1 << 20
	// pingEvery is the idle time before a keepalive ping, and pingTimeout is how long to wait for the reply. The
	// connection is also closed if sent data stays unacknowledged for pingTimeout.
	pingEvery, pingTimeout = 10 * time.Second, 3 * time.Second
)

var errLinkClosed = errors.New("the stream has ended")

// link returns the link to node at base, creating it if necessary.
func (c *Client) link(node string, base *url.URL) *link {
	key := node + " " + base.Scheme + " " + base.Host
	c.mu.RLock()
	l := c.links[key]
	c.mu.RUnlock()
	if l != nil {
		return l
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.links[key]; l != nil {
		return l
	}
	name := newSender()
	l = &link{
		name: name, headers: []string{api.RequestIDHeader, name}, address: base.Host, secured: insecure.NewCredentials(),
		dial: c.options.Dial, patience: c.options.DialTimeout,
		sent: make(map[uint64]*call), wake: make(chan struct{}, 1),
	}
	if base.Scheme == "grpcs" {
		secured := c.options.TLS.Clone()
		secured.ServerName = node
		l.secured = credentials.NewTLS(secured)
		if c.options.Token != "" {
			l.headers = append(l.headers, "authorization", "Bearer "+c.options.Token)
		}
	}
	c.links[key] = l
	return l
}

// roundTrip sends a request and waits for the response. An *unsentError guarantees that no part of the request was
// sent, or will be.
func (l *link) roundTrip(ctx context.Context, r *apipb.Request) (a apipb.Answer, err error) {
	if err := ctx.Err(); err != nil {
		return a, &unsentError{err}
	}
	c := &call{request: r, done: make(chan ended, 1)}
	l.mu.Lock()
	l.last++
	r.Id = l.last
	l.queue = append(l.queue, c)
	if !l.running {
		l.running = true
		go l.run()
	}
	l.mu.Unlock()
	l.wakeUp()
	select {
	case e := <-c.done:
		return e.answer, e.err
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case e := <-c.done:
		return e.answer, e.err
	default:
	}
	c.over = true
	if _, left := l.sent[r.Id]; left {
		delete(l.sent, r.Id)
		return a, ctx.Err()
	}
	return a, &unsentError{ctx.Err()}
}

func (l *link) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// closeIdle closes the stream as soon as no request is in flight.
func (l *link) closeIdle() {
	l.mu.Lock()
	l.closing = l.running
	l.mu.Unlock()
	l.wakeUp()
}

// run keeps opening streams for as long as requests are queued.
func (l *link) run() {
	for l.busy() {
		useful, err := l.connect()
		l.fail(useful, err)
	}
}

// busy reports whether any request is queued. If none is, it marks the link as stopped.
func (l *link) busy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = len(l.queue) > 0
	l.closing = l.closing && l.running
	return l.running
}

// fail fails all calls that were sent. Queued calls wait for the next stream if this one was useful, and fail
// otherwise.
func (l *link) fail(useful bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, c := range l.sent {
		delete(l.sent, id)
		c.done <- ended{err: err}
	}
	if useful {
		return
	}
	for _, c := range l.queue {
		if !c.over {
			c.done <- ended{err: &unsentError{err}}
		}
	}
	l.queue = nil
}

// connect opens a stream and serves it until it breaks or has been idle for too long. useful is true if the node
// responded on the stream, or if the stream was closed deliberately.
func (l *link) connect() (useful bool, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var dialed atomic.Bool
	conn, err := grpc.NewClient("passthrough:///"+l.address,
		grpc.WithTransportCredentials(l.secured),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			// Refuse to reconnect: gRPC would use a second connection to resend requests.
			if dialed.Swap(true) {
				return nil, errLinkClosed
			}
			return l.dial(ctx, "tcp", address)
		}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: time.Hour, Multiplier: 1, MaxDelay: time.Hour}, MinConnectTimeout: 2 * l.patience,
		}),
		grpc.WithInitialWindowSize(linkWindow),
		grpc.WithInitialConnWindowSize(linkWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(apipb.MaxAnswers)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingEvery, Timeout: pingTimeout}),
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
		grpc.WithIdleTimeout(0),
	)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	stream, err := apipb.Open(metadata.AppendToOutgoingContext(ctx, l.headers...), conn)
	if err != nil {
		return false, err
	}
	broken := make(chan error, 1)
	go func() {
		var err error
		useful, err = l.recvLoop(stream)
		broken <- err
		cancel()
	}()
	finished := l.sendLoop(ctx, stream)
	cancel()
	err = <-broken
	return useful || finished, fmt.Errorf("%w: %w", errLinkClosed, err)
}

// sendLoop sends queued requests until the stream breaks or is no longer needed. finished is true in the second case.
func (l *link) sendLoop(ctx context.Context, stream grpc.ClientStream) (finished bool) {
	l.wakeUp()
	idle := time.NewTimer(linkIdle)
	defer idle.Stop()
	var frame apipb.Requests
	for {
		select {
		case <-l.wake:
		case <-idle.C:
			if l.rests() {
				return true
			}
			idle.Reset(linkIdle)
		case <-ctx.Done():
			return false
		}
		// Yield, so that goroutines that are about to send can join this frame.
		runtime.Gosched()
		if done, err := l.send(stream, &frame); done || err != nil {
			return done
		}
	}
}

// rests reports whether the link has no queued or in-flight requests.
func (l *link) rests() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queue) == 0 && len(l.sent) == 0
}

// send sends the queued requests in frames, up to the node's limit on requests in flight. done is true if the stream
// should be closed.
func (l *link) send(stream grpc.ClientStream, frame *apipb.Requests) (done bool, err error) {
	for {
		frame.Requests = frame.Requests[:0]
		size, taken := 0, 0
		l.mu.Lock()
		for _, c := range l.queue {
			if size > 0 && size+c.size() > apipb.FrameBytes || len(l.sent) >= apipb.FrameRequests {
				break
			}
			l.queue[taken] = nil
			taken++
			if c.over {
				continue
			}
			size += c.size()
			l.sent[c.request.Id] = c
			frame.Requests = append(frame.Requests, *c.request)
		}
		if l.queue = l.queue[taken:]; len(l.queue) == 0 {
			l.queue = nil
		}
		done = l.closing && len(l.sent) == 0
		l.mu.Unlock()
		if frame.Bytes = size; len(frame.Requests) == 0 {
			return done, nil
		}
		if err := stream.SendMsg(frame); err != nil {
			return false, err
		}
		clear(frame.Requests)
	}
}

func (c *call) size() int {
	return requestBytes/4 + len(c.request.Key) + len(c.request.Value) + len(c.request.Expect)
}

// recvLoop delivers responses until the stream breaks. useful is true if it received any.
func (l *link) recvLoop(stream grpc.ClientStream) (useful bool, err error) {
	var frame apipb.Answers
	for {
		if err := stream.RecvMsg(&frame); err != nil {
			return useful, err
		}
		useful = true
		l.mu.Lock()
		for _, a := range frame.Answers {
			if c := l.sent[a.Id]; c != nil {
				delete(l.sent, a.Id)
				c.done <- ended{answer: a}
			}
		}
		waiting := len(l.queue) > 0 || l.closing
		l.mu.Unlock()
		if waiting {
			l.wakeUp()
		}
	}
}
