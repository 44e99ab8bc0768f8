package bus

import (
	"context"
	"io"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"coup/raftnode/raft"
)

// The metadata keys for the IDs of the caller and the intended callee.
const (
	keyFrom = "coup-from"
	keyTo   = "coup-to"
)

// Listen is like net.Listen, but sets TCP_USER_TIMEOUT so that connections to dead peers do not linger.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	c := net.ListenConfig{Control: setUserTimeout}
	l, err := c.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return listener{l}, nil
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return directly(c), nil
}

// inbound is a stream on which a peer sends requests. The bus's mutex guards the queue.
type inbound struct {
	peer       raft.NodeID
	replaced   chan struct{} // closed when the peer has opened another
	wake       chan struct{}
	queue      []answer // replies not written yet
	queueBytes int
}

// An answer is a queued reply. It can be as large as a request, because some replies carry entries or a chunk.
type answer struct {
	message *raft.Message
	size    int
}

// exchange serves one peer's stream, unless the peer belongs to another cluster. A corrupt or misaddressed message
// closes the stream.
func (b *GRPC) exchange(stream grpc.ServerStream) error {
	from, to := named(stream.Context(), keyFrom), named(stream.Context(), keyTo)
	if from == "" || to != b.o.ID {
		return status.Errorf(codes.FailedPrecondition, "this node is %s, but %q tried to reach %q", b.o.ID, from, to)
	}
	if err := b.proves(stream.Context(), from); err != nil {
		b.o.Logger.Warn("bus: could not verify the identity of a peer", "peer", from, "error", err)
		return status.Errorf(codes.Unauthenticated, "cannot authenticate as %q: %v", from, err)
	}
	if err := b.welcome(stream, from); err != nil {
		return err
	}
	in := &inbound{peer: from, replaced: make(chan struct{}), wake: make(chan struct{}, 1)}
	if !b.admit(in) {
		return status.Error(codes.Unavailable, "closed")
	}
	defer b.dismiss(in)
	heard := make(chan error, 1)
	b.running.Add(1)
	go func() {
		defer b.running.Done()
		heard <- b.recvLoop(in, stream)
	}()
	for {
		select {
		case <-in.wake:
			if err := b.answer(in, stream); err != nil {
				return err
			}
		case err := <-heard:
			return err
		case <-in.replaced:
			return status.Error(codes.Aborted, "the peer has opened another stream")
		case <-b.open.Done():
			return status.Error(codes.Unavailable, "closed")
		}
	}
}

func named(ctx context.Context, key string) raft.NodeID {
	if values := metadata.ValueFromIncomingContext(ctx, key); len(values) == 1 {
		return raft.NodeID(values[0])
	}
	return ""
}

func (b *GRPC) admit(in *inbound) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return false
	}
	if old := b.inbound[in.peer]; old != nil {
		close(old.replaced)
	}
	b.inbound[in.peer] = in
	return true
}

func (b *GRPC) dismiss(in *inbound) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.inbound[in.peer] == in {
		delete(b.inbound, in.peer)
	}
}

// recvLoop hands requests to the handler until the stream breaks.
func (b *GRPC) recvLoop(in *inbound, stream grpc.ServerStream) error {
	for {
		var f frame
		switch err := stream.RecvMsg(&f); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case f.damage != nil:
			b.o.Logger.Warn("bus: damaged message", "peer", in.peer, "error", f.damage)
			return status.Error(codes.InvalidArgument, f.damage.Error())
		}
		for _, m := range f.messages {
			if m.From != in.peer || m.To != b.o.ID || m.Type.IsReply() || m.ID == 0 {
				b.o.Logger.Warn("bus: unexpected message", "peer", in.peer, "from", m.From, "to", m.To, "type", m.Type)
				return status.Errorf(codes.InvalidArgument, "%s sent type %d from %s to %s as a request", in.peer, m.Type, m.From,
					m.To)
			}
		}
		b.mu.Lock()
		closed := b.closed
		b.stats.Received += uint64(len(f.messages))
		b.mu.Unlock()
		if closed {
			return status.Error(codes.Unavailable, "closed")
		}
		for _, m := range f.messages {
			b.o.Handler(m)
		}
	}
}

// answer writes the queued replies, in frames.
func (b *GRPC) answer(in *inbound, stream grpc.ServerStream) error {
	for {
		var f frame
		b.mu.Lock()
		for len(in.queue) > 0 && (f.size == 0 || f.size+in.queue[0].size <= frameBytes) {
			f.messages = append(f.messages, *in.queue[0].message)
			f.size += in.queue[0].size
			in.queue[0].message = nil
			in.queue = in.queue[1:]
		}
		in.queueBytes -= f.size
		b.mu.Unlock()
		if f.size == 0 {
			return nil
		}
		if err := stream.SendMsg(&f); err != nil {
			return err
		}
	}
}
