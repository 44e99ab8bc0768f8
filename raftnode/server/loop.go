// Package server runs a node's event loop and its client API.
//
// A [Loop] owns the replica and drives it from a single goroutine. In each iteration, called a turn, it passes a batch
// of client requests, peer messages and ticks to the replica. A [Server] serves the HTTP and gRPC APIs on one port. It
// authorizes and validates requests, enforces resource limits, and submits the requests to the loop.
package server

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// Replica is the interface that a Loop drives. *replica.Replica implements it. Only the loop's goroutine calls its
// methods.
type Replica interface {
	// Pass advances time by the given number of ticks. Timeouts fire in the next Process.
	Pass(ticks int)
	// TicksUntilWork returns how many ticks the loop may sleep, or 0 if the last Process left work unfinished.
	TicksUntilWork() int
	Receive(raft.Message)
	// Propose and Change return the index and term of the entry; index 0 means that there is none.
	Propose(fsm.Command, func(replica.Result, error)) (index, term uint64)
	Read(key string, how replica.Consistency, done func(replica.Result, error))
	Change(changes []confchange.Change, done func(replica.Result, error)) (index, term uint64)
	Transfer(to raft.NodeID) error
	HandOver() error
	StepDown() error
	TakeSnapshot() error
	Truncate() error
	Backup() (*replica.Backup, error)
	Stale(key string) (replica.Result, error)
	List(name string) fsm.List
	Sessions(after uint64, most int) (page []fsm.Holder, more bool)
	Owner(session uint64) (owner string, open bool)
	Keys(replica.Keys) (replica.Result, error)
	Watch(over fsm.Span, after uint64, wait time.Duration, done func(replica.Result, error))
	Process() error
	Status() replica.Status
}

// Limits on the loop's input queues.
const (
	maxRequests     = 4096
	maxRequestBytes = 64 << 20
	maxMessages     = 16384
	maxMessageBytes = 64 << 20
	maxInquiries    = 64
)

// turnBytes is approximately how much data the loop takes from each of the request and message queues in one turn. The
// rest waits for the next turn, so that heartbeats are sent and received in between even if the disk or CPU is slow.
const turnBytes = 1 << 20

// errQueueFull rejects a request because the loop's queue is full.
var errQueueFull = errors.New("server: too many requests are waiting")

// An unansweredError means that a request ended without a response from the loop.
type unansweredError struct {
	stopping bool // the node is stopping; otherwise the request timed out
	// definite is true if the request will never reach the replica.
	definite bool
}

func (e *unansweredError) Error() string {
	what := "the request timed out"
	if e.stopping {
		what = "the node is stopping"
	}
	if e.definite {
		return what + "; the request was not started"
	}
	return what + "; the request was started"
}

// A Loop runs a replica on one goroutine. It passes all queued input to the replica before each Process, so that many
// proposals share one fsync.
type Loop struct {
	metrics *Metrics
	made    time.Time
	wake    chan struct{}
	ended   chan struct{} // closed when Run has returned
	leaders atomic.Uint64 // number of leader changes observed
	paused  atomic.Bool
	watches Waiters

	flushers []flusher        // used only by the loop's goroutine
	onQuiet  func(quiet bool) // nil for none

	mu           sync.Mutex
	over         bool
	requests     []*request
	requestBytes int
	messages     []raft.Message
	messageBytes int
	answers      []answer
	inquiries    []func(Replica)
	dropped      uint64 // messages that did not fit into the queue
}

// A request is a client request that is waiting for the loop or, once taken, for the replica.
type request struct {
	read    bool
	stale   bool
	how     replica.Consistency // consistency of a read that is not stale
	queued  int                 // its size in bytes when it was queued
	taken   bool                // passed to the replica; mu guards taken and given
	given   bool                // the caller gave up before it was taken
	command fsm.Command         // a read uses only the key; giveUp modifies it under mu
	// A request with either of these is sent as a transaction. ifRevision makes a Write or Delete conditional on the
	// key's revision, and livesWith attaches a written key to a session.
	ifRevision *uint64
	livesWith  uint64
	put        string // the value of such a Write
	// order, if not nil, runs instead of the read or command. Admin commands and multi-key reads use it.
	order order
	over  *fsm.Span // the keys that order reads, if known; used for authorization
	asker asker

	mu          sync.Mutex
	reached     time.Duration // when it was taken, relative to Loop.made; guarded by mu
	index, term atomic.Uint64 // identify its log entry; 0 if it has none yet
}

// An order is a function that runs on the loop's goroutine. It calls done once, either immediately or in a later turn.
type order = func(r Replica, done func(replica.Result, error))

// size returns the approximate number of bytes that the queued request holds.
func (q *request) size() int {
	q.mu.Lock() // the caller may give up at any time
	defer q.mu.Unlock()
	return len(q.command.Key) + len(q.command.Value) + len(q.command.Expect)
}

// conditional reports whether the request is sent as a transaction instead of a command on one key.
func (q *request) conditional() bool { return q.ifRevision != nil || q.livesWith != 0 }

// An asker receives the outcome of a request.
type asker interface {
	// answered is called at most once, on the loop's goroutine, and must not block. If it returns a flusher, the loop
	// flushes that at the end of the turn.
	answered(outcome) flusher
}

// A flusher batches responses. flush signals that no more will arrive in this turn.
type flusher interface{ flush() }

type outcome struct {
	result replica.Result
	err    error
}

// refusable reports whether the outcome may be replaced by a rejection when there is no memory for its value. That is
// safe only if the request changed nothing.
func (o outcome) refusable(read bool) bool {
	return o.result.Value != "" && (read || o.result.Code != fsm.OK)
}

// single is an asker for one request. The channel must have a buffer of one.
type single chan outcome

func (s single) answered(o outcome) flusher {
	s <- o
	return nil
}

// answer is a reply from the bus, or an error.
type answer struct {
	call *call
	m    raft.Message
	err  error
}

// NewLoop returns a loop that is not running yet. m may be nil.
func NewLoop(m *Metrics) *Loop {
	if m == nil {
		m = NewMetrics()
	}
	return &Loop{metrics: m, made: time.Now(), wake: make(chan struct{}, 1), ended: make(chan struct{})}
}

// Ticks is the clock of a Loop.
type Ticks struct {
	C      <-chan time.Time // wakes the loop
	Passed func() int       // returns the number of ticks since the start; never decreases
	// Alarm schedules C to fire when Passed reaches the given value. It is nil if C fires periodically.
	Alarm func(passed int)
}

// DefaultTick is the default length of a tick.
const DefaultTick = 50 * time.Millisecond

// quietAfter is the number of ticks without work after which a loop is idle.
const quietAfter = 100

// OnQuiet sets a function that is called, on the loop's goroutine, when the loop becomes idle and when it has work
// again. An idle loop still handles heartbeats. A loop starts as not idle. Call OnQuiet before Run.
func (l *Loop) OnQuiet(f func(quiet bool)) { l.onQuiet = f }

// idleDetector notices that a loop has had no work for a while.
type idleDetector struct {
	worked int // tick of the last work
	beaten int // tick of the last heartbeat
	quiet  bool
}

// after records a turn of the loop, and reports whether the loop switched between idle and busy.
func (q *idleDetector) after(b *batch, tick int) (changed bool) {
	if q.work(b, tick) {
		q.worked = tick
	}
	before := q.quiet
	q.quiet = tick-q.worked >= quietAfter
	return q.quiet != before
}

// work reports whether a batch has more than the routine messages between nodes.
func (q *idleDetector) work(b *batch, tick int) bool {
	work := len(b.requests) > 0
	for i := range b.messages {
		m := &b.messages[i]
		if m.Type == raft.MsgHeartbeat {
			// The timer triggers at most one heartbeat per tick, so any more are caused by client reads.
			work = work || q.beaten == tick
			q.beaten = tick
		}
		work = work || !routine(m)
	}
	for i := range b.answers {
		a := &b.answers[i]
		work = work || a.err == nil && !routine(&a.m)
	}
	return work
}

// routine reports whether a message changes nothing. Leaders, and nodes with read-only peers, send and receive such
// messages all the time.
func routine(m *raft.Message) bool {
	switch m.Type {
	case raft.MsgHeartbeat, raft.MsgHeartbeatReply:
		return true
	case raft.MsgFetch, raft.MsgFetchReply:
		return len(m.Entries) == 0 && len(m.Chunk.Data) == 0
	}
	return false
}

// Every returns a clock with ticks of length d, starting now. C fires at the first tick, and afterwards as scheduled by
// Alarm. Call stop to release the timer.
func Every(d time.Duration) (t Ticks, stop func()) {
	begun, timer := time.Now(), time.NewTimer(d)
	return Ticks{
		C:      timer.C,
		Passed: func() int { return int(time.Since(begun) / d) },
		Alarm:  func(passed int) { timer.Reset(time.Until(begun.Add(time.Duration(passed) * d))) },
	}, func() { timer.Stop() }
}

// mostMissed limits the ticks that a loop catches up on after being suspended. Every timeout has expired after that
// many.
const mostMissed = 1000

// Run drives the replica until ctx is done or the replica fails. In the second case it returns the error, and the node
// must stop immediately. The replica receives all elapsed ticks before any other input, even after the process was
// suspended, so that it cannot use an expired lease. Call Run only once.
func (l *Loop) Run(ctx context.Context, r Replica, ticks Ticks) error {
	defer l.end()
	var ledTerm uint64
	var batch batch
	ticked, alarm := 0, 1
	var idleDetector idleDetector
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		case <-l.wake:
		}
		// Let other goroutines run first, so that requests about to arrive join the batch. Read the clock after
		// taking the batch. Otherwise, if the process is suspended in between, a read could be answered under an
		// expired lease.
		runtime.Gosched()
		l.dequeue(&batch)
		passed := ticks.Passed()
		if l.paused.Load() && r.Status().Role != raft.Leader {
			ticked = passed
		}
		if passed > ticked {
			r.Pass(min(passed-ticked, mostMissed))
			ticked = passed
			if s := r.Status(); s.Leader != "" && s.Term != ledTerm {
				ledTerm = s.Term
				l.leaders.Add(1)
			}
		}
		for _, a := range batch.answers {
			a.call.finish(a.m, a.err)
		}
		for _, m := range batch.messages {
			r.Receive(m)
		}
		if len(batch.requests) > 0 {
			now := time.Since(l.made)
			for _, q := range batch.requests {
				l.begin(q, r, now)
			}
		}
		begun := time.Now()
		if err := r.Process(); err != nil {
			return err
		}
		l.metrics.process.Observe(time.Since(begun).Seconds())
		for _, f := range l.flushers {
			f.flush()
		}
		clear(l.flushers)
		l.flushers = l.flushers[:0]
		l.watches.Tell(r)
		for _, ask := range batch.inquiries {
			ask(r)
		}
		patience := r.TicksUntilWork()
		if patience == 0 {
			l.wakeUp()
			idleDetector.worked = ticked
		}
		if idleDetector.after(&batch, ticked) && l.onQuiet != nil {
			l.onQuiet(idleDetector.quiet)
		}
		// A spurious wake-up is cheaper than resetting the timer on every message. So postpone the timer only when
		// the node is idle.
		if due := ticked + max(1, patience); ticks.Alarm != nil &&
			(alarm <= ticked || due < alarm || idleDetector.quiet && due > alarm) {
			ticks.Alarm(due)
			alarm = due
		}
	}
}

// begin passes a request to the replica, unless its caller has given up. now is the time since the loop was created.
func (l *Loop) begin(q *request, r Replica, now time.Duration) {
	q.mu.Lock()
	given := q.given
	if !given {
		q.taken, q.reached = true, now
	}
	q.mu.Unlock()
	done := func(res replica.Result, err error) {
		if f := q.asker.answered(outcome{res, err}); f != nil {
			l.flushers = append(l.flushers, f)
		}
	}
	switch {
	case given:
	case q.order != nil:
		q.order(r, done)
	case q.stale:
		done(r.Stale(q.command.Key))
	case q.read:
		r.Read(q.command.Key, q.how, done)
	default:
		q.proposed(r.Propose(q.command, done))
	}
}

// proposed records the index and term of the request's entry.
func (q *request) proposed(index, term uint64) {
	if index > 0 {
		q.term.Store(term)
		q.index.Store(index)
	}
}

// giveUp abandons the request, and reports whether it is guaranteed never to reach the replica.
func (q *request) giveUp() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.given = !q.taken; q.given {
		q.command.Value, q.command.Expect = "", "" // the loop keeps the request until its turn, so free its memory
	}
	return q.given
}

// submit queues requests in order until the queue is full, and wakes the loop once. It returns the number queued and,
// if that is not all of them, the reason. The remaining requests never reach the replica.
func (l *Loop) submit(requests ...*request) (queued int, err error) {
	l.mu.Lock()
	for _, q := range requests {
		switch size := q.size(); {
		case l.over:
			err = &unansweredError{stopping: true, definite: true}
		case len(l.requests) >= maxRequests, l.requestBytes+size > maxRequestBytes:
			err = errQueueFull
		default:
			q.queued = size
			l.requests = append(l.requests, q)
			l.requestBytes += size
			queued++
		}
		if err != nil {
			break
		}
	}
	l.mu.Unlock()
	if queued > 0 {
		l.wakeUp()
	}
	return queued, err
}

// do queues a request, and waits until it completes, ctx is done, or the loop exits.
func (l *Loop) do(ctx context.Context, q *request) (replica.Result, error) {
	done := make(single, 1)
	q.asker = done
	if share := shareOf(ctx); share != nil {
		q.asker = counted{done, share, q.read}
	}
	if _, err := l.submit(q); err != nil {
		return replica.Result{}, err
	}
	defer trailOf(ctx).follow(q, l)
	select {
	case o := <-done:
		return o.result, o.err
	case <-ctx.Done():
		return replica.Result{}, &unansweredError{definite: q.giveUp()}
	case <-l.ended:
	}
	// The response may have arrived just as the loop exited.
	select {
	case o := <-done:
		return o.result, o.err
	default:
		return replica.Result{}, &unansweredError{stopping: true, definite: q.giveUp()}
	}
}

// Pause stops or restarts the replica's clock, so that a removed node does not campaign. A leader's clock always runs,
// because its lease depends on it: a node that was added back can become the leader before Pause(false) is called.
func (l *Loop) Pause(paused bool) { l.paused.Store(paused) }

// Raise proposes a higher feature level for the state machine. All members must support it; see fsm.KV.Level.
func (l *Loop) Raise(ctx context.Context, level uint64) error {
	_, err := l.do(ctx, &request{command: fsm.Command{Op: fsm.Raise, Level: level}})
	return err
}

// Status asks the replica for its status.
func (l *Loop) Status(ctx context.Context) (replica.Status, error) {
	reply := make(chan replica.Status, 1)
	l.mu.Lock()
	switch {
	case l.over:
		l.mu.Unlock()
		return replica.Status{}, &unansweredError{stopping: true, definite: true}
	case len(l.inquiries) >= maxInquiries:
		l.mu.Unlock()
		return replica.Status{}, errQueueFull
	}
	l.inquiries = append(l.inquiries, func(r Replica) { reply <- r.Status() })
	l.mu.Unlock()
	l.wakeUp()
	select {
	case s := <-reply:
		return s, nil
	case <-ctx.Done():
		return replica.Status{}, &unansweredError{definite: true}
	case <-l.ended:
		return replica.Status{}, &unansweredError{stopping: true, definite: true}
	}
}

// Receive is the bus's Handler. It queues a request from a peer, or drops it if the queue is full.
func (l *Loop) Receive(m raft.Message) {
	size := carried(&m)
	l.mu.Lock()
	switch {
	case l.over:
	case len(l.messages) >= maxMessages, l.messageBytes+size > maxMessageBytes:
		l.dropped++
	default:
		l.messages = append(l.messages, m)
		l.messageBytes += size
	}
	l.mu.Unlock()
	l.wakeUp()
}

// carried returns the size of the entry and chunk data in a message.
func carried(m *raft.Message) int {
	size := len(m.Chunk.Data)
	for i := range m.Entries {
		size += len(m.Entries[i].Data)
	}
	return size
}

func (l *Loop) answered(a answer) {
	l.mu.Lock()
	if !l.over {
		l.answers = append(l.answers, a)
	}
	l.mu.Unlock()
	l.wakeUp()
}

// Bus wraps a bus for the loop's replica. Replies are delivered on the loop's goroutine, so a request that was canceled
// there never gets one. Only that goroutine may use the returned bus.
func (l *Loop) Bus(b bus.Bus) bus.Bus {
	return &loopBus{Bus: b, loop: l, calls: make(map[bus.MessageID]*call)}
}

type loopBus struct {
	bus.Bus
	loop  *Loop
	calls map[bus.MessageID]*call // requests awaiting a reply
}

// A call is a request to a peer that is awaiting a reply. Only the loop's goroutine accesses its fields.
type call struct {
	bus        *loopBus
	id         bus.MessageID
	onResponse func(raft.Message, error)
}

func (b *loopBus) Send(from, to raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) bus.MessageID {
	c := &call{bus: b, onResponse: onResponse}
	c.id = b.Bus.Send(from, to, m, func(m raft.Message, err error) { b.loop.answered(answer{c, m, err}) })
	b.calls[c.id] = c
	return c.id
}

func (b *loopBus) Cancel(id bus.MessageID) {
	delete(b.calls, id)
	b.Bus.Cancel(id)
}

func (c *call) finish(m raft.Message, err error) {
	if _, waiting := c.bus.calls[c.id]; waiting {
		delete(c.bus.calls, c.id)
		c.onResponse(m, err)
	}
}

// A batch is the input for one turn of the loop.
type batch struct {
	requests  []*request
	messages  []raft.Message
	answers   []answer
	inquiries []func(Replica)
}

// mostSpare is the maximum capacity of a slice that is reused for the next batch.
const mostSpare = 1024

// dequeue moves one turn's worth of queued input into b, and reuses b's old slices as the new queues. If input remains,
// it wakes the loop again.
func (l *Loop) dequeue(b *batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b.requests, l.requests, l.requestBytes = turn(b.requests, l.requests, l.requestBytes,
		func(q **request) int { return (*q).queued })
	b.messages, l.messages, l.messageBytes = turn(b.messages, l.messages, l.messageBytes, carried)
	l.answers, b.answers = spare(b.answers), l.answers
	l.inquiries, b.inquiries = spare(b.inquiries), l.inquiries
	if len(l.requests)+len(l.messages) > 0 {
		l.wakeUp()
	}
}

// turn splits a queue that holds the given bytes into the items for this turn (at least one) and the rest. used is a
// slice that it may reuse.
func turn[T any](used, queue []T, bytes int, size func(*T) int) (now, left []T, leftBytes int) {
	if bytes <= turnBytes {
		return queue, spare(used), 0
	}
	taken, n := size(&queue[0]), 1
	for n < len(queue) && taken+size(&queue[n]) <= turnBytes {
		taken += size(&queue[n])
		n++
	}
	return append(spare(used), queue[:n]...), slices.Delete(queue, 0, n), bytes - taken
}

// spare empties a slice for reuse. It returns nil if a burst has made the slice too large to keep.
func spare[T any](list []T) []T {
	if cap(list) > mostSpare {
		return nil
	}
	clear(list)
	return list[:0]
}

func (l *Loop) wakeUp() { ring(l.wake) }

// ring signals a channel with capacity 1, without blocking.
func ring(bell chan struct{}) {
	select {
	case bell <- struct{}{}:
	default:
	}
}

func (l *Loop) end() {
	l.mu.Lock()
	l.over = true
	l.mu.Unlock()
	close(l.ended)
}

// waiting returns the lengths of the queues, and how many messages were dropped so far.
func (l *Loop) waiting() (requests, messages int, dropped uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.requests), len(l.messages), l.dropped
}

// waitingBytes returns the total size of the queued requests and messages.
func (l *Loop) waitingBytes() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requestBytes + l.messageBytes
}
