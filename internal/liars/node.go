package main

import (
	"sync/atomic"

	"coup/history"
)

// tiring is how often a node answers that will refuse everything.
const tiring = 100

// node is one of three. The first decides all, and the others hand on to it what they are asked.
type node struct {
	name  string
	lie   string
	again bool // it was started before
	asked atomic.Int64
	store *store // of the first node; another one has it only to lie
	// first asks the first node, and is nil there. It reports whether that was reached: if not, nothing was sent.
	first func(entry) (done history.Event, reached bool)
}

// do answers a request.
func (n *node) do(e entry) history.Event {
	if e.Node == "" {
		e.Node = n.name
	}
	refused := e.Event
	refused.Type, refused.Error = history.Fail, "refused"
	rare := n.name == "n3" && (e.Event.F == history.CAS || e.Event.F == history.Acquire)
	switch {
	case n.lie == "refuses" && changes(e.Event),
		n.lie == "read-only" && n.again && changes(e.Event),
		n.lie == "one-refuses" && n.again && n.name == "n3",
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
