package runner

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
	"coup/workload"
)

// A watchLog holds what the loop has observed, for the faults that act on it. It is safe for concurrent use, and its
// zero value is ready for use.
type watchLog struct {
	nopTracker
	mu      sync.Mutex
	watch   nemesis.Watch
	awaited time.Duration // when a fault last waited for the nodes' status
}

var _ interface {
	nemesis.Watcher
	nemesis.StatusAwaiter
} = (*laneView)(nil)

// AwaitStatus implements nemesis.StatusAwaiter.
func (l *watchLog) AwaitStatus(now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awaited = now
}

// isAwaited reports whether a fault is waiting for the nodes' status.
func (l *watchLog) isAwaited(now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return now < l.awaited+pollInterval
}

// Watch implements nemesis.Watcher.
func (l *watchLog) Watch() nemesis.Watch {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.watch
	w.Nodes = slices.Clone(w.Nodes)
	return w
}

func (l *watchLog) setTime(now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watch.Now = now
}

// observed replaces the status of all nodes.
func (l *watchLog) observed(round []record.Observation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	nodes := make([]nemesis.WatchedNode, len(round))
	for i, o := range round {
		nodes[i] = nemesis.WatchedNode{ID: o.Node, Asked: o.Asked, Responded: o.Error == "", Role: o.Role, Leader: o.Leader,
			Term: o.Term, Applied: o.Applied}
		if was := l.node(o.Node); was != nil {
			nodes[i].Wrote, nodes[i].Served = was.Wrote, was.Served
		}
	}
	l.watch.Nodes = nodes
}

// completed records an operation if it has succeeded, and is not a local read.
func (l *watchLog) completed(op workload.Op, done *history.Op) {
	if done.Outcome != history.OK || op.FollowerRead {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if needsQuorum(op) {
		l.watch.Writes++
	}
	if n := l.node(cmp.Or(done.Node, op.Node)); n != nil { // the client may have been redirected
		if n.Served = max(n.Served, done.Invoke); needsQuorum(op) {
			n.Wrote = max(n.Wrote, done.Invoke)
		}
	}
}

// node returns the entry of a node, or nil. The caller holds the mutex.
func (l *watchLog) node(id string) *nemesis.WatchedNode {
	if i := slices.IndexFunc(l.watch.Nodes, func(n nemesis.WatchedNode) bool { return n.ID == id }); i >= 0 {
		return &l.watch.Nodes[i]
	}
	return nil
}
