package runner

import (
	"context"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/workload"
)

const (
	// The pause between two checks for a hang is minHangPause, or hangPauseFactor times as long as the last one took.
	minHangPause    = 2 * time.Second
	hangPauseFactor = 4
)

// A hangWatch ends a run whose cluster hangs, as soon as the record proves that. More faults and the final checks would
// each wait for the cluster again. It has no rule of its own: it only decides when to ask the judge.
type hangWatch struct {
	nopTracker
	proven    func() bool   // reports whether the run would be unavailable if it ended now; nil if it must go on
	succeeded time.Duration // when the latest operation succeeded
	changed   time.Duration // the same for a change
	next      time.Duration // the earliest time of the next check
}

func (w *hangWatch) completed(_ workload.Op, done *history.Op) {
	if done.Outcome != history.OK {
		return
	}
	w.succeeded = max(w.succeeded, done.Return)
	if done.F.Changes() {
		w.changed = max(w.changed, done.Return)
	}
}

// watchForHang asks the judge now and then while the cluster has owed something for as long as an outage may last.
func (l *loop) watchForHang(now time.Duration) {
	since := max(l.hang.changed, l.timeline.Load)
	if wait := l.probe.wait; wait != nil && wait.limit != nil {
		since = min(since, wait.limit.begun)
	}
	if now >= l.hang.next && (now-since >= checker.MaxGap || len(l.missed) > 0) {
		l.stopIfUnavailable()
	}
}

// stopIfUnavailable ends the run if the record proves an outage, and reports whether it did. It leaves the phases after
// the faults alone. It waits for an active fault, whose excuses may be recorded only with its end, unless the cluster
// has missed a deadline.
func (l *loop) stopIfUnavailable() bool {
	if l.hang.proven == nil || !l.injector.running || !l.injector.idle() && len(l.missed) == 0 {
		return false
	}
	begun := l.world.Now()
	if l.hang.proven() {
		l.live.hangs = true
		l.live.report("the cluster had stopped making progress")
	}
	now := l.world.Now()
	l.hang.next = now + max(minHangPause, hangPauseFactor*(now-begun))
	return l.live.hangs
}

// provesOutage reports whether the record so far has an outage that is not a known failure.
func (r *running) provesOutage(ctx context.Context, l *loop, world *realtime) bool {
	if r.Flush() != nil { // the loop reports that
		return false
	}
	stalls, _ := world.stalls.seen()
	now := l.world.Now()
	report, err := judge.IfStopped(ctx, r.Run.Dir(), now, stalls, l.starvation.expected(now))
	return err == nil && slices.ContainsFunc(report.DistinctFailures, func(f checker.Failure) bool {
		return f.Verdict == record.Unavailable && f.Known == ""
	})
}

// hungAttempts is how many attempts to heal a fault may fail on a cluster that hangs. More only delay the verdict.
const hungAttempts = 2

// hungDuring reports whether all nodes respond, but acknowledged no write or no membership change during an action that
// lasted as long as an outage may. Nodes that outlive the run never count as hung, since they must be restored.
func (s *injector) hungDuring(action Injected, outcome nemesis.Outcome) bool {
	changesFail := outcome.Combination != nil && outcome.Combination.Unrestored && outcome.Membership != nil
	nodes := s.watch.Watch().Nodes
	if !s.running || s.run.Traits.Attached != nil || action.excuse() != "" || action.End-action.Start < checker.MaxGap {
		return false
	}
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n nemesis.WatchedNode) bool {
		return !n.Responded || n.Wrote > action.Start && !changesFail
	})
}
