package whole

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/raftnode/client"
)

// toldWithin is how soon any node of a healthy cluster must notify a client that waits for a change.
const toldWithin = 500 * time.Millisecond

// waiter is a client that waits for a change at a node.
type waiter struct {
	what string
	ask  func() (told bool, err error)
}

// tells checks that each node promptly notifies clients that wait for a change: a write to a key, or a session that
// joins or leaves a list. No fault is active during the check.
func (w *world) tells() {
	if w.requestTimeout < 4*toldWithin || w.bounds.requests > 0 {
		return // nodes would time out the waiters, or have no room for all of them
	}
	ctx, c, node := context.Background(), w.clients[0], string(w.ids[0])
	session, err := c.OpenSession(ctx, node, 20*time.Second)
	if err != nil {
		return
	}
	defer func() { _ = session.Close(ctx, node) }() // on failure, it expires
	before, err := c.Write(ctx, node, "told", "x")
	if err != nil {
		return
	}
	name := fmt.Sprint("told", before.Revision)
	var come, gone []waiter
	entered := before.Revision
	for _, id := range slices.Concat(w.ids, w.ids) { // two clients wait at each node
		come = append(come, waiter{fmt.Sprintf("%s of a key", id), func() (bool, error) {
			seen, err := c.Changes(ctx, string(id), client.Range{Prefix: name}, before.Revision)
			return len(seen.Changes) > 0, err
		}}, waiter{fmt.Sprintf("%s of a list", id), func() (bool, error) {
			seen, err := c.Watch(ctx, string(id), name, before.Revision)
			return len(seen.Items) > 0, err
		}})
		gone = append(gone, waiter{fmt.Sprintf("%s that a list is empty", id), func() (bool, error) {
			seen, err := c.Watch(ctx, string(id), name, entered)
			return len(seen.Items) == 0, err
		}})
	}
	w.await(come, func() error {
		if _, err := c.Write(ctx, node, name, "y"); err != nil {
			return err
		}
		item, err := session.Enlist(ctx, node, name, "here")
		entered = item.Revision
		return err
	})
	if entered > before.Revision {
		w.await(gone, func() error { return session.Close(ctx, node) })
	}
}

// await starts the waiters, makes the change, and checks that all are notified in time.
func (w *world) await(all []waiter, change func() error) {
	told, errs, ended := make([]bool, len(all)), make([]error, len(all)), make([]time.Time, len(all))
	var waiting sync.WaitGroup
	for i, one := range all {
		waiting.Go(func() {
			told[i], errs[i] = one.ask()
			ended[i] = time.Now()
		})
	}
	time.Sleep(toldWithin / 2) // until all are waiting
	err := change()
	changed := time.Now()
	waiting.Wait()
	for i, one := range all {
		if late := ended[i].Sub(changed); err == nil && errs[i] == nil && (!told[i] || late > toldWithin) {
			w.fail("all is well, and a client that waits is told by %s %v after the change; what it waits for is in the answer: %t",
				one.what, late, told[i])
		}
	}
}
