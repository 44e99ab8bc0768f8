package server

import (
	"crypto/tls"
	"net"
	"time"
	"unsafe"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/mem"

	"coup/raftnode/api/apipb"
)

// askedBytes is the size of a request, excluding its payload.
const askedBytes = int(unsafe.Sizeof(streamRequest{}))

// hold reserves n bytes from the node's budget, even if it is exhausted. A negative n releases bytes. e.mu must be
// held.
func (e *exchange) hold(n int) {
	if !e.over {
		e.held += n
		e.server.budget.overdraw(n)
	}
}

// weigh changes the request's reservation to n bytes. If the budget is exhausted and must is false, it changes nothing
// and returns false. The exchange's mutex must be held.
func (a *streamRequest) weigh(n int, must bool) bool {
	e, more := a.exchange, n-a.bytes
	if !must && more > 0 && !e.over {
		if !e.server.budget.reserve(more) {
			e.server.relieve()
			return false
		}
		e.held += more
	} else {
		e.hold(more)
	}
	a.bytes = n
	return true
}

// finish marks the exchange to be closed once all requests are answered. It always returns true.
func (e *exchange) finish() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.last = true
	return true
}

// relieve is called when the budget is exhausted. It closes the streams that hold more than their fair share and whose
// clients read nothing for maxStall. At most one such check runs at a time.
func (s *Server) relieve() {
	if !s.relieving.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer s.relieving.Store(false)
		before := make(map[*exchange]uint64)
		for e := range s.open.Range {
			if moved, greedy := e.(*exchange).greed(); greedy {
				before[e.(*exchange)] = moved
			}
		}
		select {
		case <-time.After(maxStall):
		case <-s.draining:
			return
		}
		for e, then := range before {
			if moved, greedy := e.greed(); greedy && moved == then {
				ring(e.cut)
			}
		}
	}()
}

// greed returns the number of frames sent, and reports whether the exchange has unsent data and holds at least its fair
// share of the budget.
func (e *exchange) greed() (moved uint64, greedy bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	part := e.server.budget.most / max(1, e.server.exchanges.Load())
	return e.moved, (len(e.unsent) > 0 || e.sending > 0) && int64(e.held) >= part
}

// sending is a response frame being passed to gRPC, which buffers it until the client reads it.
type sending struct {
	apipb.Answers
	exchange *exchange
}

// marshal encodes the frame into a buffer that is charged to the budget.
func (s *sending) marshal() mem.BufferSlice {
	buffer := mem.DefaultBufferPool().Get(s.Size())
	*buffer = s.Append((*buffer)[:0])
	if mem.IsBelowBufferPoolingThreshold(cap(*buffer)) {
		return mem.BufferSlice{mem.SliceBuffer(*buffer)} // gRPC does not return small buffers, so they are not charged
	}
	e := s.exchange
	e.mu.Lock()
	e.sending += cap(*buffer)
	e.hold(cap(*buffer))
	e.mu.Unlock()
	return mem.BufferSlice{mem.NewBuffer(buffer, sent{e})}
}

// sent is a buffer pool through which gRPC returns an exchange's buffers after sending them.
type sent struct{ exchange *exchange }

func (s sent) Get(length int) *[]byte { return mem.DefaultBufferPool().Get(length) }

func (s sent) Put(buffer *[]byte) {
	e := s.exchange
	e.mu.Lock()
	e.sending -= cap(*buffer)
	e.hold(-cap(*buffer))
	e.moved++
	last := e.last && e.sending == 0
	e.mu.Unlock()
	mem.DefaultBufferPool().Put(buffer)
	if last {
		e.wakeUp()
	}
}

// tied wraps transport credentials to give a stream access to its connection. The TLS handshake has already happened in
// split.
type tied struct {
	credentials.TransportCredentials
}

type connection struct {
	credentials.AuthInfo
	conn net.Conn
}

func (t tied) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if secured, ok := raw.(*tls.Conn); ok {
		info := credentials.TLSInfo{
			State:         secured.ConnectionState(),
			SecurityLevel: credentials.PrivacyAndIntegrity,
		}
		return raw, connection{info, raw}, nil
	}
	conn, info, err := t.TransportCredentials.ServerHandshake(raw)
	return conn, connection{info, raw}, err
}
