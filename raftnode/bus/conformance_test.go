package bus

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

// world is an implementation under test, with the nodes that joined it.
type world interface {
	// join starts a node, or restarts one that has left.
	join(t *testing.T, id raft.NodeID, h Handler) endpoint
	// leave stops a node without notifying the others.
	leave(t *testing.T, id raft.NodeID)
	// eventually delivers messages and lets time pass until done returns true.
	eventually(t *testing.T, done func() bool)
}

type endpoint interface {
	Bus
	Close() error
}

// The request timeouts of the buses under test: one for tests that wait for a timeout, and one for all others.
const (
	requestTimeout = 300 * time.Millisecond
	ampleTimeout   = 20 * time.Second // long enough even on a busy machine
)

// addressBook is a Resolver that may be changed while it is in use.
type addressBook struct {
	mu        sync.Mutex
	addresses map[raft.NodeID][]string
}

func (a *addressBook) Addresses(id raft.NodeID) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.addresses[id]
}

// address returns a node's only address.
func (a *addressBook) address(id raft.NodeID) string { return a.Addresses(id)[0] }

func (a *addressBook) set(id raft.NodeID, addresses ...string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.addresses == nil {
		a.addresses = make(map[raft.NodeID][]string)
	}
	a.addresses[id] = addresses
}

type grpcWorld struct {
	book   *addressBook
	nodes  map[raft.NodeID]*GRPC
	nextID MessageID
	// timeout is how long a request waits for its response.
	timeout time.Duration
	faults  Faults // applied to each node; if zero, nodes are not wrapped in Unreliable
}

// faulty is an endpoint whose messages suffer faults.
type faulty struct {
	Bus
	io.Closer
}

func newGRPCWorld() *grpcWorld {
	return &grpcWorld{book: &addressBook{}, nodes: make(map[raft.NodeID]*GRPC), timeout: requestTimeout}
}

func (w *grpcWorld) join(t *testing.T, id raft.NodeID, h Handler) endpoint {
	w.nextID += 1000
	var through Unreliable
	require.NoError(t, through.Break(w.faults))
	if w.faults != (Faults{}) {
		h = through.Handler(h)
	}
	b := NewGRPC(Options{ID: id, Handler: h, Resolver: w.book, FirstID: w.nextID, RequestTimeout: w.timeout})
	l, err := Listen(context.Background(), "127.0.0.1:0")
	require.NoError(t, err)
	w.book.set(id, l.Addr().String())
	w.nodes[id] = b
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, b.Close())
		require.NoError(t, <-served)
	})
	if w.faults != (Faults{}) {
		return faulty{through.Bus(b), b}
	}
	return b
}

func (w *grpcWorld) leave(t *testing.T, id raft.NodeID) { require.NoError(t, w.nodes[id].Close()) }

func (w *grpcWorld) eventually(t *testing.T, done func() bool) {
	t.Helper()
	require.Eventually(t, done, 20*time.Second, 2*time.Millisecond)
}

// heard records the calls to onResponse.
type heard struct {
	mu      sync.Mutex
	answers []raft.Message
	errors  []error
}

func (h *heard) onResponse(m raft.Message, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.errors = append(h.errors, err)
	} else {
		h.answers = append(h.answers, m)
	}
}

func (h *heard) calls() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.answers) + len(h.errors)
}

func (h *heard) err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.errors) == 0 {
		return nil
	}
	return h.errors[0]
}

func (h *heard) answer() raft.Message {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.answers) == 0 {
		return raft.Message{}
	}
	return h.answers[0]
}

var heartbeat = raft.Message{Type: raft.MsgHeartbeat, Term: 1}

func ignore(raft.Message) {}

// echo replies to each heartbeat with its round and term.
func echo(b func() Bus) Handler {
	return func(m raft.Message) {
		b().Respond(m.To, m.From, raft.Message{Type: raft.MsgHeartbeatReply, Term: m.Term, ID: m.ID, ReadRound: m.ReadRound})
	}
}

// joinEcho starts a node that replies to each heartbeat.
func joinEcho(t *testing.T, w world, id raft.NodeID) endpoint {
	ready := make(chan struct{})
	var b endpoint
	b = w.join(t, id, echo(func() Bus { <-ready; return b }))
	close(ready)
	return b
}

// reach waits until a node gets a reply from an echoing node. On a busy machine it may not connect at once.
func reach(t *testing.T, w world, b Bus, from, to raft.NodeID) {
	t.Helper()
	w.eventually(t, func() bool {
		var h heard
		b.Send(from, to, heartbeat, h.onResponse)
		w.eventually(t, func() bool { return h.calls() == 1 })
		return h.err() == nil
	})
}

func TestConformance(t *testing.T) {
	reliable := func(timeout time.Duration) *grpcWorld {
		w := newGRPCWorld()
		w.timeout = timeout
		return w
	}
	worlds := map[string]func(timeout time.Duration) world{
		"grpc": func(timeout time.Duration) world { return reliable(timeout) },
		"unreliable": func(timeout time.Duration) world {
			w := reliable(timeout)
			w.faults = Faults{Late: 0.5, Twice: 0.5, Longest: requestTimeout / 10, Seed: 1}
			return w
		},
	}
	for name, newWorld := range worlds {
		for _, c := range conformance {
			timeout := ampleTimeout
			if c.waits {
				timeout = requestTimeout
			}
			t.Run(name+"/"+c.name, func(t *testing.T) { c.run(t, newWorld(timeout)) })
		}
	}
}

var conformance = []struct {
	name  string
	waits bool // the case waits for a request to time out
	run   func(t *testing.T, w world)
}{
	{"a request arrives whole and its answer comes back", false, func(t *testing.T, w world) {
		sent := raft.Message{
			Type: raft.MsgAppend, Term: 7, Index: 3, LogTerm: 6, Checksum: 99, Commit: 3, ReadRound: 5,
			Entries: []raft.Entry{{Index: 4, Term: 7, Type: raft.EntryCommand, Data: []byte("x"), Checksum: 100}},
		}
		arrived := make(chan raft.Message, 1)
		a := w.join(t, "a", ignore)
		b := w.join(t, "b", func(m raft.Message) { arrived <- m })
		var h heard
		id := a.Send("a", "b", sent, h.onResponse)
		require.NotZero(t, id)
		w.eventually(t, func() bool { return len(arrived) == 1 })
		got := <-arrived
		sent.From, sent.To, sent.ID = "a", "b", id
		require.Equal(t, sent, got)
		b.Respond("b", "a", raft.Message{Type: raft.MsgAppendReply, Term: 7, ID: id, Index: 4})
		w.eventually(t, func() bool { return h.calls() == 1 })
		require.Equal(t, raft.Message{Type: raft.MsgAppendReply, From: "b", To: "a", Term: 7, ID: id, Index: 4}, h.answer())
	}},
	{"every answer finds its own request, and once", false, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		joinEcho(t, w, "b")
		reach(t, w, a, "a", "b")
		all := make([]heard, 500)
		for i := range all {
			a.Send("a", "b", raft.Message{Type: raft.MsgHeartbeat, Term: 1, ReadRound: uint64(i) + 1}, all[i].onResponse)
		}
		for i := range all {
			w.eventually(t, func() bool { return all[i].calls() > 0 })
			require.Equal(t, uint64(i)+1, all[i].answer().ReadRound)
			require.Equal(t, 1, all[i].calls())
		}
	}},
	{"both ask each other", false, func(t *testing.T, w world) {
		a, b := joinEcho(t, w, "a"), joinEcho(t, w, "b")
		reach(t, w, a, "a", "b")
		reach(t, w, b, "b", "a")
		var toB, toA heard
		a.Send("a", "b", heartbeat, toB.onResponse)
		b.Send("b", "a", heartbeat, toA.onResponse)
		w.eventually(t, func() bool { return toB.calls() == 1 && toA.calls() == 1 })
		require.Equal(t, raft.NodeID("b"), toB.answer().From)
		require.Equal(t, raft.NodeID("a"), toA.answer().From)
	}},
	{"a second answer to one request is dropped", true, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		b := w.join(t, "b", ignore)
		var first, second heard
		id := a.Send("a", "b", heartbeat, first.onResponse)
		reply := raft.Message{Type: raft.MsgHeartbeatReply, Term: 1, ID: id}
		w.eventually(t, func() bool { b.Respond("b", "a", reply); return first.calls() > 0 })
		b.Respond("b", "a", reply)
		a.Send("a", "b", heartbeat, second.onResponse)
		w.eventually(t, func() bool { return second.calls() == 1 })
		require.Equal(t, 1, first.calls())
	}},
	{"the request timed out is an error, and a late one is dropped", true, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		b := w.join(t, "b", ignore)
		var h heard
		id := a.Send("a", "b", heartbeat, h.onResponse)
		w.eventually(t, func() bool { return h.calls() > 0 })
		require.ErrorIs(t, h.err(), ErrTimeout)
		b.Respond("b", "a", raft.Message{Type: raft.MsgHeartbeatReply, Term: 1, ID: id})
		var later heard
		w.eventually(t, func() bool {
			if later.calls() == 0 {
				a.Send("a", "b", heartbeat, later.onResponse)
			}
			return later.calls() > 0
		})
		require.Equal(t, 1, h.calls())
	}},
	{"what was cancelled is never heard of", true, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		w.join(t, "b", ignore)
		var cancelled, after heard
		id := a.Send("a", "b", heartbeat, cancelled.onResponse)
		a.Send("a", "b", heartbeat, after.onResponse)
		a.Cancel(id)
		a.Cancel(id)
		a.Cancel(1 << 60)
		w.eventually(t, func() bool { return after.calls() == 1 })
		require.Zero(t, cancelled.calls())
	}},
	{"an answer may cancel another request", true, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		w.join(t, "b", ignore)
		var first, second, third heard
		ids := make(chan MessageID, 1)
		a.Send("a", "b", heartbeat, func(m raft.Message, err error) {
			a.Cancel(<-ids)
			first.onResponse(m, err)
		})
		ids <- a.Send("a", "b", heartbeat, second.onResponse)
		a.Send("a", "b", heartbeat, third.onResponse)
		w.eventually(t, func() bool { return first.calls() == 1 && third.calls() == 1 })
		require.Zero(t, second.calls())
	}},
	{"an answer may send again, and cancel itself", false, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		joinEcho(t, w, "b")
		var h heard
		ids := make(chan MessageID, 1)
		ids <- a.Send("a", "b", heartbeat, func(raft.Message, error) {
			a.Cancel(<-ids)
			a.Send("a", "b", heartbeat, h.onResponse)
		})
		w.eventually(t, func() bool { return h.calls() == 1 })
	}},
	{"a peer that nobody knows is an error, never from within Send", false, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		var lock sync.Mutex
		var h heard
		for range 10 {
			lock.Lock()
			a.Send("a", "nobody", heartbeat, func(m raft.Message, err error) {
				lock.Lock()
				defer lock.Unlock()
				h.onResponse(m, err)
			})
			lock.Unlock()
		}
		w.eventually(t, func() bool { return h.calls() == 10 })
		for _, err := range h.errors {
			require.True(t, err == ErrUnknownPeer || err == ErrUnreachable, "%v", err)
		}
	}},
	{"a peer that left is unreachable, and is reached when it is back", false, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		joinEcho(t, w, "b")
		reach(t, w, a, "a", "b")
		w.leave(t, "b")
		w.eventually(t, func() bool {
			var gone heard
			a.Send("a", "b", heartbeat, gone.onResponse)
			w.eventually(t, func() bool { return gone.calls() == 1 })
			return gone.err() == ErrUnreachable
		})
		joinEcho(t, w, "b")
		reach(t, w, a, "a", "b")
	}},
	{"closing fails what is unanswered, and all that is sent later", false, func(t *testing.T, w world) {
		a := w.join(t, "a", ignore)
		w.join(t, "b", ignore)
		var before, after heard
		a.Send("a", "b", heartbeat, before.onResponse)
		require.NoError(t, a.Close())
		require.NoError(t, a.Close())
		a.Send("a", "b", heartbeat, after.onResponse)
		a.Respond("a", "b", raft.Message{Type: raft.MsgHeartbeatReply, Term: 1, ID: 1})
		w.eventually(t, func() bool { return before.calls() == 1 && after.calls() == 1 })
		require.ErrorIs(t, before.err(), ErrClosed)
		require.ErrorIs(t, after.err(), ErrClosed)
	}},
}
