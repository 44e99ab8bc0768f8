package crashimage

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"coup/checker/guarantee"
	"coup/cluster/crashpoint"
	"coup/internal/process"
)

// Damage may show only when a background task meets it, seconds after the recovery. So some trials end with a watch:
// their nodes run on for Setup.Watch, and are then read again. That takes little CPU time, but holds memory.

const (
	// spareWatchesPerCPU bounds the running trials up to which any further one gets a watch.
	spareWatchesPerCPU = 1
	// Watches that keep other trials waiting may take 1/costlyWatchPart of the time.
	costlyWatchPart = 4
	watchInterval   = 100 * time.Millisecond
)

// A watchKey identifies the states of which the first gets a watch.
type watchKey struct {
	class *class
	mode  crashpoint.Mode
}

// watchKeyOf ignores the mode for a cluster, whose idle nodes would otherwise take too much CPU time from other trials.
func (e *explorer) watchKeyOf(t *trial) watchKey {
	if !e.single {
		return watchKey{class: t.state.class}
	}
	return watchKey{t.state.class, t.state.crash.Mode}
}

// watches holds what decides which trials get one.
type watches struct {
	had     map[watchKey]bool
	passed  passedImages  // those that had one
	running int           // trials that have one ahead, or are in it
	costly  time.Duration // the sum of those that have kept other trials waiting
}

// needsWatch reports whether a trial is the first with its watchKey, and there is time to watch it.
func (e *explorer) needsWatch(l *lane, t *trial) bool {
	return e.Watch > 0 && t.complete && !e.watches.had[e.watchKeyOf(t)] &&
		(!e.isWatchCostly(l) || e.watches.costly+e.Watch <= time.Since(e.begun)/costlyWatchPart)
}

// isWatchCostly reports whether other trials would have to wait for a watch.
func (e *explorer) isWatchCostly(l *lane) bool {
	c := &e.crew
	return e.isSerial(l) || !c.measured.IsZero() && !(c.room.memory && c.room.space)
}

// assignWatch decides whether a trial that begins gets a watch.
func (e *explorer) assignWatch(l *lane, t *trial) {
	w := &e.watches
	spare := e.Watch > 0 && t.complete && !e.isWatchCostly(l) && w.running < spareWatchesPerCPU*max(e.CPUs, 1)
	if !spare && !e.needsWatch(l, t) {
		return
	}
	if w.had == nil {
		w.had = map[watchKey]bool{}
	}
	if e.isWatchCostly(l) {
		w.costly += e.Watch
	}
	w.had[e.watchKeyOf(t)], w.running = true, w.running+1
	t.watch, t.watchCounts = e.Watch, []*atomic.Int32{&l.watching, &e.crew.watching}
}

// carefulWatch returns the watch of a confirmation and its controls. A timer that began with the node's start expires
// later in their watch than in that of a trial which others have slowed down.
func (e *explorer) carefulWatch() time.Duration { return 2 * e.Watch }

// watchNodes lets the nodes run, and reports whether the trial goes on. A restart makes the watch begin again.
func (r *recovery) watchNodes(ctx context.Context) bool {
	for _, count := range r.watchCounts {
		count.Add(1)
		defer count.Add(-1)
	}
	r.watchBegan, r.progressed, r.watching = time.Now(), time.Now(), true
	defer func() { r.watching = false }()
	for len(r.down) > 0 || time.Since(r.progressed) < r.watch {
		if process.Sleep(ctx, watchInterval) != nil || !r.supervise(ctx) {
			return false
		}
	}
	return true
}

// restartAgain kills and restarts a single server that has taken writes, and reports whether it has. A recovery may
// leave damage, such as a torn record, that hides later writes from the next one. In a cluster, the peers would repair
// that. Where a kill may lose writes or deliver messages again, the reads could prove nothing.
func (r *recovery) restartAgain(ctx context.Context) bool {
	d := r.data.index
	if len(r.members) > 1 || !r.written || d.keys == nil ||
		guarantee.For(d.options.Consistency, d.options.Model).AllowsLoss() {
		return false
	}
	if r.searchLogs(); r.problem != nil || r.err != nil { // such a problem does not need the restart
		return false
	}
	if r.err = r.sandbox.Kill(ctx, r.key.node); errors.Is(r.err, os.ErrProcessDone) {
		r.err = nil // it has just exited by itself, which supervise handles
		return false
	} else if r.err == nil {
		r.restartedAgain, r.err = true, r.sandbox.Restart(ctx, r.key.node)
	}
	return r.err == nil
}

// isLate reports whether a trial has had a problem that showed only in its watch.
func (t *trial) isLate() bool { return t.problem != nil && !t.watchBegan.IsZero() }
