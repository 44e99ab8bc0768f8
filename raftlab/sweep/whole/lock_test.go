package whole

import (
	"context"
	"math/rand/v2"
	"time"

	"coup/raftnode/client"
)

// contend makes a client repeatedly acquire a lock, which is a key bound to a session. Until the client is notified
// that it may have lost the lock, no other client may hold it, even while the holder cannot reach any node.
func (w *world) contend(name string, c *client.Client, random *rand.Rand) {
	db, ttl := client.Over(c, "n1", "n2", "n3"), pick(random, 1500*time.Millisecond, 2700*time.Millisecond)
	for !w.over.Load() {
		time.Sleep(time.Duration(random.Int64N(int64(2 * w.pause))))
		if w.idle.Load() {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 3*w.requestTimeout)
		if session, err := db.Live(ctx, ttl); err == nil {
			if _, err := session.Create(ctx, "lock", name); err == nil {
				w.hold(name, session.Lost(), time.Duration(random.Int64N(int64(2*ttl))), random.IntN(2) == 0)
			}
			_ = session.Close(ctx) // on failure, it expires
		}
		cancel()
	}
}

// hold keeps the lock for a while. If alone is set, it partitions the client from all nodes.
func (w *world) hold(name string, lost <-chan struct{}, most time.Duration, alone bool) {
	select {
	case <-lost: // lost while the response was in flight
		return
	default:
	}
	if other := w.holder.Swap(&name); other != nil {
		w.fail("%s has a lock that %s has, too", name, *other)
	}
	w.cut(alone, name, "n1", "n2", "n3")
	select {
	case <-lost:
	case <-time.After(most):
	}
	w.holder.Store(nil)
	w.cut(false, name, "n1", "n2", "n3")
}
