package workload

import (
	"time"

	"coup/history"
)

const (
	// longStream outlasts the partition of a lagging node. The restart that follows usually ends the stream earlier.
	longStream = 35 * time.Second
	// longStreamChanges is the time between two writes to the key of the long streams.
	longStreamChanges = 200 * time.Millisecond
	// farFuture is more revisions than a lagging node misses.
	farFuture = 1 << 20
)

// A laggingNode is the mvcc load's reaction to the notice FallingBehind. Watches stay open on the node until it has
// caught up, because a snapshot replaces the state on which they rely. All other requests go to the other nodes, or
// clients would spend most of their time waiting for timeouts, and the node would miss too little.
type laggingNode struct {
	node       string
	until      time.Duration // when the partition ends at the latest
	watched    *object
	ahead      []int64      // for each stream that is still to be opened, how far after the latest revision it starts
	open       map[int]bool // the processes that are reading a long stream
	nextChange time.Duration
}

// begin plans the long streams. They leave most of the watchers free, since a run needs short streams to end.
func (l *laggingNode) begin(now time.Duration, node string, watched *object, watchers int) {
	l.node, l.until, l.watched, l.ahead = node, now+longStream, watched, nil
	if len(l.open) == 0 {
		l.open, l.ahead = map[int]bool{}, []int64{1, farFuture}[:min(2, (watchers-1)/2)]
	}
}

// stream returns the next long stream, if one is due.
func (l *laggingNode) stream(now time.Duration, process int, latest int64) (op Op, due bool) {
	if len(l.ahead) == 0 || now >= l.until {
		return op, false
	}
	request := history.StreamRequest{Starts: []int64{latest + l.ahead[0]}, Duration: longStream}
	l.ahead, l.open[process] = l.ahead[1:], true
	return Op{F: history.WatchStream, Key: l.watched.key, Value: request.Value(), Node: l.node}, true
}

// wantsChange reports whether the next operation should write the watched key, which may have been retired.
func (l *laggingNode) wantsChange(now time.Duration) bool {
	if len(l.open) == 0 || now < l.nextChange {
		return false
	}
	l.nextChange = now + longStreamChanges
	return true
}

// divert returns the node for a request that a client was about to send to the given one.
func (l *laggingNode) divert(now time.Duration, node string, clients *slots) string {
	for node == l.node && now < l.until && len(clients.nodes) > 1 {
		node = clients.randomNode()
	}
	return node
}
