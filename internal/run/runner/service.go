package runner

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"coup/history"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/workload"
)

// serviceLog records when the latest completed operations were invoked, so that a fault can observe its effect on
// clients. It is safe for concurrent use, and its zero value is ready for use.
type serviceLog struct {
	mu             sync.Mutex
	tried, changed time.Time
}

// add records an operation that was invoked at the given time.
func (l *serviceLog) add(op workload.Op, invoked time.Time, outcome history.Type) {
	later := func(t time.Time) time.Time { return slices.MaxFunc([]time.Time{t, invoked}, time.Time.Compare) }
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tried = later(l.tried); outcome == history.OK && needsQuorum(op) {
		l.changed = later(l.changed)
	}
}

// needsQuorum reports whether a replicated system must commit something in order to acknowledge an operation. A client
// can release a lock by closing its connection.
func needsQuorum(op workload.Op) bool {
	if op.F == history.Txn {
		t, err := workload.NewTransaction(op.Value)
		return err == nil && t.Writes
	}
	return op.F.Changes() && op.F != history.Release
}

func (l *serviceLog) since(t time.Time) nemesis.Service {
	l.mu.Lock()
	defer l.mu.Unlock()
	return nemesis.Service{Tried: l.tried.After(t), Changed: l.changed.After(t)}
}

// Submit implements World.
func (w *realtime) Submit(op workload.Op, done func(Completion)) {
	invoked := time.Now()
	w.Clients.Submit(op, func(c Completion) {
		w.service.add(op, invoked, c.Type)
		if needsQuorum(op) {
			w.writer.add(op.Node, invoked, c.Event)
			if c.Type == history.OK {
				w.status.accepted(cmp.Or(c.Node, op.Node), invoked)
			}
		}
		done(c)
	})
}

// Service implements nemesis.ClientWatcher.
func (w *realtime) Service(since time.Time) (nemesis.Service, bool) {
	return w.service.since(since), true
}

// Service implements nemesis.ClientWatcher, for a fault that no other can overlap.
func (c *laneView) Service(since time.Time) (nemesis.Service, bool) {
	if w, can := c.Observer.(nemesis.ClientWatcher); can && (c.lane == "" || c.claims.holdsEverything(c.lane)) {
		return w.Service(since)
	}
	return nemesis.Service{}, false
}

// holdsEverything reports whether a lane has claimed all resources.
func (c *claims) holdsEverything(lane string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.held[lane], nemesis.Resource{Kind: nemesis.Everything})
}

var _ reconfig.ExclusiveView = (*laneView)(nil)

// Exclude implements reconfig.ExclusiveView. While it waits, its claim is queued, which keeps new faults from starting.
func (c *laneView) Exclude(ctx context.Context) (release func(), err error) {
	if c.lane == "" || c.claims.holdsEverything(c.lane) {
		return func() {}, nil
	}
	claim := func() error { return c.claims.acquire(c.lane, nemesis.ClaimEverything) }
	if err := nemesis.Eventually(ctx, pollInterval, claim); err != nil {
		c.claims.giveUp(c.lane)
		return nil, err
	}
	return func() { c.claims.releaseEverything(c.lane) }, nil
}

// releaseEverything undoes a lane's claim of all resources. The lane keeps those that it has claimed by name.
func (c *claims) releaseEverything(lane string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held[lane] = slices.DeleteFunc(c.held[lane], func(r nemesis.Resource) bool { return r.Kind == nemesis.Everything })
}
