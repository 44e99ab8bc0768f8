package sim

import (
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// heldWatch is a watch that a process has taken up and not answered. Times are ticks of the process.
type heldWatch struct{ since, until uint64 }

// mostLateTicks is how much later a watch may be answered than there is something to tell, or than its wait is over.
const mostLateTicks = 2

// appliedAt is when a process applied one of its latest entries.
type appliedAt struct{ index, tick uint64 }

// holdWatch has the answer to a watch judged by when it comes. It is called with what takes the answer.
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

// judgeTold judges when a watch is told of the first change since it began.
func (n *node) judgeTold(held *heldWatch, first uint64) {
	at := n.appliedLately[first%uint64(len(n.appliedLately))]
	if now := n.replica.Core().Ticks(); at.index == first && now > max(at.tick, held.since)+mostLateTicks {
		n.world.fail("L2", "%s tells a watch of entry %d only %d ticks after it was applied", n.id, first,
			now-max(at.tick, held.since))
	}
}

// judgeWatches judges the watches that a process has not answered when time has passed for it.
func (w *World) judgeWatches(n *node) {
	for _, held := range n.watches {
		if now := n.replica.Core().Ticks(); now > held.until+mostLateTicks {
			w.fail("L2", "%s was to answer a watch at its tick %d at the latest, and has not by %d", n.id, held.until, now)
			return
		}
	}
}
