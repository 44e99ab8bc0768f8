package runner

import (
	"context"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/report"
)

// A FailureObserver is an Observer that wants to know of failures while the run goes on. It is told of each signature
// once. The failures of the verdict can differ, because they rest on the complete record.
type FailureObserver interface {
	Failure(checker.Failure)
}

const (
	// The record of a run in progress is checked when a live checker has found a violation. For the other checkers it is
	// checked periodically: at most every diagnoseEvery, and for at most one part in diagnoseShare of the time.
	diagnoseEvery = 10 * time.Second
	diagnoseShare = 100
	// flushTime is how long after an event the loop has most likely written it to the history's file.
	flushTime = 300 * time.Millisecond
)

// An announcer is an Observer that looks for failures in the record of a run in progress, without blocking the run.
type announcer struct {
	Observer
	to   FailureObserver
	dir  string
	seen []string // signatures

	due       time.Duration          // when the next check starts, on the run's clock
	triggered bool                   // a live checker has found a violation
	result    chan []checker.Failure // not nil while a check is in progress
	began     time.Duration          // when that check started
	cancel    context.CancelFunc
}

// Progress implements Observer.
func (a *announcer) Progress(p Progress) {
	a.Observer.Progress(p)
	if a.result != nil {
		select {
		case failures := <-a.result:
			a.cancel()
			a.result, a.due = nil, p.Now+max(diagnoseEvery, diagnoseShare*(p.Now-a.began))
			a.announce(failures)
		default:
		}
		return
	}
	if !a.triggered && (p.Violation != nil || p.WentBack != nil) {
		a.triggered, a.due = true, p.Now+flushTime
	}
	if p.Now < a.due || p.Left == 0 { // the verdict is near
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan []checker.Failure, 1)
	a.result, a.began, a.cancel = result, p.Now, cancel
	go func() {
		checked, _ := report.Diagnose(ctx, a.dir) // the verdict reports an unreadable record
		result <- checked.DistinctFailures
	}()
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
func (r *running) announce(finding checker.Reason) {
	if r.announcer != nil {
		r.announcer.announce(r.Run.Failures(r.info, finding))
	}
}
