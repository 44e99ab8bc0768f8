package bus

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// A cable relays connections to a node until it is cut. Connections that exist at that moment stay open but silent
// forever, like TCP connections that have backed off after a long partition.
type cable struct {
	listener net.Listener
	target   string
	cut      atomic.Bool

	mu    sync.Mutex
	conns []net.Conn
	dead  []*atomic.Bool
}

func newCable(t *testing.T, target string) *cable {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	c := &cable{listener: l, target: target}
	done := make(chan struct{})
	go func() { defer close(done); c.run() }()
	t.Cleanup(func() {
		l.Close()
		<-done
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, conn := range c.conns {
			conn.Close()
		}
	})
	return c
}

func (c *cable) run() {
	for {
		near, err := c.listener.Accept()
		if err != nil {
			return
		}
		dead := &atomic.Bool{}
		dead.Store(c.cut.Load())
		c.keep(near, dead)
		if dead.Load() {
			continue
		}
		far, err := net.Dial("tcp", c.target)
		if err != nil {
			near.Close()
			continue
		}
		c.keep(far, dead)
		go carry(near, far, dead)
		go carry(far, near, dead)
	}
}

func (c *cable) keep(conn net.Conn, dead *atomic.Bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns, c.dead = append(c.conns, conn), append(c.dead, dead)
}

func (c *cable) setCut(cut bool) {
	c.cut.Store(cut)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.dead {
		d.Store(d.Load() || cut)
	}
}

func carry(to, from net.Conn, dead *atomic.Bool) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if dead.Load() {
			if err != nil {
				return
			}
			continue
		}
		if err != nil {
			to.Close()
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			from.Close()
			return
		}
	}
}

// Catches a bus that keeps using a connection that stayed open but went dead during a partition. No message would be
// delivered after the partition heals.
func TestTrafficFlowsAgainAfterAPartition(t *testing.T) {
	w := newGRPCWorld()
	a := w.join(t, "a", ignore)
	joinEcho(t, w, "b")
	target := w.book.address("b")
	c := newCable(t, target)
	w.book.set("b", c.listener.Addr().String())

	works := func() bool {
		var h heard
		a.Send("a", "b", heartbeat, h.onResponse)
		w.eventually(t, func() bool { return h.calls() == 1 })
		return h.err() == nil
	}
	w.eventually(t, works)
	c.setCut(true)
	require.False(t, works())
	require.False(t, works())
	c.setCut(false)
	w.eventually(t, works)
	require.NotZero(t, w.nodes["a"].Stats().Resets)
}

// Catches an address that stays cached after the peer has moved.
func TestAddressIsAskedForAnew(t *testing.T) {
	w := newGRPCWorld()
	a := w.join(t, "a", ignore)
	w.book.set("b", "127.0.0.1:1") // nobody listens there
	var h heard
	a.Send("a", "b", heartbeat, h.onResponse)
	w.eventually(t, func() bool { return h.calls() == 1 })
	require.ErrorIs(t, h.err(), ErrUnreachable)
	joinEcho(t, w, "b")
	w.eventually(t, func() bool {
		var again heard
		a.Send("a", "b", heartbeat, again.onResponse)
		w.eventually(t, func() bool { return again.calls() == 1 })
		return again.err() == nil
	})
}

// If a peer has several addresses, the next one is tried, even when a different node responds at the first. Catches a
// node that has moved and is never found.
func TestNextAddressIsTried(t *testing.T) {
	w := newGRPCWorld()
	a := w.join(t, "a", ignore)
	joinEcho(t, w, "b")
	w.join(t, "c", func(raft.Message) { t.Error("c got a message for b") })
	w.book.set("b", "127.0.0.1:1", w.book.address("c"), w.book.address("b"))
	w.eventually(t, func() bool {
		var h heard
		a.Send("a", "b", heartbeat, h.onResponse)
		w.eventually(t, func() bool { return h.calls() == 1 })
		return h.err() == nil
	})
}

// Catches a connection that outlives its peer's membership, and a request to that peer that never completes.
func TestDroppedPeerIsDisconnected(t *testing.T) {
	w := newGRPCWorld()
	a := w.join(t, "a", ignore)
	w.join(t, "b", ignore) // never responds
	var h heard
	a.Send("a", "b", heartbeat, h.onResponse)
	w.eventually(t, func() bool { return w.nodes["a"].Stats().Sent == 1 && w.nodes["b"].Stats().Received == 1 })
	peers := w.nodes["a"].Peers()
	require.Len(t, peers, 1)
	require.Positive(t, peers[0].PendingBytes)
	require.Equal(t, Peer{ID: "b", Connected: true, Pending: 1, PendingBytes: peers[0].PendingBytes}, peers[0])
	w.nodes["a"].Drop("b")
	require.Empty(t, w.nodes["a"].Peers())
	require.Equal(t, 1, h.calls())
	require.ErrorIs(t, h.err(), ErrUnreachable)
	w.eventually(t, func() bool {
		s := w.nodes["a"].Stats()
		w.nodes["b"].mu.Lock()
		defer w.nodes["b"].mu.Unlock()
		return s.Connected == 0 && s.Pending == 0 && len(w.nodes["b"].inbound) == 0
	})
	w.nodes["a"].Drop("stranger")

	var again heard // it may become a member again
	a.Send("a", "b", heartbeat, again.onResponse)
	w.eventually(t, func() bool { return w.nodes["b"].Stats().Received == 2 })
}

// Catches a node that accepts messages meant for the node that previously had its address.
func TestAnotherNodeAtTheAddressIsUnreachable(t *testing.T) {
	w := newGRPCWorld()
	a := w.join(t, "a", ignore)
	w.join(t, "c", func(raft.Message) { t.Error("c got a message for b") })
	address := w.book.address("c")
	w.book.set("b", address)
	var h heard
	a.Send("a", "b", heartbeat, h.onResponse)
	w.eventually(t, func() bool { return h.calls() == 1 })
	require.ErrorIs(t, h.err(), ErrUnreachable)
	w.eventually(t, func() bool { // until it connects again
		a.Send("a", "b", heartbeat, func(raft.Message, error) {})
		return w.nodes["a"].Peers()[0].Down == ErrUnreachable
	})
}

// A node of another cluster is rejected in both directions, even if it has the name and address of a peer. A node that
// does not know its cluster yet is accepted. Catches a vote that is granted or counted across clusters.
func TestNodesOfAnotherClusterAreRefused(t *testing.T) {
	w := newGRPCWorld()
	var log bytes.Buffer
	asks := func(from, to raft.NodeID) error {
		var h heard
		w.nodes[from].Send(from, to, heartbeat, h.onResponse)
		w.eventually(t, func() bool { return h.calls() == 1 })
		return h.err()
	}
	for _, id := range []raft.NodeID{"a", "b", "unknown"} {
		joinEcho(t, w, id)
	}
	w.nodes["a"].o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	w.nodes["a"].Join(1)
	w.nodes["b"].Join(2)
	w.nodes["b"].Join(0) // zero does not reset a known cluster
	for range 3 {
		require.ErrorIs(t, asks("a", "b"), ErrUnreachable)
		require.ErrorIs(t, asks("b", "a"), ErrUnreachable)
	}
	require.Zero(t, w.nodes["a"].Stats().Received)
	require.Zero(t, w.nodes["b"].Stats().Received)
	require.Equal(t, map[raft.NodeID]uint64{"b": 2}, w.nodes["a"].Foreign())
	require.Equal(t, map[raft.NodeID]uint64{"a": 1}, w.nodes["b"].Foreign())
	require.NoError(t, asks("a", "unknown"))
	require.NoError(t, asks("unknown", "b"))
	w.nodes["b"].Join(1) // as after a start with another directory
	w.eventually(t, func() bool { return asks("a", "b") == nil && asks("b", "a") == nil })
	require.NoError(t, w.nodes["a"].Close())
	require.Equal(t, 1, strings.Count(log.String(), "rejected a node from another cluster"), log.String())
}

// Catches an unbounded queue, and a Send that blocks until there is room.
func TestQueueIsBounded(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and never responds
	require.NoError(t, err)
	defer silent.Close()
	book := &addressBook{}
	book.set("b", silent.Addr().String())
	entry := raft.Entry{Index: 1, Term: 1, Data: make([]byte, 1000)}
	appended := raft.Message{Type: raft.MsgAppend, Term: 1, Entries: []raft.Entry{entry}}
	for _, c := range []struct {
		name    string
		options Options
		want    error
		room    int
	}{
		{"by count", Options{MaxPending: 5}, ErrQueueFull, 5},
		{"by bytes", Options{MaxPendingBytes: 3500}, ErrQueueFull, 3},
		{"by message", Options{MaxMessageBytes: 1000}, errMessageTooLarge, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.options.ID, c.options.Resolver, c.options.RequestTimeout = "a", book, time.Minute
			b := NewGRPC(c.options)
			var first, over heard
			for range c.room {
				b.Send("a", "b", appended, first.onResponse)
			}
			b.Send("a", "b", appended, over.onResponse)
			require.Eventually(t, func() bool { return over.calls() == 1 }, 10*time.Second, time.Millisecond)
			require.ErrorIs(t, over.err(), c.want)
			require.NoError(t, b.Close())
			require.Equal(t, c.room, first.calls())
		})
	}
}

// Catches responses that are batched into a frame too large for any peer to accept. Responses to a read-only peer carry
// entries and snapshot chunks.
func TestLargeAnswersArrive(t *testing.T) {
	const count = 8
	chunk := raft.Chunk{Data: make([]byte, 900_000)}
	snapshot := &raft.Snapshot{Index: 1, Term: 1, Chunks: 2}
	w := newGRPCWorld()
	var b endpoint
	var ids []MessageID
	b = w.join(t, "b", func(m raft.Message) {
		if ids = append(ids, m.ID); len(ids) < count {
			return
		}
		for _, id := range ids { // all at once
			b.Respond("b", "a", raft.Message{Type: raft.MsgFetchReply, Term: 1, ID: id, Snapshot: snapshot, Chunk: chunk})
		}
	})
	a := NewGRPC(Options{ID: "a", Resolver: w.book, RequestTimeout: 20 * time.Second, MaxMessageBytes: 1 << 20})
	defer a.Close()
	var h heard
	for range count {
		a.Send("a", "b", raft.Message{Type: raft.MsgFetch}, h.onResponse)
	}
	w.eventually(t, func() bool { return h.calls() == count })
	require.NoError(t, h.err())
	require.Equal(t, chunk.Data, h.answer().Chunk.Data)
}

// Catches a bus that retains a completed request's callback until the request timeout. A leader keeps each append and
// snapshot chunk there in case it is lost.
func TestWhatWasAnsweredIsLetGo(t *testing.T) {
	w := newGRPCWorld()
	var b endpoint
	b = w.join(t, "b", func(m raft.Message) {
		b.Respond("b", "a", raft.Message{Type: raft.MsgHeartbeatReply, Term: 1, ID: m.ID})
	})
	a := NewGRPC(Options{ID: "a", Resolver: w.book, RequestTimeout: time.Hour})
	defer a.Close()
	var h heard
	kept := new([1 << 20]byte)
	held := weak.Make(kept)
	a.Send("a", "b", raft.Message{Type: raft.MsgHeartbeat, Term: 1}, func(m raft.Message, err error) {
		runtime.KeepAlive(kept)
		h.onResponse(m, err)
	})
	w.eventually(t, func() bool { return h.calls() == 1 })
	require.NoError(t, h.err())
	w.eventually(t, func() bool {
		runtime.GC()
		return held.Value() == nil
	})
}

// Each of these ends the stream with an error and never reaches the handler.
func TestForeignFramesEndTheStream(t *testing.T) {
	good := raft.Message{Type: raft.MsgHeartbeat, From: "b", To: "a", Term: 1, ID: 1}
	with := func(change func(*raft.Message)) raft.Message {
		m := good
		change(&m)
		return m
	}
	for _, c := range []struct {
		name     string
		from, to string
		message  raft.Message
		want     codes.Code
	}{
		{"nobody calls", "", "a", good, codes.FailedPrecondition},
		{"for another node", "b", "c", good, codes.FailedPrecondition},
		{"from another node", "c", "a", good, codes.InvalidArgument},
		{"message for another", "b", "a", with(func(m *raft.Message) { m.To = "c" }), codes.InvalidArgument},
		{"an answer as a request", "b", "a", with(func(m *raft.Message) { m.Type = raft.MsgHeartbeatReply }),
			codes.InvalidArgument},
		{"without ID", "b", "a", with(func(m *raft.Message) { m.ID = 0 }), codes.InvalidArgument},
		{"unknown type", "b", "a", with(func(m *raft.Message) { m.Type = 77 }), codes.InvalidArgument},
		{"absurd term", "b", "a", with(func(m *raft.Message) { m.Term = 1 << 63 }), codes.InvalidArgument},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newGRPCWorld()
			w.join(t, "a", func(raft.Message) { t.Error("a foreign message reached the handler") })
			stream := openRaw(t, w, c.from, c.to, grpc.ForceCodecV2(record.Codec{}))
			// The stream may end before the frame is sent.
			if err := stream.SendMsg(&frame{messages: []raft.Message{c.message}}); err != nil {
				require.ErrorIs(t, err, io.EOF)
			}
			err := stream.RecvMsg(&frame{})
			require.Equal(t, c.want, status.Code(err), "%v", err)
		})
	}
}

// Catches a node that crashes on bytes that are not a frame.
func TestDamagedBytesEndTheStream(t *testing.T) {
	w := newGRPCWorld()
	w.join(t, "a", func(raft.Message) { t.Error("damaged bytes reached the handler") })
	stream := openRaw(t, w, "b", "a", grpc.ForceCodec(rawCodec{}))
	// Instead of encoding the frame, this codec writes bytes that end in the middle of a field.
	if err := stream.SendMsg(&frame{}); err != nil {
		require.ErrorIs(t, err, io.EOF)
	}
	err := stream.RecvMsg(&frame{})
	require.Equal(t, codes.InvalidArgument, status.Code(err), "%v", err)

	b := joinEcho(t, w, "c")
	require.NotNil(t, b)
}

// A response that is sent in another node's name is rejected.
func TestForeignAnswersEndTheStream(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer raft.Message
	}{
		{"from another node", raft.Message{Type: raft.MsgHeartbeatReply, From: "c", To: "a", Term: 1}},
		{"for another node", raft.Message{Type: raft.MsgHeartbeatReply, From: "b", To: "c", Term: 1}},
		{"a request as an answer", raft.Message{Type: raft.MsgHeartbeat, From: "b", To: "a", Term: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			server := grpc.NewServer(grpc.ForceServerCodecV2(record.Codec{}), grpc.UnknownServiceHandler(lie(c.answer)))
			go server.Serve(l)
			defer server.Stop()
			w := newGRPCWorld()
			w.book.set("b", l.Addr().String())
			a := w.join(t, "a", ignore)
			var h heard
			a.Send("a", "b", heartbeat, h.onResponse)
			w.eventually(t, func() bool { return h.calls() == 1 })
			require.ErrorIs(t, h.err(), ErrUnreachable)
		})
	}
}

// lie responds to the first request with the given message.
func lie(answer raft.Message) grpc.StreamHandler {
	return func(_ any, stream grpc.ServerStream) error {
		var f frame
		if err := stream.RecvMsg(&f); err != nil {
			return err
		}
		answer.ID = f.messages[0].ID
		if err := stream.SendMsg(&frame{messages: []raft.Message{answer}}); err != nil {
			return err
		}
		<-stream.Context().Done()
		return nil
	}
}

type rawCodec struct{}

func (rawCodec) Marshal(any) ([]byte, error) { return []byte{0x0a, 0x7f, 0x01}, nil }
func (rawCodec) Unmarshal([]byte, any) error { return nil }
func (rawCodec) Name() string                { return "proto" }

// openRaw opens a stream to node a, as if from a node's bus.
func openRaw(t *testing.T, w *grpcWorld, from, to string, option grpc.CallOption) grpc.ClientStream {
	address := w.book.address("a")
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)
	if from != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, keyFrom, from)
	}
	stream, err := conn.NewStream(metadata.AppendToOutgoingContext(ctx, keyTo, to), &exchange,
		"/"+service+"/"+exchange.StreamName, option)
	require.NoError(t, err)
	return stream
}
