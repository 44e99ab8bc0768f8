package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// scripted is a replica whose responses the test controls. Its lists are guarded by mu.
type scripted struct {
	mu        sync.Mutex
	ticks     int
	processed int
	received  []raft.Message
	proposals []proposal
	process   func() error              // nil does nothing
	decide    func(fsm.Command) outcome // nil leaves proposals pending
	proposed  func()                    // called for each proposal, unless nil
	state     replica.Status
	// Admin commands: the functions that handle them, and the command that was received.
	change   func(s *scripted, changes []confchange.Change) outcome
	begin    func(s *scripted) error
	ordered  string
	statuses func(asked int) replica.Status // in place of state, unless nil
	patience func() int                     // if nil, the result is 1
	asked    int
	lists    map[string]fsm.List
	listed   func() // called when sessions are listed, unless nil
}

type proposal struct {
	command fsm.Command
	done    func(replica.Result, error)
}

func (s *scripted) TicksUntilWork() int {
	if s.patience == nil {
		return 1
	}
	return s.patience()
}

func (s *scripted) Pass(ticks int) { s.locked(func() { s.ticks += ticks }) }

func (s *scripted) Receive(m raft.Message) { s.locked(func() { s.received = append(s.received, m) }) }

func (s *scripted) Propose(c fsm.Command, done func(replica.Result, error)) (index, term uint64) {
	s.locked(func() {
		s.proposals = append(s.proposals, proposal{c, done})
		index, term = uint64(len(s.proposals)), 3
	})
	if s.proposed != nil {
		s.proposed()
	}
	if s.decide != nil {
		o := s.decide(c)
		done(o.result, o.err)
	}
	return index, term
}

func (s *scripted) Read(key string, _ replica.Consistency, done func(replica.Result, error)) {
	s.Propose(fsm.Command{Key: key}, done)
}

func (s *scripted) Stale(key string) (replica.Result, error) {
	return replica.Result{Value: "stale " + key, Node: "n1"}, nil
}

func (s *scripted) List(name string) (l fsm.List) {
	s.locked(func() { l = s.lists[name] })
	return l
}

func (s *scripted) Sessions(uint64, int) ([]fsm.Holder, bool) {
	if s.listed != nil {
		s.listed()
	}
	return nil, false
}

func (s *scripted) Owner(uint64) (string, bool) { return "", false }

func (s *scripted) Keys(replica.Keys) (replica.Result, error) { return replica.Result{}, nil }

func (s *scripted) Watch(fsm.Span, uint64, time.Duration, func(replica.Result, error)) {}

func (s *scripted) Process() error {
	s.locked(func() { s.processed++ })
	if s.process != nil {
		return s.process()
	}
	return nil
}

func (s *scripted) Status() replica.Status {
	if s.statuses == nil {
		return s.state
	}
	s.asked++
	return s.statuses(s.asked)
}

func (s *scripted) Change(changes []confchange.Change, done func(replica.Result, error)) (index, term uint64) {
	s.locked(func() { s.ordered = fmt.Sprint("change ", changes) })
	if s.change != nil {
		o := s.change(s, changes)
		done(o.result, o.err)
	}
	return 9, 3
}

func (s *scripted) HandOver() error                  { return s.order("hand over") }
func (s *scripted) Transfer(to raft.NodeID) error    { return s.order("transfer " + string(to)) }
func (s *scripted) StepDown() error                  { return s.order("step down") }
func (s *scripted) TakeSnapshot() error              { return s.order("snapshot") }
func (s *scripted) Backup() (*replica.Backup, error) { return nil, replica.ErrMembersUnknown }
func (s *scripted) Truncate() error                  { return s.order("truncate") }

func (s *scripted) order(what string) error {
	s.locked(func() { s.ordered = what })
	return s.begin(s)
}

func (s *scripted) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *scripted) waiting() (n int) {
	s.locked(func() { n = len(s.proposals) })
	return n
}

// Catches a read that is served under an expired lease, because the process was suspended between reading the clock and
// taking the request.
func TestTheTimeIsToldAfterWhatWaitsWasTaken(t *testing.T) {
	l := NewLoop(nil)
	var ticked, asked int
	r := &ticking{scripted: &scripted{}, pass: func(ticks int) { ticked += ticks }, read: func() { asked = ticked }}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	told := 0
	ticks := Ticks{C: make(chan time.Time), Passed: func() int {
		// The process is suspended just before it uses this result. Meanwhile a client sends a read.
		if told++; told == 1 {
			q := &request{read: true, how: replica.Lease, asker: make(single, 1)}
			_, err := l.submit(q)
			require.NoError(t, err)
			return 0
		}
		return 100
	}}
	ended := make(chan error, 1)
	go func() { ended <- l.Run(ctx, r, ticks) }()
	l.wakeUp()
	eventually(t, func() bool {
		_, err := l.Status(ctx)
		return err == nil && r.wasAsked()
	})
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, 100, asked, "ticks that the replica had heard of when it was asked")
}

// ticking is a replica that reports ticks and reads to the test.
type ticking struct {
	*scripted
	pass func(ticks int)
	read func()
	done atomic.Bool
}

func (r *ticking) Pass(ticks int) { r.pass(ticks) }
func (r *ticking) Read(string, replica.Consistency, func(replica.Result, error)) {
	r.read()
	r.done.Store(true)
}
func (r *ticking) wasAsked() bool { return r.done.Load() }

// running starts the loop and returns a function that stops it and waits for it to exit.
func running(t *testing.T, l *Loop, r Replica) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.Run(ctx, r, still) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { stop() })
	return stop
}

func eventually(t *testing.T, what func() bool) {
	t.Helper()
	require.Eventually(t, what, 20*time.Second, time.Millisecond)
}

// One fsync must cover all queued requests. Passing them on one at a time would cost an fsync each.
func TestOneProcessCarriesAllThatWaits(t *testing.T) {
	l := NewLoop(nil)
	r := &scripted{decide: func(fsm.Command) outcome { return outcome{} }}
	var waiting sync.WaitGroup
	for range 50 {
		waiting.Go(func() {
			_, err := l.do(t.Context(), &request{})
			require.NoError(t, err)
		})
	}
	eventually(t, func() bool { requests, _, _ := l.waiting(); return requests == 50 })
	l.Receive(raft.Message{})
	running(t, l, r)
	waiting.Wait()
	r.locked(func() {
		require.Len(t, r.proposals, 50)
		require.Len(t, r.received, 1)
		require.Equal(t, 1, r.processed)
	})
}

// Catches a loop that counts as idle while it has requests or entries, and one that never becomes idle because of
// heartbeats or a silent peer.
func TestLoopIsQuietWithoutWork(t *testing.T) {
	l := NewLoop(nil)
	var told []bool
	l.OnQuiet(func(quiet bool) { told = append(told, quiet) })
	var passed atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	turns, ended := make(chan time.Time), make(chan error)
	go func() {
		ended <- l.Run(ctx, &scripted{}, Ticks{C: turns, Passed: func() int { return int(passed.Load()) }})
	}()
	// In each step, the given number of ticks passes and then the input is queued.
	for _, turn := range []struct {
		ticks int64
		waits func()
		quiet bool
	}{
		{99, func() {}, false},
		{1, func() {}, true},
		{1, func() { l.Receive(raft.Message{Type: raft.MsgHeartbeat}) }, true},
		{1, func() { l.Receive(raft.Message{Type: raft.MsgFetch}) }, true},
		{1, func() { l.Receive(raft.Message{Type: raft.MsgHeartbeat}) }, true},
		{0, func() { l.Receive(raft.Message{Type: raft.MsgHeartbeat}) }, false}, // the leader's clients read
		{99, func() {}, false},
		{1, func() {}, true},
		{1, func() { l.Receive(raft.Message{Type: raft.MsgAppend, Entries: make([]raft.Entry, 1)}) }, false},
		{99, func() {}, false},
		{1, func() {}, true},
		{0, func() { _, err := l.submit(&request{asker: make(single, 1)}); require.NoError(t, err) }, false},
		{50, func() { l.Receive(raft.Message{Type: raft.MsgAppendReply}) }, false},
		{99, func() { l.Receive(raft.Message{Type: raft.MsgHeartbeatReply}) }, false},
		{1, func() {}, true},
		{0, func() { l.Receive(raft.Message{Type: raft.MsgFetchReply, Entries: make([]raft.Entry, 1)}) }, false},
	} {
		passed.Add(turn.ticks)
		turn.waits()
		turns <- time.Time{} // sent twice, because the message may have woken the loop first
		turns <- time.Time{}
		turns <- time.Time{}
		require.Equal(t, turn.quiet, len(told)%2 == 1, "after %d ticks: %v", passed.Load(), told)
	}
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, []bool{true, false, true, false, true, false, true, false}, told)
}

// still is a clock that never advances.
var still = Ticks{Passed: func() int { return 0 }}

// Catches a loop that was suspended and forgets the time that passed meanwhile: a lease would last too long.
func TestTimeThatPassedReachesTheReplicaFirst(t *testing.T) {
	l, r := NewLoop(nil), &scripted{}
	ctx, cancel := context.WithCancel(t.Context())
	var passed atomic.Int64
	wakes, ended := make(chan time.Time), make(chan error)
	go func() { ended <- l.Run(ctx, r, Ticks{C: wakes, Passed: func() int { return int(passed.Load()) }}) }()
	for _, now := range []int64{1, 2, 2, 40} {
		passed.Store(now)
		wakes <- time.Time{}
	}
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, 40, r.ticks)
}

// await returns when the loop's current iteration is over.
func await(t *testing.T, l *Loop) {
	for range 2 { // the second iteration begins once the first is over
		_, err := l.Status(t.Context())
		require.NoError(t, err)
	}
}

// Catches a loop that sleeps past the tick at which its replica has work, that resets its alarm for each message, or
// that does not continue its replica's unfinished work.
func TestLoopSleepsAsLongAsItsReplica(t *testing.T) {
	var passed, due atomic.Int64
	var alarms []int
	l, r := NewLoop(nil), &scripted{}
	r.patience = func() (n int) {
		r.locked(func() { n = int(due.Load()) - r.ticks })
		return n
	}
	ctx, cancel := context.WithCancel(t.Context())
	wakes, ended := make(chan time.Time), make(chan error)
	ticks := Ticks{C: wakes, Passed: func() int { return int(passed.Load()) },
		Alarm: func(at int) { alarms = append(alarms, at) }}
	go func() { ended <- l.Run(ctx, r, ticks) }()
	turn := func(now, next int64) {
		due.Store(next)
		passed.Store(now)
		wakes <- time.Time{}
		await(t, l)
	}
	turn(1, 6)   // the tick source sets the first alarm
	turn(3, 8)   // a message arrives and postpones the work due at 6
	turn(6, 11)  // the alarm is too early, so another is set
	turn(8, 10)  // work becomes due before that alarm
	turn(10, 10) // the replica continues without a tick
	eventually(t, func() (ok bool) {
		r.locked(func() { ok = r.processed > 20 })
		return ok
	})
	turn(11, 14)
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, []int{6, 11, 10, 11, 14}, alarms)
	require.Equal(t, 11, r.ticks)
}

// Catches an alarm that fires in an idle node although each heartbeat postpones the work that it was set for.
func TestQuietLoopPutsOffItsAlarm(t *testing.T) {
	var passed atomic.Int64
	var alarms []int
	l, r := NewLoop(nil), &scripted{patience: func() int { return 10 }}
	ctx, cancel := context.WithCancel(t.Context())
	wakes, ended := make(chan time.Time), make(chan error)
	ticks := Ticks{C: wakes, Passed: func() int { return int(passed.Load()) },
		Alarm: func(at int) { alarms = append(alarms, at) }}
	go func() { ended <- l.Run(ctx, r, ticks) }()
	for _, now := range []int64{quietAfter, quietAfter + 3, quietAfter + 6} {
		passed.Store(now)
		wakes <- time.Time{}
		await(t, l)
	}
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, []int{quietAfter + 10, quietAfter + 13, quietAfter + 16}, alarms)
}

// Catches a loop that wakes for each tick although nothing is due, and one that then loses ticks.
func TestIdleTicksWakeNobody(t *testing.T) {
	l, r := NewLoop(nil), &scripted{patience: func() int { return 10 }}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	ticks, stop := Every(time.Millisecond)
	defer stop()
	go func() { ended <- l.Run(ctx, r, ticks) }()
	eventually(t, func() (ok bool) {
		r.locked(func() { ok = r.ticks >= 200 })
		return ok
	})
	cancel()
	require.NoError(t, <-ended)
	require.LessOrEqual(t, r.processed, r.ticks/10+1)
}

// The clock of a node that is not a member is paused, and the ticks that it missed are not delivered later.
func TestTimeStandsStillForWhoIsPaused(t *testing.T) {
	l, r := NewLoop(nil), &scripted{}
	ctx, cancel := context.WithCancel(t.Context())
	var passed atomic.Int64
	wakes, ended := make(chan time.Time), make(chan error)
	go func() { ended <- l.Run(ctx, r, Ticks{C: wakes, Passed: func() int { return int(passed.Load()) }}) }()
	turn := func(now int64, paused bool) {
		l.Pause(paused)
		passed.Store(now)
		wakes <- time.Time{}
		_, err := l.Status(ctx) // waits for the iteration to end
		require.NoError(t, err)
	}
	turn(3, false)
	turn(50, true)
	l.Receive(raft.Message{})
	turn(60, true)
	turn(62, false)
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, 5, r.ticks)
	require.Len(t, r.received, 1, "it hears all the same")
}

// Catches a lease that never expires because a node that was paused as a non-member becomes leader.
func TestTimePassesForALeader(t *testing.T) {
	l, r := NewLoop(nil), &scripted{}
	ctx, cancel := context.WithCancel(t.Context())
	var passed atomic.Int64
	wakes, ended := make(chan time.Time), make(chan error)
	r.process = func() error { // the message makes it leader
		if len(r.received) > 0 {
			r.state = leading(2)
		}
		return nil
	}
	l.Pause(true)
	go func() { ended <- l.Run(ctx, r, Ticks{C: wakes, Passed: func() int { return int(passed.Load()) }}) }()
	turn := func(now int64) {
		passed.Store(now)
		wakes <- time.Time{}
		_, err := l.Status(ctx) // waits for the iteration to end
		require.NoError(t, err)
	}
	turn(10)
	l.Receive(raft.Message{Type: raft.MsgTimeoutNow})
	turn(10)
	turn(13)
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, 3, r.ticks)
}

// A request that never reached the replica definitely has no effect. One that did may still take effect.
func TestTimeoutTellsWhetherTheRequestWasBegun(t *testing.T) {
	t.Run("not started", func(t *testing.T) {
		l, r := NewLoop(nil), &scripted{}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := l.do(ctx, &request{})
		var unanswered *unansweredError
		require.ErrorAs(t, err, &unanswered)
		require.True(t, unanswered.definite)
		// The request is still in the queue, and must not be started after this response.
		running(t, l, r)
		_, err = l.Status(t.Context())
		require.NoError(t, err)
		require.Zero(t, r.waiting())
	})
	t.Run("begun", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		l, r := NewLoop(nil), &scripted{proposed: cancel}
		running(t, l, r)
		_, err := l.do(ctx, &request{})
		var unanswered *unansweredError
		require.ErrorAs(t, err, &unanswered)
		require.False(t, unanswered.definite)
		require.False(t, unanswered.stopping)
	})
}

// This test relies on the race detector: a client's stream may end while its requests are being queued.
func TestRequestsAreGivenUpWhileTheyAreQueued(t *testing.T) {
	loop := NewLoop(nil)
	q, given := &request{command: fsm.Command{Key: "k", Value: "v", Expect: "e"}}, make(chan bool)
	go func() { given <- q.giveUp() }()
	queued, err := loop.submit(q)
	require.NoError(t, err)
	require.Equal(t, 1, queued)
	require.True(t, <-given)
}

// After a failed fsync, nothing may be acknowledged, and no request may be reported as definitely failed.
func TestFailureEndsTheLoopAndAnswersNothing(t *testing.T) {
	broken := errors.New("fsync: input/output error")
	l := NewLoop(nil)
	r := &scripted{process: func() error { return broken }}
	failed := make(chan error, 1)
	go func() {
		_, err := l.do(context.Background(), &request{})
		failed <- err
	}()
	eventually(t, func() bool { requests, _, _ := l.waiting(); return requests == 1 })
	require.ErrorIs(t, l.Run(t.Context(), r, still), broken)
	var unanswered *unansweredError
	require.ErrorAs(t, <-failed, &unanswered)
	require.True(t, unanswered.stopping)
	require.False(t, unanswered.definite, "it may be on other disks")

	_, err := l.do(t.Context(), &request{})
	require.ErrorAs(t, err, &unanswered)
	require.True(t, unanswered.definite, "it came after the end")
	_, err = l.Status(t.Context())
	require.ErrorAs(t, err, &unanswered)
}

// Queues have bounds: a node that cannot keep up refuses requests instead of using more and more memory.
func TestQueuesAreBounded(t *testing.T) {
	l := NewLoop(nil)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for range maxRequests {
		_, err := l.do(over, &request{})
		require.NotErrorIs(t, err, errQueueFull)
	}
	_, err := l.do(over, &request{})
	require.ErrorIs(t, err, errQueueFull)

	l = NewLoop(nil)
	_, err = l.do(over, &request{command: fsm.Command{Value: string(make([]byte, maxRequestBytes+1))}})
	require.ErrorIs(t, err, errQueueFull)
	for range maxMessages + 7 {
		l.Receive(raft.Message{})
	}
	_, messages, dropped := l.waiting()
	require.Equal(t, maxMessages, messages)
	require.Equal(t, uint64(7), dropped)

	l = NewLoop(nil)
	const large = maxMessageBytes / 4
	for _, m := range []raft.Message{
		{Chunk: raft.Chunk{Data: make([]byte, large)}},
		{Entries: []raft.Entry{{Data: make([]byte, large)}, {Data: make([]byte, large)}}},
		{Chunk: raft.Chunk{Data: make([]byte, large)}}, {Chunk: raft.Chunk{Data: make([]byte, 1)}},
		{Entries: []raft.Entry{{Data: make([]byte, 1)}}},
	} {
		l.Receive(m)
	}
	_, messages, dropped = l.waiting()
	require.Equal(t, 3, messages)
	require.Equal(t, uint64(2), dropped)
}

// asking is a replica that sends a message in each Process.
type asking struct {
	scripted
	bus       bus.Bus
	onProcess func()
}

func (a *asking) Process() error {
	if a.onProcess != nil {
		a.onProcess()
	}
	return nil
}

// The replica is single-threaded. Responses that a bus delivers on other goroutines must reach it on the loop's
// goroutine, and responses to canceled messages must not reach it at all.
func TestBusAnswersOnTheLoop(t *testing.T) {
	l := NewLoop(nil)
	direct := &concurrentBus{}
	r := &asking{bus: l.Bus(direct)}
	var inProcess, answers, cancelled int // accessed only by the loop, or after it exits
	done := make(chan struct{})
	r.onProcess = func() {
		r.onProcess = nil
		inProcess++
		for range 10 {
			r.bus.Send("n1", "n2", raft.Message{}, func(raft.Message, error) {
				if answers++; answers == 10 {
					close(done)
				}
			})
			id := r.bus.Send("n1", "n2", raft.Message{}, func(raft.Message, error) { cancelled++ })
			r.bus.Cancel(id)
		}
		inProcess--
	}
	stop := running(t, l, r)
	l.wakeUp()
	<-done
	direct.running.Wait()
	_, err := l.Status(t.Context())
	require.NoError(t, err)
	require.NoError(t, stop())
	require.Zero(t, inProcess)
	require.Equal(t, 10, answers)
	require.Zero(t, cancelled)
	require.Equal(t, 10, direct.cancelled)
}

// concurrentBus responds to each message on another goroutine, even to canceled messages.
type concurrentBus struct {
	last      bus.MessageID
	cancelled int
	running   sync.WaitGroup
}

func (b *concurrentBus) Send(_, _ raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) bus.MessageID {
	b.last++
	b.running.Go(func() { onResponse(m, nil) })
	return b.last
}

func (b *concurrentBus) Respond(_, _ raft.NodeID, _ raft.Message) {}
func (b *concurrentBus) Cancel(bus.MessageID)                     { b.cancelled++ }

// Catches heartbeats that wait until all queued bulk data is on disk.
func TestATurnTakesLittleBulkData(t *testing.T) {
	l := NewLoop(nil)
	value := strings.Repeat("x", turnBytes/2+1)
	var all []*request
	for i := range 5 {
		all = append(all, &request{command: fsm.Command{Op: fsm.Write, Key: strconv.Itoa(i), Value: value}})
		l.Receive(raft.Message{Type: raft.MsgAppend, Index: uint64(i), Entries: []raft.Entry{{Data: []byte(value)}}})
	}
	queued, err := l.submit(all...)
	require.NoError(t, err)
	require.Equal(t, 5, queued)
	l.Receive(raft.Message{Type: raft.MsgHeartbeat})
	var b batch
	for i := range 5 {
		l.dequeue(&b)
		require.Equal(t, []*request{all[i]}, b.requests)
		require.EqualValues(t, i, b.messages[0].Index)
		require.Equal(t, i < 4, len(b.messages) == 1, "the heartbeat comes along with the last")
		require.Len(t, l.wake, 1, "there is more, or was when the queue was filled")
		if i < 3 {
			<-l.wake
		}
	}
	requests, messages, _ := l.waiting()
	require.Zero(t, requests+messages+l.requestBytes+l.messageBytes)
	l.dequeue(&b)
	require.Empty(t, b.requests)
}
