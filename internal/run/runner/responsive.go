package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/workload"
)

// responsiveness tracks which nodes respond to changes before their timeout. A refusal is a response.
type responsiveness struct {
	nopTracker
	timeout time.Duration
	latest  map[string]time.Duration // when the latest such change was invoked
	ignored map[string]int           // the changes that have timed out since then
}

func newResponsiveness(timeout time.Duration) responsiveness {
	return responsiveness{timeout: timeout, latest: map[string]time.Duration{}, ignored: map[string]int{}}
}

func (r *responsiveness) completed(request workload.Op, done *history.Op) {
	switch {
	case !requests.Changes(done):
	case !requests.Refused(done) || done.Return-done.Invoke < request.Timeout(r.timeout)*3/4: // clients give up early
		r.latest[done.Asked] = max(r.latest[done.Asked], done.Invoke)
		r.ignored[done.Asked] = 0
	default:
		r.ignored[done.Asked]++
	}
}

var _ primitive.ResponseProber = (*laneView)(nil)

// ProbeResponse implements primitive.ResponseProber. Another fault could explain the silence, so it does nothing if
// faults overlap.
func (w *workloadControl) ProbeResponse(node string, since time.Time, lift func() error) {
	var limit deadline
	var from time.Duration
	applies := false
	running := w.onLoop(func(l *loop) {
		lanes := l.injector.lanes
		applies = len(lanes) == 1 && l.injector.faults[lanes[0].fault].Class == nemesis.ClassDisk &&
			l.responsive.latest[node] > 0
		limit = l.deadline(l.options.OpTimeout)
		from = l.onClock(since)
	})
	if !running || !applies || w.awaitResponse(node, from, limit) {
		return
	}
	if lift() != nil {
		return
	}
	running = w.onLoop(func(l *loop) { limit = l.confirmingDeadline(max(l.healthBound(), l.traits.Start)) })
	if !running || w.awaitResponse(node, from, limit) {
		return
	}
	w.onLoop(func(l *loop) {
		if n := l.responsive.ignored[node]; n >= requests.MinTries {
			limit.miss(progress.GoalResponsive, shortfall{fmt.Sprintf("%d changes timed out at %s", n, node), []string{node}})
		}
	})
}

// awaitResponse sends changes to a node until it responds to one. It returns false if the limit passes first.
func (w *workloadControl) awaitResponse(node string, since time.Duration, limit deadline) bool {
	for {
		waiting := false
		overdue := false
		running := w.onLoop(func(l *loop) {
			waiting = l.responsive.latest[node] < since && !l.broken() && len(l.missed) == 0 &&
				!l.exitedSince(node, since)
			overdue = waiting && limit.over()
			if !waiting || overdue {
				return
			}
			if op, ok := l.probe.Change(node); ok {
				l.submit(&l.probe, op)
			}
		})
		if !running {
			return true
		}
		if !waiting || overdue {
			return !overdue
		}
		nemesis.Pause(w.clients.ended, idlePoll)
	}
}

func (l *loop) exitedSince(node string, since time.Duration) bool {
	return slices.ContainsFunc(l.exits.incidents,
		func(i record.Incident) bool { return i.Exit != nil && i.Node == node && i.At >= since })
}
