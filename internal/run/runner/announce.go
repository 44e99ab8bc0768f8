package runner

import (
	"cmp"
	"context"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
)

// A FailureObserver is an Observer that wants to know of failures while the run goes on. It is told of each signature
// once. The failures of the verdict can differ, because they rest on the complete record.
type FailureObserver interface {
	Failure(checker.Failure)
}

const (
	// flushTime is how long after an event the loop has most likely written it to the history's file.
	flushTime = 300 * time.Millisecond
	// diagnoses is how often the record is checked for a violation that a live check has found.
	diagnoses = 3
)

// An announcer is an Observer that names the failure behind a live check's violation. It checks the record of the run
// in the background, because that can take seconds.
type announcer struct {
	Observer
	to   FailureObserver
	dir  string
	seen []string // signatures

	due    time.Duration          // when the next check starts, on the run's clock; 0 until there is a violation
	tries  int                    // checks started so far
	result chan []checker.Failure // not nil while a check is in progress
	cancel context.CancelFunc
}

// Progress implements Observer.
func (a *announcer) Progress(p Progress) {
	a.Observer.Progress(p)
	switch {
	case a.result != nil:
		select {
		case failures := <-a.result:
			a.cancel()
			a.result, a.due = nil, p.Now+time.Second
			if a.announce(failures); slices.ContainsFunc(failures, func(f checker.Failure) bool {
				return f.Checker != checker.NameCrashPoints
			}) {
				a.tries = diagnoses
			}
		default:
		}
	case p.Violation == nil && p.WentBack == nil && p.Failure == "" || a.tries == diagnoses:
	case a.due == 0:
		a.due = p.Now + flushTime
	case p.Now >= a.due:
		ctx, cancel := context.WithCancel(context.Background())
		result := make(chan []checker.Failure, 1)
		a.result, a.cancel, a.tries = result, cancel, a.tries+1
		go func() {
			checked, _ := judge.Diagnose(ctx, a.dir) // the verdict reports an unreadable record
			result <- checked.DistinctFailures
		}()
	}
}

func (a *announcer) announce(failures []checker.Failure) {
	for _, f := range failures {
		if !slices.Contains(a.seen, f.Signature) {
			a.seen = append(a.seen, f.Signature)
			a.to.Failure(f)
		}
	}
}

// close waits for a check in progress, which it cancels. a may be nil.
func (a *announcer) close() {
	if a != nil && a.result != nil {
		a.cancel()
		<-a.result
		a.result = nil
	}
}

// announce reports the failure that one of the runner's own findings shows, if it shows one.
func (r *running) announce(finding record.Reason) {
	if r.announcer != nil {
		r.announcer.announce(judge.Failures(r.Run.FaultsSoFar(r.info), []record.Reason{finding}))
	}
}

// namingTime is how long the announcer gets to name the failure that stops a run.
const namingTime = 2 * time.Second

// reportsStop returns Progress.Stopping. The verdict of a simulation follows at once, so it needs no such report.
func (l *loop) reportsStop(now time.Duration) bool {
	if _, simulated := l.world.(Simulation); simulated || !l.live.stopped() {
		return false
	}
	l.live.stoppedAt = cmp.Or(l.live.stoppedAt, now)
	return l.timeline.End > 0 || now >= l.live.stoppedAt+namingTime
}
