package server

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// listening serves a replica's API on a port. It returns the server and a function that opens a stream to it.
func listening(t *testing.T, r Replica, change func(*Options)) (*Server, func() conversation) {
	m := NewMetrics()
	o := Options{ID: "n1", Loop: NewLoop(m), Metrics: m}
	if change != nil {
		change(&o)
	}
	s := New(o)
	running(t, o.Loop, r)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		over, cancel := context.WithCancel(context.Background())
		cancel()
		s.Shutdown(over)
		require.NoError(t, <-served)
	})
	return s, func() conversation {
		conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		stream, err := apipb.Open(t.Context(), conn)
		require.NoError(t, err)
		return conversation{stream}
	}
}

// conversation is a client's side of a stream.
type conversation struct{ grpc.ClientStream }

func (c conversation) Send(frame *apipb.Requests) error { return c.SendMsg(frame) }

func (c conversation) Recv() (frame apipb.Answers, err error) { return frame, c.RecvMsg(&frame) }

// gather receives n responses and returns them by request ID.
func gather(t *testing.T, stream conversation, n int) map[uint64]apipb.Answer {
	t.Helper()
	all := make(map[uint64]apipb.Answer)
	for len(all) < n {
		frame, err := stream.Recv()
		require.NoError(t, err)
		for _, a := range frame.Answers {
			require.NotContains(t, all, a.Id, "answered twice")
			all[a.Id] = a
		}
	}
	require.Len(t, all, n)
	return all
}

func writes(from, n int) *apipb.Requests {
	frame := &apipb.Requests{}
	for i := range n {
		frame.Requests = append(frame.Requests, apipb.Request{Id: uint64(from + i), Op: apipb.Op_WRITE, Key: "k",
			Value: "v"})
	}
	return frame
}

// An invalid request is rejected before it reaches the log, and does not affect the other requests in its frame.
func TestMalformedRequestsOfAStreamAreRefused(t *testing.T) {
	cases := map[string]*apipb.Request{
		"nothing": {}, "no op": {Key: "k"}, "an op that there is not": {Op: 7, Key: "k"}, "a negative op": {Op: -1, Key: "k"},
		"no key":                         {Op: apipb.Op_WRITE, Value: "v"},
		"a read with a value":            {Op: apipb.Op_READ, Key: "k", Value: "v"},
		"a read in a session":            {Op: apipb.Op_READ, Key: "k", Session: 1, Sequence: 1},
		"a consistency that there isn't": {Op: apipb.Op_READ, Key: "k", Consistency: 4},
		"a write with a consistency":     {Op: apipb.Op_WRITE, Key: "k", Consistency: apipb.Consistency_STALE},
		"a write that expects":           {Op: apipb.Op_WRITE, Key: "k", Expect: "u"},
		"a delete with a value":          {Op: apipb.Op_DELETE, Key: "k", Value: "v"},
		"session alone":                  {Op: apipb.Op_WRITE, Key: "k", Session: 1},
		"sequence alone":                 {Op: apipb.Op_CAS, Key: "k", Sequence: 1},
		"acked alone":                    {Op: apipb.Op_DELETE, Key: "k", Acked: 1},
		"acked by itself":                {Op: apipb.Op_WRITE, Key: "k", Session: 1, Sequence: 1, Acked: 1},
		"a session without ttl":          {Op: apipb.Op_OPEN_SESSION},
		"a session with a key":           {Op: apipb.Op_OPEN_SESSION, TtlMs: 1, Key: "k"},
		"close of session 0":             {Op: apipb.Op_CLOSE_SESSION},
		"close with a sequence":          {Op: apipb.Op_CLOSE_SESSION, Session: 1, Sequence: 1},
		"a write with ttl":               {Op: apipb.Op_WRITE, Key: "k", TtlMs: 1},
	}
	r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }}
	_, open := listening(t, r, nil)
	stream := open()
	frame := writes(1000, 1)
	names := make(map[uint64]string)
	for name, q := range cases {
		q.Id = uint64(len(names) + 1)
		names[q.Id] = name
		frame.Requests = append(frame.Requests, *q)
	}
	require.NoError(t, stream.Send(frame))
	for id, a := range gather(t, stream, len(cases)+1) {
		if id == 1000 {
			require.Nil(t, a.Refusal)
			continue
		}
		require.NotNil(t, a.Refusal, names[id])
		require.Equal(t, api.BadRequest, a.Refusal.Type, names[id])
		require.Equal(t, uint32(http.StatusBadRequest), a.Refusal.Status)
		require.True(t, a.Refusal.Definite)
		require.Equal(t, "n1", a.Node)
	}
	require.Equal(t, 1, r.waiting())
}

// raw is a frame of arbitrary bytes.
type raw []byte

func (r raw) Size() int              { return len(r) }
func (r raw) Append(b []byte) []byte { return append(b, r...) }
func (r raw) Read([]byte) error      { return nil }

// Catches a field from a later version that is ignored, although it may change the meaning of the request, or that ends
// the stream.
func TestUnknownFieldsAreRefused(t *testing.T) {
	_, open := listening(t, &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }}, nil)
	stream := open()
	for name, request := range map[string]string{
		"of a request": "\x10\x02\x1a\x01k\x98\x06\x01", "of a condition": "\x10\x07\x5a\x05\x0a\x03\x98\x06\x01",
	} {
		require.NoError(t, stream.SendMsg(raw("\x0a"+string(rune(len(request)))+request)))
		require.Equal(t, api.BadRequest, gather(t, stream, 1)[0].Refusal.Type, name)
	}
}

// A frame that cannot be decoded ends the stream with an error. Catches a node that crashes or uses a lot of memory on
// a few bytes.
func TestDamagedFramesEndTheStream(t *testing.T) {
	many := make([]byte, 0, 4<<20)
	for len(many) < cap(many)-2 {
		many = append(many, 1<<3|2, 0) // an empty request
	}
	for name, content := range map[string][]byte{
		"a length beyond the end": {1<<3 | 2, 100, 1}, "no UTF-8": {1<<3 | 2, 3, 3<<3 | 2, 1, 0xff},
		"no message":        {0xff, 0xff, 0xff},
		"too many requests": many, "too long": make([]byte, apipb.MaxRequests+1),
	} {
		t.Run(name, func(t *testing.T) {
			r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }}
			_, open := listening(t, r, nil)
			stream := open()
			other := open()
			require.NoError(t, other.Send(writes(1, 1)))
			gather(t, other, 1)
			require.NoError(t, stream.SendMsg(raw(content)))
			_, err := stream.Recv()
			require.Contains(t, []codes.Code{codes.Internal, codes.ResourceExhausted}, status.Code(err), "%v", err)
			require.NoError(t, other.Send(writes(2, 1)))
			gather(t, other, 1)
		})
	}
}

// One iteration of the loop takes a whole frame, and its responses are sent in one frame. Catches a wake-up or a frame
// for each request.
func TestAFrameIsOneTurnAndOneFrame(t *testing.T) {
	asked := make(chan struct{})
	r := &scripted{}
	r.decide = func(fsm.Command) outcome { return outcome{result: answered} }
	r.process = func() error {
		if r.waiting() == 50 {
			close(asked)
		}
		return nil
	}
	_, open := listening(t, r, nil)
	stream := open()
	require.NoError(t, stream.Send(writes(1, 50)))
	<-asked
	r.locked(func() { require.Equal(t, 1, r.processed) })
	frame, err := stream.Recv()
	require.NoError(t, err)
	require.Len(t, frame.Answers, 50)
}

// The sender is woken once, at the end of a loop iteration, however many responses the iteration produced.
func TestAnswersWaitForTheEndOfTheTurn(t *testing.T) {
	m := NewMetrics()
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m})
	e := newExchange(s)
	defer e.abandon()
	e.submitFrame(writes(1, 3).Requests)
	var turn batch
	s.loop.dequeue(&turn)
	f := turn.requests[0].asker.answered(outcome{})
	require.Same(t, e, f)
	require.Nil(t, turn.requests[1].asker.answered(outcome{}))
	require.Empty(t, e.wake)
	f.flush()
	require.Len(t, e.wake, 1)
	require.Same(t, e, turn.requests[2].asker.answered(outcome{}), "the next turn")
}

// A client with too many requests is rejected at once with a definite error, and does not lock out other clients.
func TestAGreedyStreamIsRefused(t *testing.T) {
	r := &scripted{} // never responds
	s, open := listening(t, r, nil)
	greedy, modest := open(), open()
	require.NoError(t, greedy.Send(writes(1, apipb.FrameRequests)))
	require.NoError(t, greedy.Send(writes(2001, 500)))
	for id, a := range gather(t, greedy, 500) {
		require.Greater(t, id, uint64(2000))
		require.Equal(t, api.Overloaded, a.Refusal.Type)
		require.True(t, a.Refusal.Definite)
	}
	eventually(t, func() bool { return r.waiting() == maxWaiting })
	require.Equal(t, int64(maxWaiting), s.underWay.Load())
	require.NoError(t, modest.Send(&apipb.Requests{Requests: []apipb.Request{
		{Id: 1, Op: apipb.Op_READ, Key: "k", Consistency: apipb.Consistency_STALE},
	}}))
	require.Equal(t, "stale k", gather(t, modest, 1)[1].Value)
}

// The total number of requests is also bounded, across all clients and transports.
func TestAllStreamsTogetherAreBounded(t *testing.T) {
	r := &scripted{}
	s, open := listening(t, r, func(o *Options) { o.MaxRequests = 3 })
	one, two := open(), open()
	require.NoError(t, one.Send(writes(1, 2)))
	eventually(t, func() bool { return r.waiting() == 2 })
	require.NoError(t, two.Send(writes(1, 3)))
	for id, a := range gather(t, two, 2) {
		require.Contains(t, []uint64{2, 3}, id)
		require.Equal(t, api.Overloaded, a.Refusal.Type)
	}
	require.Equal(t, int64(3), s.underWay.Load())
}

// A client that does not read its responses takes a bounded amount of memory. First the server stops reading its
// requests. If the responses are too large, it disconnects the client.
func TestASlowClientCostsNoMemory(t *testing.T) {
	for name, c := range map[string]struct {
		value string
		cut   bool
	}{"small answers": {"v", false}, "large answers": {strings.Repeat("v", 256<<10), true}} {
		t.Run(name, func(t *testing.T) {
			big := answered
			big.Value = c.value
			r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: big} }}
			s, _ := listening(t, r, nil)
			e := newExchange(s)
			defer e.abandon()
			stuck := make(chan struct{})
			stream := &stuckStream{context: t.Context(), frames: make(chan *apipb.Requests), release: stuck}
			ended := make(chan error, 1)
			go func() { ended <- s.exchange(stream) }()
			heard := 0
			for done := false; !done && heard < 1000; heard++ {
				select {
				case stream.frames <- writes(1, 100):
				case err := <-ended:
					require.True(t, c.cut)
					require.Equal(t, codes.ResourceExhausted, status.Code(err))
					return
				case <-time.After(time.Second):
					done = true // the server has stopped reading
				}
			}
			require.False(t, c.cut)
			require.Less(t, heard*100, 3*maxUnsent)
			require.Greater(t, heard*100, maxUnsent)
			close(stuck) // the client resumes reading
			for range 100 {
				stream.frames <- writes(1, 100)
			}
		})
	}
}

// Catches a client that is disconnected because one loop iteration produced a lot of response data, although the client
// reads all of it.
func TestALotIsAnsweredAtOnce(t *testing.T) {
	big := answered
	big.Value = strings.Repeat("v", 1<<20)
	r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: big} }}
	_, open := listening(t, r, nil)
	stream := open()
	const each = maxUnsentBytes>>20 + 8
	require.NoError(t, stream.Send(writes(1, each)))
	require.NoError(t, stream.Send(writes(1+each, each)))
	gather(t, stream, 2*each)
}

// Catches a small frame that makes a node hold a GiB. Requests are rejected if there is no room for the values that
// they return.
func TestMoreIsAskedForThanThereIsRoomFor(t *testing.T) {
	mismatch := answered
	mismatch.Code, mismatch.Value = fsm.Mismatch, strings.Repeat("v", 1<<20)
	found := mismatch
	found.Code = fsm.OK
	for _, c := range []struct {
		op     apipb.Op
		answer replica.Result
	}{{apipb.Op_READ, found}, {apipb.Op_CAS, mismatch}} {
		r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: c.answer} }}
		_, open := listening(t, r, nil)
		stream := open()
		frame := &apipb.Requests{}
		for i := range apipb.FrameRequests {
			frame.Requests = append(frame.Requests, apipb.Request{Id: uint64(i), Op: c.op, Key: "k"})
		}
		require.NoError(t, stream.Send(frame))
		refused := 0
		for _, a := range gather(t, stream, apipb.FrameRequests) {
			if a.Refusal != nil && a.Refusal.Type == api.Overloaded {
				require.True(t, a.Refusal.Definite)
				refused++
			}
		}
		require.Equal(t, apipb.FrameRequests-maxUnsentBytes>>20-1, refused)
	}
}

// Catches a stream that retains responses that it has already sent.
func TestWhatWasSentIsLetGo(t *testing.T) {
	value := new([1 << 20]byte)
	held := weak.Make(value)
	r := &scripted{decide: func(fsm.Command) outcome {
		big := answered
		big.Value = unsafe.String(&value[0], len(value))
		value = nil
		return outcome{result: big}
	}}
	s, open := listening(t, r, nil)
	stream := open()
	require.NoError(t, stream.Send(writes(1, 1)))
	gather(t, stream, 1)
	r.locked(func() { r.proposals = nil })
	eventually(t, func() bool {
		_, err := s.loop.Status(t.Context()) // waits for the loop iteration to end
		require.NoError(t, err)
		runtime.GC()
		return held.Value() == nil
	})
}

// stuckStream is the stream of a client that does not read until release is closed.
type stuckStream struct {
	grpc.ServerStream
	context context.Context
	frames  chan *apipb.Requests
	release chan struct{}
}

func (s *stuckStream) Context() context.Context    { return s.context }
func (s *stuckStream) SetHeader(metadata.MD) error { return nil }

func (s *stuckStream) SendMsg(any) error {
	select {
	case <-s.release:
	case <-s.context.Done():
	}
	return nil
}

func (s *stuckStream) RecvMsg(into any) error {
	select {
	case frame := <-s.frames:
		*into.(*apipb.Requests) = *frame
		return nil
	case <-s.context.Done():
		return s.context.Err()
	}
}

// Queued requests of a client that has disconnected are not started.
func TestRequestsOfAClientThatIsGoneAreNotBegun(t *testing.T) {
	r := &scripted{}
	held, release := make(chan struct{}), make(chan struct{})
	first := true
	r.process = func() error {
		if first {
			first = false
			close(held)
			<-release
		}
		return nil
	}
	s, open := listening(t, r, nil)
	s.loop.Receive(raft.Message{})
	<-held
	stream := open()
	require.NoError(t, stream.Send(writes(1, 10)))
	eventually(t, func() bool { requests, _, _ := s.loop.waiting(); return requests == 10 })
	require.NoError(t, stream.CloseSend())
	gone := open()
	require.NoError(t, gone.Send(writes(1, 5)))
	eventually(t, func() bool { requests, _, _ := s.loop.waiting(); return requests == 15 })
	over, stop := context.WithCancel(t.Context())
	stop()
	s.Shutdown(over) // breaks both streams
	eventually(t, func() bool { return s.exchanges.Load() == 0 })
	close(release)
	_, err := s.loop.Status(t.Context())
	require.NoError(t, err)
	require.Zero(t, r.waiting())
	require.Zero(t, s.underWay.Load())
}

// A client that closes its sending side still gets its responses.
func TestAHalfClosedStreamIsAnswered(t *testing.T) {
	r := &scripted{}
	s, open := listening(t, r, func(o *Options) { o.RequestTimeout = 300 * time.Millisecond })
	stream := open()
	require.NoError(t, stream.Send(writes(1, 3)))
	require.NoError(t, stream.CloseSend())
	for _, a := range gather(t, stream, 3) {
		require.Equal(t, api.Timeout, a.Refusal.Type)
		require.False(t, a.Refusal.Definite)
	}
	_, err := stream.Recv()
	require.ErrorIs(t, err, io.EOF)
	eventually(t, func() bool { return s.exchanges.Load() == 0 })
}

// The HTTP and gRPC servers each get their own connections, however slowly the first bytes arrive, and silent
// connections do not delay others.
func TestOnePortForBoth(t *testing.T) {
	r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }}
	m := NewMetrics()
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m})
	running(t, s.loop, r)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	silent, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer silent.Close()
	slow, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer slow.Close()
	for _, b := range []byte("GET /healthz HTTP/1.0\r\n\r\n") {
		_, err := slow.Write([]byte{b})
		require.NoError(t, err)
	}
	answer, err := io.ReadAll(slow)
	require.NoError(t, err)
	require.Contains(t, string(answer), "200 OK")
	require.NoError(t, s.Shutdown(t.Context()))
	require.NoError(t, <-served)
	_, err = net.Dial("tcp", l.Addr().String())
	require.Error(t, err)
}

// Requests on a stream are counted in the metrics like HTTP requests.
func TestStreamsAreMeasured(t *testing.T) {
	r := &scripted{decide: func(c fsm.Command) outcome {
		if c.Value == "" {
			return outcome{err: replica.ErrSuperseded}
		}
		return outcome{result: answered}
	}}
	s, open := listening(t, r, nil)
	stream := open()
	frame := writes(1, 3)
	frame.Requests[2].Value = ""
	require.NoError(t, stream.Send(frame))
	gather(t, stream, 3)
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, want := range []string{
		`raftnode_requests_total{op="write",outcome="ok"} 2`, `raftnode_requests_total{op="write",outcome="superseded"} 1`,
		`raftnode_request_seconds_count{op="write"} 3`,
	} {
		require.Contains(t, w.Body.String(), want+"\n")
	}
}

// FuzzFrame sends a server arbitrary bytes as a frame. The server must not panic, must respond exactly once to each
// request that it decodes, and must pass on only commands that can be applied.
func FuzzFrame(f *testing.F) {
	for _, frame := range []*apipb.Requests{
		{}, writes(1, 2),
		{Requests: []apipb.Request{{Id: 9, Op: apipb.Op_CAS, Key: "k", Expect: "u", Value: "v", Session: 1,
			Sequence: 2, Acked: 1}}},
		{Requests: []apipb.Request{{Op: apipb.Op_READ, Key: "k", Consistency: apipb.Consistency_FOLLOWER}, {Op: 77}}},
		{Requests: []apipb.Request{{Op: apipb.Op_OPEN_SESSION, TtlMs: 5}, {Op: apipb.Op_CLOSE_SESSION, Session: 3}}},
	} {
		f.Add(frame.Append(nil))
	}
	f.Add([]byte{1<<3 | 2, 100, 1})
	m := NewMetrics()
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m})
	f.Fuzz(func(t *testing.T, b []byte) {
		var frame apipb.Requests
		if frame.Read(b) != nil {
			return
		}
		require.LessOrEqual(t, len(frame.Requests), apipb.FrameRequests)
		e := newExchange(s)
		e.submitFrame(frame.Requests)
		var batch batch
		s.loop.dequeue(&batch)
		for _, q := range batch.requests {
			if !q.read {
				_, err := fsm.Decode(q.command.Encode())
				require.NoError(t, err)
			}
			if f := q.asker.answered(outcome{result: answered}); f != nil {
				f.flush()
			}
		}
		require.Len(t, e.unsent, len(frame.Requests))
		for _, a := range e.unsent {
			var told apipb.Answer
			a.fillAnswer(&told, time.Now())
			sent := apipb.Answers{Answers: []apipb.Answer{told}}
			require.NoError(t, sent.Read(sent.Append(nil)))
		}
		require.Zero(t, e.waiting)
		e.abandon()
		require.Zero(t, s.underWay.Load())
	})
}

// The list of requests in flight is correct for any order of responses. It is compared with a plain slice.
func TestWhatIsUnderWay(t *testing.T) {
	m := NewMetrics()
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m})
	e := newExchange(s)
	defer e.abandon()
	random := rand.New(rand.NewPCG(1, 2))
	var plain []*streamRequest
	for range 2000 {
		if random.IntN(2) == 0 || len(plain) == 0 {
			a := &streamRequest{exchange: e, id: random.Uint64(), begun: time.Now()}
			s.underWay.Add(1)
			e.mu.Lock()
			e.link(a)
			e.mu.Unlock()
			plain = append(plain, a)
		} else {
			i := random.IntN(len(plain))
			a := plain[i]
			a.answered(outcome{})
			require.Nil(t, a.answered(outcome{}), "once")
			plain = append(plain[:i:i], plain[i+1:]...)
		}
		a := e.oldest
		for _, want := range plain {
			require.Same(t, want, a)
			a = a.more
		}
		require.Nil(t, a)
		require.Equal(t, len(plain), e.waiting)
		require.Equal(t, int64(len(plain)), s.underWay.Load())
	}
}
