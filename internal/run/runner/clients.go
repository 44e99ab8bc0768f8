package runner

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"coup/history"
	"coup/workload"
)

// Clients executes operations in real time on behalf of a World. Each logical process has its own goroutine and client.
// Completions are delivered through a channel that Wait reads.
type Clients struct {
	start   time.Time // has a monotonic reading
	timeout time.Duration
	connect func() workload.Client

	processes map[int]chan task // used only by the goroutine that calls Submit and Wait
	done      chan func()
	timer     *time.Timer     // ends a Wait
	ended     context.Context // canceling it stops all goroutines
	end       context.CancelFunc
	workers   sync.WaitGroup
}

// A task runs on the goroutine of a process or fault lane, which executes its tasks in order. For a lane, the client is
// nil.
type task func(workload.Client)

// NewClients starts the run's clock and returns Clients that stop when ctx is canceled. timeout applies to operations
// that do not set their own.
func NewClients(ctx context.Context, timeout time.Duration, connect func() workload.Client) *Clients {
	c := &Clients{start: time.Now(), timeout: timeout, connect: connect, processes: map[int]chan task{},
		done: make(chan func(), 64), timer: time.NewTimer(time.Hour)}
	c.ended, c.end = context.WithCancel(ctx)
	return c
}

// Close cancels all operations in progress and waits for them to return.
func (c *Clients) Close() {
	c.end()
	c.workers.Wait()
}

// Now implements World.
func (c *Clients) Now() time.Duration { return time.Since(c.start) }

// Submit implements World. Each process has a goroutine and a client of its own.
func (c *Clients) Submit(op workload.Op, done func(Completion)) {
	process, known := c.processes[op.Process]
	if !known {
		process = c.serve(c.connect)
		c.processes[op.Process] = process
	}
	process <- func(client workload.Client) {
		completion := c.call(client, op)
		c.Wake(func() {
			if completion.Type == history.Info || op.Last {
				c.retire(op.Process)
			}
			done(completion)
		})
	}
}

// retire closes the client of a process that has no operation in flight, if it has a client.
func (c *Clients) retire(process int) {
	if tasks, known := c.processes[process]; known {
		close(tasks)
		delete(c.processes, process)
	}
}

// serve starts a goroutine that runs tasks until the returned channel is closed.
func (c *Clients) serve(connect func() workload.Client) chan task {
	tasks := make(chan task, 1)
	c.workers.Go(func() {
		client := connect()
		if held, holds := client.(io.Closer); holds {
			defer held.Close()
		}
		for {
			select {
			case <-c.ended.Done():
				return
			case do, open := <-tasks:
				if !open {
					return
				}
				do(client)
			}
		}
	})
	return tasks
}

// Wait implements World.
func (c *Clients) Wait(until time.Duration) bool {
	if c.ended.Err() != nil {
		return false
	}
	c.timer.Reset(until - c.Now())
	select {
	case done := <-c.done:
		done()
	case <-c.timer.C:
		return true
	case <-c.ended.Done():
		return false
	}
	for {
		select {
		case done := <-c.done:
			done()
		default:
			return true
		}
	}
}

// Wake makes Wait call f. Any goroutine may call it.
func (c *Clients) Wake(f func()) {
	select {
	case c.done <- f:
	case <-c.ended.Done():
	}
}

// call executes an operation within its timeout.
func (c *Clients) call(client workload.Client, op workload.Op) Completion {
	ctx, cancel := context.WithTimeout(c.ended, op.Timeout(c.timeout))
	defer cancel()
	return c.callWithin(ctx, client, op)
}

// callWithin executes an operation. If the client panics, the outcome is indeterminate, because the request may have
// been sent.
func (c *Clients) callWithin(ctx context.Context, client workload.Client, op workload.Op) (completion Completion) {
	defer func() {
		if p := recover(); p != nil {
			completion.Event = op.Invocation(c.Now())
			completion.Type = history.Info
			completion.Error = fmt.Sprintf("client_panic: %v", p)
			completion.Broken = fmt.Errorf("a client panicked: %v\n%s", p, debug.Stack())
		}
	}()
	completion.Event = client.Do(ctx, op)
	completion.Time = c.Now()
	if f, ok := client.(workload.Fallible); ok {
		completion.Broken = f.Failure()
	}
	return completion
}
