package runner

import (
	"cmp"
	"time"

	"coup/internal/run/health"
	"coup/nemesis"
)

const (
	// holdNoteAfter is how long the first fault may be held back before that gets a line of its own.
	holdNoteAfter = 2 * time.Second
	maxHoldNotes  = 3
)

// A holdback follows what keeps the first fault from beginning.
type holdback struct {
	owed  string // what the health probe waits for
	since time.Duration
	noted map[string]bool
}

// owing describes an obligation or, failing that, a node that lags.
func owing(owed obligation, lag shortfall) string {
	switch owed.Duty {
	case health.None:
		return lag.text
	case health.BeReliable:
		return owed.text + " fails too often"
	}
	return "no success yet for " + owed.text
}

// heldBy returns what holds back the first fault now, or "" if nothing does or it has begun.
func (l *loop) heldBy() string {
	s := l.injector
	if !s.running || l.successes.disturbed || len(s.faults) == 0 {
		return ""
	}
	if s.skipped.Result == nemesis.ResultSkipped {
		return s.skipped.Fault + " cannot begin: " + s.skipped.Reason
	}
	if !s.idle() {
		return ""
	}
	if l.probe.wait == nil {
		return l.lacks(disagreement).text
	}
	return cmp.Or(l.hold.owed, l.lacks(disagreement).text)
}

// reportHold returns heldBy for the progress line, and notes a cause that lasts.
func (l *loop) reportHold(now time.Duration) string {
	cause, h := l.heldBy(), &l.hold
	if cause == "" {
		h.since = now
	} else if now >= h.since+holdNoteAfter && !h.noted[cause] && len(h.noted) < maxHoldNotes {
		h.noted[cause], h.since = true, now
		l.observer.Note(now, "the first fault is waiting: "+cause)
	}
	return cause
}
