package nemesis

import (
	"time"

	"coup/internal/catchup"
)

// A Watcher is a View that passes on what the run itself observes. It never waits or sends a request, so a fault that
// relies on it also works in a sequential cluster.
type Watcher interface {
	Watch() Watch
}

// A StatusAwaiter is a Watcher that requests the nodes' status more often while a fault waits for it.
type StatusAwaiter interface {
	// AwaitStatus must be called at every check of a wait, with the time on the run's clock.
	AwaitStatus(now time.Duration)
}

// A Watch is what a run has observed so far. Its times are relative to the start of the run.
type Watch struct {
	Now    time.Duration // when the current action on the cluster began
	Writes int           // successful operations that needed a commit
	Nodes  []WatchedNode
}

// A WatchedNode holds the latest status of a node, and its latest successful operations.
type WatchedNode struct {
	ID        string
	Asked     time.Duration // when the status was requested
	Responded bool          // if not, Role, Leader, Term and Applied are zero
	Role      string
	Leader    string
	Term      uint64
	Applied   uint64
	Wrote     time.Duration // when the latest write that succeeded at this node was invoked
	Served    time.Duration // the same for any operation but a local read
}

// Node returns what is known about a node, which may be nothing.
func (w Watch) Node(id string) WatchedNode {
	for _, n := range w.Nodes {
		if n.ID == id {
			return n
		}
	}
	return WatchedNode{ID: id}
}

// Leader returns the node with the highest term that has claimed to lead since a time, or "". It ignores except.
func (w Watch) Leader(since time.Duration, except string) string {
	var best WatchedNode
	for _, n := range w.Nodes {
		if n.Role == RoleLeader && n.Asked >= since && n.ID != except && (best.ID == "" || n.Term > best.Term) {
			best = n
		}
	}
	return best.ID
}

// applied returns the highest index that a node has applied.
func (w Watch) applied() (index uint64) {
	for _, n := range w.Nodes {
		index = max(index, n.Applied)
	}
	return index
}

// CaughtUp reports whether a node has all that the cluster had at an earlier time.
func (w Watch) CaughtUp(node string, earlier Watch) bool {
	n := w.Node(node)
	if n.Applied == 0 { // an index says more, because a node may pass requests on to the leader
		return n.Served > earlier.Now
	}
	target := catchup.Target(earlier.applied())
	return n.Asked > earlier.Now && (n.Leader != "" || n.Served > earlier.Now) && target.Reached(n.Applied)
}
