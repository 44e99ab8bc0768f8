package sim

import (
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// A heldWatch is a watch that a process has received but not answered. Times are in ticks of that process.
type heldWatch struct{ since, until uint64 }

// mostLateTicks is how many ticks a watch response may lag behind the change, or behind the watch's timeout.
const mostLateTicks = 2

// appliedAt records the tick at which a process applied a recent entry.
type appliedAt struct{ index, tick uint64 }

// holdWatch wraps the callback of a watch so that the timing of the response is checked.
func (n *node) holdWatch(wait time.Duration, done func(replica.Result, error)) func(replica.Result, error) {
	now := n.replica.Core().Ticks()
	held := &heldWatch{since: now, until: now + uint64(wait/n.world.options.Tick)}
	n.watches = append(n.watches, held)
	return func(r replica.Result, err error) {
		n.watches = slices.DeleteFunc(n.watches, func(h *heldWatch) bool { return h == held })
		if events, damaged := fsm.DecodeEvents(r.Value); err == nil && damaged == nil && len(events.Events) > 0 {
			n.judgeTold(held, events.Events[0].Revision)
		}
		done(r, err)
	}
}

// judgeTold checks that a watch is notified promptly of its first change, which has log index first.
func (n *node) judgeTold(held *heldWatch, first uint64) {
	at := n.appliedLately[first%uint64(len(n.appliedLately))]
	if now := n.replica.Core().Ticks(); at.index == first && now > max(at.tick, held.since)+mostLateTicks {
		n.world.fail("L2", "%s notifies a watch of entry %d only %d ticks after it was applied", n.id, first,
			now-max(at.tick, held.since))
	}
}

// judgeWatches checks, after a tick, that no unanswered watch is overdue.
func (w *World) judgeWatches(n *node) {
	for _, held := range n.watches {
		if now := n.replica.Core().Ticks(); now > held.until+mostLateTicks {
			w.fail("L2", "%s should have responded to a watch by tick %d, but has not by tick %d", n.id, held.until, now)
			return
		}
	}
}
