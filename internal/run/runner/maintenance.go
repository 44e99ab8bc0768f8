package runner

import (
	"context"
	"errors"
	"io"
	"time"

	"coup/checker"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/maintenance"
	"coup/nemesis/player"
	"coup/workload"
)

const (
	// quiescingTime is how long the load continues after the notice workload.Quiescing.
	quiescingTime = 50 * time.Millisecond
	// idleWait bounds the wait for the writes in flight, which is checked every idlePoll.
	idleWait, idlePoll = 500 * time.Millisecond, 5 * time.Millisecond
	// lagNoticeTime is how long the load has after the notice workload.FallingBehind, to open streams and use them.
	lagNoticeTime = 800 * time.Millisecond
	// firstMaintenanceProcess is far above the process numbers of any load.
	firstMaintenanceProcess = 1 << 24
)

// A workloadControl lets faults direct the workload. They run on their own goroutines, so it touches the loop only
// through onLoop.
type workloadControl struct {
	loop    *loop
	clients *Clients
	flooder *flooder // nil if the run cannot have floods
	calls   int      // maintenance operations so far
}

var (
	_ nemesis.WorkloadController = (*laneView)(nil)
	_ player.LogSearcher         = (*laneView)(nil)
	_ nemesis.WorkloadNotifier   = (*laneView)(nil)
	_ maintenance.Tracker        = (*laneView)(nil)
)

// maintenanceState returns what is known about the cluster's maintenance, including from the previous run of a Session.
func (r *running) maintenanceState() *maintenance.State {
	if r.previous != nil {
		return r.previous.maintenance
	}
	tails := &logTails{dir: r.dir, watch: r.logs, offsets: map[string]int64{}}
	return &maintenance.State{OutageLimit: max(checker.MaxGap, maxGap(r.System)), NewLogLines: tails.newLines}
}

// MaintenanceState implements maintenance.Tracker.
func (w *workloadControl) MaintenanceState() *maintenance.State {
	if w == nil {
		return nil
	}
	return w.loop.maintenance
}

// onLoop runs f on the loop's goroutine and waits for it. It returns false if the World has ended. w may be nil.
func (w *workloadControl) onLoop(f func(*loop)) bool {
	if w == nil {
		return false
	}
	done := make(chan struct{})
	w.clients.Wake(func() {
		defer close(done)
		f(w.loop)
	})
	select {
	case <-done:
		return true
	case <-w.clients.ended.Done():
		return false
	}
}

// StopClients implements nemesis.WorkloadController. Clients that hold leases are not stopped.
func (w *workloadControl) StopClients(ctx context.Context) (resume func()) {
	if w == nil || w.loop.options.ReliesOnLeases() {
		return nil
	}
	w.onLoop(func(l *loop) { l.idle = true })
	ctx, cancel := context.WithTimeout(ctx, idleWait)
	defer cancel()
	for busy := true; w.onLoop(func(l *loop) { busy = l.changing > 0 }) && busy && ctx.Err() == nil; {
		nemesis.Pause(ctx, idlePoll)
	}
	return func() { w.onLoop(func(l *loop) { l.idle = false }) }
}

// AnnounceStop implements nemesis.WorkloadNotifier.
func (w *workloadControl) AnnounceStop(ctx context.Context) {
	if w != nil && !w.loop.options.ReliesOnLeases() && w.onLoop(func(l *loop) { l.notify(workload.Quiescing) }) {
		nemesis.Pause(ctx, quiescingTime)
	}
}

// AnnounceLag implements nemesis.WorkloadNotifier.
func (w *workloadControl) AnnounceLag(ctx context.Context, node string) {
	if w.onLoop(func(l *loop) { l.notify(workload.FallingBehind, node) }) {
		nemesis.Pause(ctx, lagNoticeTime)
	}
}

// Audit implements player.Auditor.
func (w *workloadControl) Audit(node string) {
	w.onLoop(func(l *loop) { l.notify(workload.FaultHealed, node) })
}

// SearchLogs implements player.LogSearcher.
func (w *workloadControl) SearchLogs() { w.onLoop((*loop).searchLogs) }

// Maintain implements nemesis.WorkloadController. The operation does not count as progress of the clients.
func (w *workloadControl) Maintain(ctx context.Context, f history.F, node string) (history.Type, error) {
	var load workload.Maintainer
	var op workload.Op
	var ok bool
	if !w.onLoop(func(l *loop) {
		if load, ok = l.loaded.(workload.Maintainer); ok {
			op, ok = load.Maintain(l.world.Now(), f)
		}
		if ok {
			op.Process, op.Node, op.Last, op.Patient = firstMaintenanceProcess+w.calls, node, true, true
			w.calls++
			l.record(op.Invocation(l.world.Now()))
		}
	}) || !ok {
		return history.Fail, maintenance.ErrNothingToMaintain
	}
	client := w.clients.connect()
	if held, holds := client.(io.Closer); holds {
		defer held.Close()
	}
	c := w.clients.callWithin(ctx, client, op)
	w.onLoop(func(l *loop) {
		if c.Broken != nil {
			l.problem("%v.", c.Broken)
		}
		l.record(c.Event)
		load.Maintained(c.Event)
	})
	if c.Type != history.OK {
		return c.Type, errors.New(c.Error)
	}
	return history.OK, nil
}
