package sim

import (
	"iter"
	"slices"

	"coup/raftnode/fsm"
	"coup/raftnode/server"
)

// heldList is a client that waits at a process for a list to change: for one of the session's, which goes with that.
// Its request takes the steps that it takes on a real node, and each of them time.
type heldList struct {
	name   string
	items  []fsm.Item     // as the client knows the list
	change *server.Waiter // for which it waits; nil while it looks
	late   int            // ticks for which the process has had others
	goOn   func() (struct{}, bool)
	stop   func()
}

// waitingForEach is how many clients wait for each list: who is told is not to keep the others waiting.
const waitingForEach = 2

// awaitList has a client wait for a list to change.
func (n *node) awaitList(name string) *heldList {
	known := n.replica.List(name)
	held := &heldList{name: name, items: known.Items}
	held.goOn, held.stop = iter.Pull(func(pause func(struct{}) bool) {
		n.waiters.Await(name, known.Latest, func() (same bool) {
			if held.change != nil || !pause(struct{}{}) { // it is told, which will do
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

// ended reports whether a client waits no more.
func (h *heldList) ended(w *server.Waiters) bool {
	if h.change != nil && !w.Told(h.change) {
		return false
	}
	_, waits := h.goOn()
	return !waits
}

// tellWaiters ends a turn for those who wait. Most turns change no state.
func (n *node) tellWaiters() {
	if n.toldAt != n.changes {
		n.toldAt = n.changes
		n.waiters.Tell(n.replica)
	}
}

// judgeLists judges whether a process tells in time who waits for a list. It changes nothing of what happens.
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
			w.fail("L2", "%s has not told who waits for the list %s of a change that it applied %d ticks before",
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

// forgetLists ends the requests of those who wait, with the process.
func (n *node) forgetLists() {
	for _, held := range n.lists {
		held.stop()
	}
	n.lists = nil
}
