package main

import (
	"sync/atomic"
	"time"

	"coup/history"
)

// tiring is how many requests a node serves before the bugs one-tires and one-drops-a-kind take effect.
const tiring = 100

// A node is one of the store's three nodes. The first makes all decisions, and the others forward requests to it.
type node struct {
	name   string
	lie    string
	again  bool // it has been restarted
	asked  atomic.Int64
	roster *roster // nil unless it is the first node of a store with a membership API
	store  *store  // used by the first node; the others use it only for a bug
	// first forwards a request to the first node, and is nil on that node. If reached is false, the request was not
	// sent.
	first func(entry) (done history.Event, reached bool)
}

// do handles a request.
func (n *node) do(e entry) history.Event {
	if e.Node == "" {
		e.Node = n.name
	}
	refused := e.Event
	refused.Type, refused.Error = history.Fail, "refused"
	rare := n.name == "n3" && (e.Event.F == history.CAS || e.Event.F == history.Acquire)
	switch {
	case n.lie == "refuses" && n.asked.Add(1) > tiring && changes(e.Event),
		n.lie == "read-only" && n.again && changes(e.Event),
		n.lie == "one-refuses" && n.again && n.name == "n3",
		changes(e.Event) && !n.roster.hasQuorum(),
		n.lie == "one-refuses-the-lock" && rare && time.Since(begun) > 10*time.Second,
		n.lie == "one-lacks-a-kind" && rare,
		n.lie == "one-drops-a-kind" && n.name == "n3" && n.asked.Add(1) > tiring && rare,
		n.lie == "one-tires" && n.name == "n3" && n.asked.Add(1) > tiring:
		return refused
	case n.first == nil:
		return n.store.do(e)
	}
	done, reached := n.first(e)
	switch {
	case reached:
		return done
	case n.lie == "alone":
		return n.store.do(e)
	}
	refused.Error = "unreachable"
	return refused
}
