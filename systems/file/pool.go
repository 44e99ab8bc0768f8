package file

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// A pool keeps client programs running. A caller takes one for a request, and then gives it back.
type pool struct {
	launcher *launcher
	idle     chan *program
	ended    context.Context
	end      context.CancelFunc
	workers  sync.WaitGroup

	mu       sync.Mutex
	failure  error       // why a program could not be started
	declared []history.F // the operations and optional requests that the programs declared
}

// newPool starts count programs in the background. Each becomes available once it has responded to hello.
func newPool(from *launcher, count int) *pool {
	c := &pool{launcher: from, idle: make(chan *program, count)}
	c.ended, c.end = context.WithCancel(context.Background())
	for range count {
		c.start()
	}
	return c
}

func (c *pool) start() {
	c.workers.Go(func() {
		p, err := c.launcher.launch()
		c.mu.Lock()
		defer c.mu.Unlock()
		if err != nil {
			c.failure = err
			return
		}
		c.declared = p.declared
		c.idle <- p
	})
}

// acquire waits for an idle program until ctx is done.
func (c *pool) acquire(ctx context.Context) (*program, error) {
	select {
	case p := <-c.idle:
		return p, nil
	case <-ctx.Done():
		return nil, errLate
	}
}

// lateTimeout is how long a program that missed its deadline may still take to respond. It allows for a busy machine.
const lateTimeout = 10 * time.Second

// back returns a program to the pool, given the error of its request. A late program is reused once its response has
// arrived and been discarded. One that never responds, or that failed in another way, is replaced.
func (c *pool) back(p *program, err error) {
	switch {
	case err == nil:
		c.idle <- p
	case errors.Is(err, errLate):
		c.workers.Go(func() {
			ctx, cancel := context.WithTimeout(c.ended, lateTimeout)
			defer cancel()
			if _, err := p.response(ctx); err != nil {
				c.replace(p)
				return
			}
			c.idle <- p
		})
	default:
		c.replace(p)
	}
}

// replace ends a program and starts another.
func (c *pool) replace(p *program) {
	p.end()
	if c.ended.Err() == nil {
		c.start()
	}
}

// failed returns the error of a program that could not be started, if any.
func (c *pool) failed() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

// close kills all programs. None may be in use.
func (c *pool) close() {
	c.end()
	c.workers.Wait()
	for len(c.idle) > 0 {
		(<-c.idle).end()
	}
}

// A connection keeps one client program running per client. Each operation takes whichever program is idle.
type connection struct {
	*pool
	nodes     func() []cluster.Node
	observers map[string]*pool // by node; each pool has one program
	// observing provides those programs. They share no process with the clients, so a status request that makes its
	// process exit costs no operation.
	observing *launcher
	leaders   map[string]string // by shard; the key is "" if one node leads all data
	values    history.Unquoter
	transport *transport
	endpoint  func(node string) *Endpoint
	namespace string

	generation atomic.Int64 // counts the calls of Reconnect
}

// newConnection returns once all programs are ready, so that no operation waits for one to start.
func newConnection(from *launcher, count int, nodes func() []cluster.Node) (*connection, error) {
	c := &connection{pool: newPool(from, count), nodes: nodes, observers: map[string]*pool{},
		observing: &launcher{command: from.command, dir: from.dir, shares: from.shares},
		leaders:   map[string]string{}, endpoint: func(string) *Endpoint { return nil }}
	c.workers.Wait()
	if err := c.failed(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Client implements systems.Connection.
func (c *connection) Client() workload.Client { return &client{connection: c} }

// Reconnect asks each program to replace its connections before its next operation. A new client does not get new ones,
// since all clients share the programs.
func (c *connection) Reconnect() { c.generation.Add(1) }

// Close implements systems.Connection. No operation may be in progress.
func (c *connection) Close() {
	c.close()
	for _, by := range c.observers {
		by.close()
	}
}
