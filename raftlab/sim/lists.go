package sim

import (
	"iter"
	"slices"

	"coup/raftnode/fsm"
	"coup/raftnode/server"
)

// A heldList is a client that waits on a node for a change to one of the session's lists. The list disappears with the
// session. The request goes through the same steps as on a real node, and each step takes time.
type heldList struct {
	name   string
	items  []fsm.Item     // the list as the client last saw it
	change *server.Waiter // the change it waits for; nil while it reads the list
	late   int            // ticks since the node's list first differed from items
	goOn   func() (struct{}, bool)
	stop   func()
}

// waitingForEach is the number of clients per list. More than one verifies that notifying a client does not leave the
// others waiting.
const waitingForEach = 2

// awaitList starts a client that waits for a list to change.
func (n *node) awaitList(name string) *heldList {
	known := n.replica.List(name)
	held := &heldList{name: name, items: known.Items}
	held.goOn, held.stop = iter.Pull(func(pause func(struct{}) bool) {
		n.waiters.Await(name, known.Latest, func() (same bool) {
			if held.change != nil || !pause(struct{}{}) { // it was notified, which is sufficient
				return false
			}
			same = n.replica.List(name).Latest <= known.Latest
			return pause(struct{}{}) && same
		}, func(change *server.Waiter) (again bool) {
			held.change = change
			return pause(struct{}{})
		})
	})
	return held
}

// ended advances the client by one step, unless it is blocked, and reports whether it has finished waiting.
func (h *heldList) ended(w *server.Waiters) bool {
	if h.change != nil && !w.Told(h.change) {
		return false
	}
	_, waits := h.goOn()
	return !waits
}

// notifyWaiters notifies the waiting clients at the end of a turn, if the state changed. In most turns it does not.
func (n *node) notifyWaiters() {
	if n.toldAt != n.changes {
		n.toldAt = n.changes
		n.waiters.Tell(n.replica)
	}
}

// judgeLists checks that a node promptly notifies the clients that wait for a list. It does not affect the run.
func (w *World) judgeLists(n *node) {
	if w.session.id == 0 && len(n.lists) == 0 || w.hand != nil {
		return
	}
	if n.calmAt == n.changes && len(n.lists) > 0 {
		return
	}
	n.lists = slices.DeleteFunc(n.lists, func(held *heldList) bool {
		if held.ended(&n.waiters) {
			return true
		}
		if held.late > 0 || !slices.Equal(held.items, n.replica.List(held.name).Items) {
			held.late++
		}
		if held.late > mostLateTicks {
			w.fail("L2", "%s has not notified the watchers of the list %s of a change that it applied %d ticks ago",
				n.id, held.name, held.late)
		}
		return false
	})
	for _, name := range w.session.has.names {
		if w.session.id == 0 || slices.ContainsFunc(n.lists, func(held *heldList) bool { return held.name == name }) {
			continue
		}
		for range waitingForEach {
			n.lists = append(n.lists, n.awaitList(name))
		}
	}
	if !slices.ContainsFunc(n.lists, func(held *heldList) bool { return held.change == nil || held.late > 0 }) {
		n.calmAt = n.changes
	}
}

// forgetLists cancels the waiting clients when the process exits.
func (n *node) forgetLists() {
	for _, held := range n.lists {
		held.stop()
	}
	n.lists = nil
}
