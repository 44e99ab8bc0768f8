package client

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// turns tracks the order in which a DB tries its nodes. The node that last served a request, usually the leader, comes
// first, and unresponsive nodes come last. Nodes are keyed by host, because one node can have two names.
type turns struct {
	mu     sync.Mutex
	served string
	silent map[string]int // for each unresponsive host, the value of count at its last failure
	count  int
}

// of sorts nodes, in place, into the order in which to try them.
func (t *turns) of(nodes []string, host func(node string) string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	turn := func(node string) int {
		if at := host(node); at != t.served {
			return t.silent[at]
		}
		return -1
	}
	slices.SortStableFunc(nodes, func(a, b string) int { return cmp.Compare(turn(a), turn(b)) })
	return nodes
}

// heard records that a node served a request.
func (t *turns) heard(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.served = host
	delete(t.silent, host)
}

// missed records that a node timed out or was unreachable.
func (t *turns) missed(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.served == host {
		t.served = ""
	}
	if t.silent == nil {
		t.silent = make(map[string]int)
	}
	t.count++
	t.silent[host] = t.count
}

// isSilent reports whether a node failed to respond to its last request. Such a node is tried only in its turn: the
// client ignores redirects from nodes that still consider it the leader.
func (t *turns) isSilent(host string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.silent[host] != 0
}

// share returns a context for one attempt, which divides the remaining time equally among the nodes left to try.
func share(ctx context.Context, left int) (context.Context, context.CancelFunc) {
	until, limited := ctx.Deadline()
	if !limited || left == 1 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Until(until)/time.Duration(left))
}
