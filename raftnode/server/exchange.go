package server

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// Limits for gRPC clients.
const (
	maxExchanges   = 1024
	maxWaiting     = 1024     // requests in flight per exchange; more are rejected
	maxUnsent      = 4096     // unsent responses per exchange; beyond this, reading pauses
	maxUnsentBytes = 16 << 20 // bytes in unsent responses; beyond this, reading pauses
	// maxStall is how long a client may go without reading a response while more than maxUnsentBytes are waiting. After
	// that, its exchange is closed.
	maxStall = 500 * time.Millisecond
)

// An exchange is one client's gRPC stream of requests and responses.
type exchange struct {
	server *Server
	name   string        // prefix of its request IDs
	from   string        // the client's address
	shown  shown         // the client's credentials
	caller *caller       // counts its requests
	wake   chan struct{} // signaled when there may be something to send
	timer  *time.Timer   // fires when the oldest request may have timed out

	mu          sync.Mutex
	room        *sync.Cond     // signaled when the backlog of unsent responses changes
	over        bool           // no more requests are read
	oldest      *streamRequest // head of the list of requests in flight, in order of arrival
	newest      *streamRequest
	waiting     int
	unsent      []*streamRequest
	unsentBytes int
	taken       time.Time // when the client last accepted a frame, or when the backlog exceeded its limit
	roused      bool      // the loop will call flush
	held        int       // bytes reserved from the budget for requests, responses and gRPC's send buffers
	sending     int       // bytes that gRPC has not sent yet
	moved       uint64    // number of frames sent
	last        bool      // close the stream once all requests are answered

	cut      chan struct{} // signaled when the client holds too much of the budget and is not reading
	leave    chan struct{} // closed when the stream is evicted in favor of another client
	replaced atomic.Bool   // leave is closed
}

// streamRequest is one request of an exchange. The exchange's mutex guards its list links and its completion.
type streamRequest struct {
	request
	exchange    *exchange
	id          uint64
	bytes       int // bytes reserved from the budget, first for the request and then for its response
	op          apipb.Op
	ended       bool
	begun       time.Time
	older, more *streamRequest
	outcome     outcome
	refusal     *api.Error // set if the request was rejected before it reached the loop
}

// exchange serves one stream until the client closes it or the node stops.
func (s *Server) exchange(stream grpc.ServerStream) error {
	e := newExchange(s)
	if err := e.identify(stream); err != nil {
		return err
	}
	defer s.exchanges.Add(-1)
	if s.exchanges.Add(1) > maxExchanges && !s.replace(clientOf(e.shown, e.from)) {
		return status.Errorf(codes.ResourceExhausted, "more than %d streams are open", maxExchanges)
	}
	e.caller = s.callers.join(clientOf(e.shown, e.from))
	defer s.callers.part(e.caller)
	defer e.abandon()
	s.open.Store(e, nil)
	defer s.open.Delete(e)
	heard, said, all := make(chan error, 1), make(chan error, 1), make(chan struct{})
	go func() { heard <- e.recvLoop(stream) }()
	go func() { said <- e.sendLoop(stream, all) }()
	select {
	case err := <-said:
		return err
	case <-e.cut:
		return unread(stream)
	case <-e.leave:
		return errReplaced
	case err := <-heard:
		switch err {
		case io.EOF:
		case errUnread:
			return unread(stream)
		default:
			return err
		}
	}
	close(all)
	select {
	case err := <-said:
		return err
	case <-e.cut:
		return unread(stream)
	}
}

// errUnread ends a stream whose client does not read.
var errUnread = status.Error(codes.ResourceExhausted, "the client is not reading its responses")

// unread closes the stream's connection and returns errUnread. gRPC would keep the unsent responses in memory for as
// long as the connection stayed open.
func unread(stream grpc.ServerStream) error {
	if from, known := peer.FromContext(stream.Context()); known {
		if c, tied := from.AuthInfo.(connection); tied {
			c.conn.Close()
		}
	}
	return errUnread
}

// identify records the client's address and credentials. It also adopts the client's name for the stream, or generates
// one, and sends it back in the header.
func (e *exchange) identify(stream grpc.ServerStream) error {
	chosen := ""
	if names := metadata.ValueFromIncomingContext(stream.Context(), api.RequestIDHeader); len(names) > 0 {
		chosen = names[0]
	}
	e.name, e.shown = requestID(chosen), credentialsOfStream(stream)
	if p, ok := peer.FromContext(stream.Context()); ok {
		e.from = p.Addr.String()
	}
	return stream.SetHeader(metadata.Pairs(api.RequestIDHeader, e.name))
}

// sendLoop sends responses until the stream breaks. It also returns once all requests are answered and no more can
// arrive, because the client has finished sending or the node is stopping.
func (e *exchange) sendLoop(stream grpc.ServerStream, all <-chan struct{}) error {
	draining, ended := e.server.draining, e.server.loop.ended
	last := false
	frame := sending{exchange: e}
	for {
		select {
		case <-e.wake:
			if err := e.answer(stream, &frame); err != nil {
				return err
			}
		case <-all:
			last, all = e.finish(), nil
		case <-draining:
			last, draining = e.finish(), nil
		case <-ended:
			ended = nil
			e.giveUp(func(*streamRequest) bool { return true }, true)
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
		if last && e.idle() {
			return nil
		}
	}
}

func newExchange(s *Server) *exchange {
	e := &exchange{server: s, caller: &caller{}, wake: make(chan struct{}, 1), cut: make(chan struct{}, 1),
		leave: make(chan struct{})}
	e.room = sync.NewCond(&e.mu)
	e.timer = time.AfterFunc(time.Hour, e.expire)
	e.timer.Stop()
	return e
}

// recvLoop reads frames until the stream ends.
func (e *exchange) recvLoop(stream grpc.ServerStream) error {
	var frame apipb.Requests
	for {
		if err := stream.RecvMsg(&frame); err != nil {
			return err
		}
		e.submitFrame(frame.Requests)
		frame = apipb.Requests{} // release the frame's memory while waiting for the next one
		if !e.await() {
			return errUnread
		}
	}
}

// submitFrame validates the requests of a frame, and submits the valid ones to the loop as one batch.
func (e *exchange) submitFrame(frame []apipb.Request) {
	now := time.Now()
	all, hopeful := make([]streamRequest, len(frame)), make([]*request, 0, len(frame))
	barred := e.server.barred()
	rights := e.server.rights(e.shown)
	role := rights.Highest()
	e.mu.Lock()
	if e.over {
		e.mu.Unlock()
		return
	}
	e.hold(len(frame) * askedBytes)
	for i := range frame {
		p, a := &frame[i], &all[i]
		a.exchange, a.id, a.op, a.begun = e, p.Id, p.Op, now
		switch {
		case barred != nil:
			a.refuse(barred)
		case role < neededFor(p.Op):
			a.refuse(lacks(role, neededFor(p.Op)))
		case e.waiting >= maxWaiting:
			a.refuse(refused(api.Overloaded, "more than %d requests are in flight on one stream", maxWaiting))
		default:
			if refusal := e.server.understand(p, &a.request); refusal != nil {
				a.refuse(refusal)
			} else if refusal = e.server.confine(rights, &a.request); refusal != nil {
				a.refuse(refusal)
			} else if refusal = e.refuseSession(p.Op); refusal != nil {
				a.refuse(refusal)
			} else if refusal = e.server.begin(e.caller); refusal != nil {
				e.server.end(e.caller)
				a.refuse(refusal)
			} else if !a.weigh(a.size(), false) {
				e.server.end(e.caller)
				a.refuse(e.server.spent())
			}
		}
		if a.refusal != nil {
			e.unsent = append(e.unsent, a)
			continue
		}
		a.asker = a
		e.link(a)
		hopeful = append(hopeful, &a.request)
	}
	e.mu.Unlock()
	queued, err := e.server.loop.submit(hopeful...)
	for _, q := range hopeful[queued:] {
		q.asker.answered(outcome{err: err})
	}
	if queued < len(frame) {
		e.flush()
	}
}

// spent returns the error for a request that does not fit into the memory budget.
func (s *Server) spent() *api.Error {
	return refused(api.Overloaded, "the node's limit of %d bytes of memory for clients is reached", s.o.MaxClientBytes)
}

func (a *streamRequest) refuse(e *api.Error) { a.refusal, a.ended = e, true }

// understand validates p and translates it into q.
func (s *Server) understand(p *apipb.Request, q *request) *api.Error {
	bad := func(why string) *api.Error { return refused(api.BadRequest, "%s", why) }
	large := func(what string, most any) *api.Error {
		return refused(api.TooLarge, "%s must be at most %d bytes", what, most)
	}
	if stray(p) {
		return bad("a request must have an op, and only the fields of that op")
	}
	switch p.Consistency { // set only for reads
	case apipb.Consistency_LEASE:
		q.how = replica.Lease
	case apipb.Consistency_FOLLOWER:
		q.how = replica.Follower
	case apipb.Consistency_STALE:
		q.stale = true
	}
	keyed, changes := true, true
	switch p.Op {
	case apipb.Op_READ:
		changes, q.read = false, true
	case apipb.Op_WRITE:
		q.command.Op = fsm.Write
	case apipb.Op_CAS:
		q.command.Op = fsm.CAS
	case apipb.Op_DELETE:
		q.command.Op = fsm.Delete
	case apipb.Op_OPEN_SESSION:
		keyed, changes = false, false
		q.command.Op, q.command.TTL = fsm.OpenSession, p.TtlMs
		if p.TtlMs == 0 {
			return bad("ttl_ms is missing or 0")
		}
		if why := longTTL(p.TtlMs); why != "" {
			return bad(why)
		}
	case apipb.Op_TRANSACT:
		keyed = false
		t, err := s.transaction(*cmp.Or(p.Transaction, &api.TransactionRequest{}))
		if err != nil {
			return unfit(err)
		}
		q.command.Op, q.command.Value = fsm.Transact, t.Encode()
		if int64(len(q.command.Value)) > s.o.MaxBodyBytes {
			return large("a request", s.o.MaxBodyBytes)
		}
	case apipb.Op_LIST_KEYS, apipb.Op_WATCH_KEYS:
		keyed, changes, q.read = false, false, true
		if err := s.search(p, q); err != nil {
			return bad(err.Error())
		}
	case apipb.Op_CLOSE_SESSION, apipb.Op_TOUCH_SESSION:
		keyed, changes = false, false
		q.command.Op, q.command.Session = fsm.CloseSession, p.Session
		if p.Op == apipb.Op_TOUCH_SESSION {
			q.command.Op = fsm.Touch
		}
		if p.Session == 0 {
			return bad("a session ID must be a positive number")
		}
	}
	if keyed {
		switch {
		case len(p.Key) > s.o.MaxKeyBytes:
			return large("a key", s.o.MaxKeyBytes)
		case p.Key == "":
			return bad("a key must be non-empty UTF-8")
		case int64(len(p.Value)+len(p.Expect)) > s.o.MaxBodyBytes:
			return large("a request", s.o.MaxBodyBytes)
		}
		q.command.Key, q.command.Value, q.command.Expect = p.Key, p.Value, p.Expect
	}
	if changes && (p.Session != 0 || p.Sequence != 0 || p.Acked != 0) {
		if p.Session == 0 || p.Acked >= p.Sequence {
			return bad("session must be at least 1, and acked less than sequence")
		}
		q.command.Session, q.command.Sequence, q.command.Acked = p.Session, p.Sequence, p.Acked
	}
	return nil
}

// stray reports whether p has no valid op, or sets a field that its op does not use.
func stray(p *apipb.Request) bool {
	left := *p // clear the fields that the op uses, and see what is left
	left.Id, left.Op = 0, 0
	switch p.Op {
	case apipb.Op_READ:
		left.Key = ""
	case apipb.Op_WRITE:
		left.Key, left.Value = "", ""
	case apipb.Op_CAS:
		left.Key, left.Value, left.Expect = "", "", ""
	case apipb.Op_DELETE:
		left.Key = ""
	case apipb.Op_OPEN_SESSION:
		left.TtlMs = 0
	case apipb.Op_CLOSE_SESSION, apipb.Op_TOUCH_SESSION:
		left.Session = 0
	case apipb.Op_TRANSACT:
		left.Transaction = nil
	case apipb.Op_LIST_KEYS, apipb.Op_WATCH_KEYS:
		left.Search = nil
	default:
		return true
	}
	switch p.Op {
	case apipb.Op_READ, apipb.Op_LIST_KEYS:
		if p.Consistency <= apipb.Consistency_STALE {
			left.Consistency = 0
		}
	case apipb.Op_WRITE, apipb.Op_CAS, apipb.Op_DELETE, apipb.Op_TRANSACT:
		left.Session, left.Sequence, left.Acked = 0, 0, 0
	}
	return left != apipb.Request{}
}

// barred returns an error if the node is not accepting requests, because it is stopping or has not started yet.
func (s *Server) barred() *api.Error {
	select {
	case <-s.draining:
		return refused(api.Unavailable, "the node is stopping; the request was not started")
	default:
	}
	if standing, begun := s.o.Standing(replica.Status{}); !begun {
		return notBegun(standing)
	}
	return nil
}

// link adds a request to the in-flight list. e.mu must be held.
func (e *exchange) link(a *streamRequest) {
	if a.older = e.newest; a.older != nil {
		a.older.more = a
	} else {
		e.oldest = a
		e.timer.Reset(e.server.o.RequestTimeout)
	}
	e.newest = a
	e.waiting++
}

// unlink removes a request from the in-flight list. e.mu must be held.
func (e *exchange) unlink(a *streamRequest) {
	if a.older != nil {
		a.older.more = a.more
	} else {
		e.oldest = a.more
	}
	if a.more != nil {
		a.more.older = a.older
	} else {
		e.newest = a.older
	}
	a.older, a.more, a.ended = nil, nil, true
	e.waiting--
	e.server.end(e.caller)
}

// answered implements asker. It queues the response, unless the request was abandoned.
func (a *streamRequest) answered(o outcome) flusher {
	e := a.exchange
	e.mu.Lock()
	defer e.mu.Unlock()
	if a.ended {
		return nil
	}
	e.unlink(a)
	before := e.unsentBytes
	a.command.Value, a.command.Expect = "", ""
	switch refusable := o.refusable(a.read); {
	case refusable && before > maxUnsentBytes:
		o = outcome{err: errQueueFull} // a rejection takes almost no memory
	case !a.weigh(len(a.command.Key)+len(o.result.Value), !refusable):
		o = outcome{err: errSpent}
	}
	a.outcome = o
	if o.err == nil && o.result.Code == fsm.OK && ofSession(&a.command) {
		e.server.used(a.command, o.result, clientOf(e.shown, e.from))
	}
	e.unsent = append(e.unsent, a)
	if e.unsentBytes += len(o.result.Value); before <= maxUnsentBytes && e.unsentBytes > maxUnsentBytes {
		e.taken = time.Now()
		e.room.Signal() // await may be waiting for this
	}
	if e.roused {
		return nil
	}
	e.roused = true
	return e
}

func (e *exchange) flush() {
	e.mu.Lock()
	e.roused = false
	e.mu.Unlock()
	e.wakeUp()
}

func (e *exchange) wakeUp() { ring(e.wake) }

// giveUp fails in-flight requests, oldest first, until which returns false.
func (e *exchange) giveUp(which func(*streamRequest) bool, stopping bool) {
	e.mu.Lock()
	for e.oldest != nil && which(e.oldest) {
		a := e.oldest
		e.unlink(a)
		a.outcome.err = &unansweredError{stopping: stopping, definite: a.request.giveUp()}
		e.unsent = append(e.unsent, a)
	}
	if e.oldest != nil {
		e.timer.Reset(time.Until(e.oldest.begun.Add(e.server.o.RequestTimeout)))
	}
	e.mu.Unlock()
	e.wakeUp()
}

// expire fails the requests that have timed out.
func (e *exchange) expire() {
	late := time.Now().Add(-e.server.o.RequestTimeout)
	e.giveUp(func(a *streamRequest) bool { return !a.begun.After(late) }, false)
}

// abandon cleans up after the client is gone. It withdraws the requests that have not reached the replica, and releases
// the exchange's memory.
func (e *exchange) abandon() {
	e.giveUp(func(*streamRequest) bool { return true }, true)
	e.mu.Lock()
	unheard := e.unsent
	for _, a := range unheard {
		a.outcome = outcome{}
	}
	e.over, e.unsent = true, nil
	e.server.budget.give(e.held)
	e.held = 0
	e.timer.Stop()
	e.room.Broadcast()
	e.mu.Unlock()
	now := time.Now()
	for _, a := range unheard {
		if a.op != apipb.Op_WATCH_KEYS {
			a.report(now, 0, nil)
		}
	}
}

// idle reports whether all requests are answered.
func (e *exchange) idle() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.waiting == 0 && len(e.unsent) == 0 && e.sending == 0
}

// await applies backpressure: it waits until the client has read enough responses to be allowed more requests. It
// returns false if the client has stalled or the exchange is over.
func (e *exchange) await() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for !e.over {
		switch {
		case e.unsentBytes > maxUnsentBytes:
			if time.Since(e.taken) > maxStall {
				return false
			}
			e.mu.Unlock()
			time.Sleep(lookEvery)
			e.mu.Lock()
		case len(e.unsent) > maxUnsent:
			e.room.Wait()
		default:
			return true
		}
	}
	return false
}

// answer sends all queued responses, reusing frame.
func (e *exchange) answer(stream grpc.ServerStream, frame *sending) error {
	for {
		var batch []*streamRequest
		size, carried, held := 0, 0, 0
		now := time.Now()
		e.mu.Lock()
		e.taken = now
		e.moved++
		for len(batch) < len(e.unsent) && size < apipb.FrameBytes {
			a := e.unsent[len(batch)]
			batch = e.unsent[:len(batch)+1]
			carried += len(a.outcome.result.Value)
			held += askedBytes + a.bytes
			size += answerBytes + len(a.outcome.result.Value)
		}
		e.unsent = e.unsent[len(batch):]
		e.unsentBytes -= carried
		e.room.Signal()
		e.mu.Unlock()
		if len(batch) == 0 {
			return nil
		}
		frame.Bytes = size
		frame.Answers.Answers = slices.Grow(frame.Answers.Answers, len(batch))[:len(batch)]
		for i, a := range batch {
			a.fillAnswer(&frame.Answers.Answers[i], now)
			a.outcome = outcome{} // free the value: the loop may keep the request until the end of its turn
		}
		clear(batch) // later responses are appended to the same array
		err := stream.SendMsg(frame)
		clear(frame.Answers.Answers)
		frame.Answers.Answers = frame.Answers.Answers[:0]
		e.mu.Lock()
		e.hold(-held)
		e.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

// report logs the outcome of a request. status is 0 if the client got no response. The record is built only if the rate
// limit allows it to be logged.
func (a *streamRequest) report(now time.Time, status int, refusal *api.Error) {
	e := a.exchange
	e.server.reporter.logRequest(now, func() account {
		steps := trail{begun: a.begun}
		steps.follow(&a.request, e.server.loop)
		what := "no operation"
		if a.op > apipb.Op_NONE && int(a.op) < len(opNames) {
			what = brief(opNames[a.op] + " " + a.command.Key)
		}
		return account{
			id: fmt.Sprintf("%s-%d", e.name, a.id), from: e.from, what: what,
			status: status, refusal: refusal, took: now.Sub(a.begun), trail: &steps,
		}
	})
}

// answerBytes is the approximate size of a response, excluding its value.
const answerBytes = 64

// fillAnswer writes the response to a into an empty Answer.
func (a *streamRequest) fillAnswer(into *apipb.Answer, now time.Time) {
	s := a.exchange.server
	answer, refusal := (*api.Answer)(nil), a.refusal
	if refusal == nil {
		answer, refusal = Outcome(s.o.ID, a.command.Key, a.read, a.outcome.result, a.outcome.err)
		s.o.Metrics.answered(a.op, now.Sub(a.begun), refusal)
	}
	code, late := StatusOf(refusal), now.Sub(a.begun)
	if a.op == apipb.Op_WATCH_KEYS {
		late = 0 // a watch is expected to wait, so it is never slow
	}
	if s.reporter.notable(code, refusal, late) {
		a.report(now, code, refusal)
	}
	into.Id = a.id
	if answer != nil {
		into.Node, into.Value, into.Revision = string(answer.Node), answer.Value, answer.Revision
		into.Index, into.Term, into.Repeated, into.Lease = answer.Index, answer.Term, answer.Repeated, answer.Lease
		into.Session = a.outcome.result.Session
		switch a.op {
		case apipb.Op_CLOSE_SESSION, apipb.Op_TOUCH_SESSION:
			into.Session = a.command.Session
		case apipb.Op_TRANSACT, apipb.Op_LIST_KEYS, apipb.Op_WATCH_KEYS:
			into.Value = ""
			if err := fillKeys(a.op, answer.Value, answer, into); err != nil {
				into.Refusal = &apipb.Refusal{Error: api.Error{Type: api.Unavailable, Message: err.Error()},
					Status: http.StatusServiceUnavailable}
			}
		}
		return
	}
	r := &apipb.Refusal{Error: *refusal, Status: uint32(code)}
	r.LeaderURL = ""
	if url := s.o.ClientURL(refusal.Leader); refusal.Leader != "" && url != "" {
		scheme := "grpc://"
		if s.o.ClientTLS != nil {
			scheme = "grpcs://"
		}
		_, place, _ := strings.Cut(url, "://")
		r.LeaderURL = scheme + place
	}
	refusal.Node = cmp.Or(refusal.Node, s.o.ID)
	into.Node, into.Revision, into.Index = string(refusal.Node), refusal.Revision, refusal.Index
	into.Term, into.Repeated, into.Refusal, into.Lease = refusal.Term, refusal.Repeated, r, refusal.Lease
}

// refuseSession returns an error if op opens a session and the client may not have another one.
func (e *exchange) refuseSession(op apipb.Op) *api.Error {
	if op != apipb.Op_OPEN_SESSION {
		return nil
	}
	return e.server.admitSession(e.caller.client)
}
