package runner

import (
	"cmp"
	"strings"

	"coup/checker"
	"coup/checker/txn"
	"coup/history"
	"coup/workload"
)

// startLiveChecks prepares to check operations as they are recorded, if anybody needs the result early.
func (l *loop) startLiveChecks() {
	o := l.options
	if l.observer != (Silent{}) || o.StopAtViolation {
		l.store = &checker.StoreRevisions{SkipLeases: true}
		if l.workload != nil && l.workload.Name() == workload.Default {
			l.live = checker.NewLive()
			l.live.SkipLeases = true
		} else if l.workload != nil && l.workload.Model() == checker.Transactions {
			l.live = checker.NewLive()
			l.live.Isolation = cmp.Or(o.Isolation, txn.Strictest)
		}
	}
}

// write writes an event to the history and passes it to the live checkers.
func (l *loop) write(e *history.Event) {
	if err := l.recorder.History(e); err != nil {
		l.problem("An operation could not be recorded: %v.", err)
		l.live, l.store = nil, nil
	}
	if l.store != nil && l.store.Take(e) != nil {
		l.stopped = l.options.StopAtViolation
	}
	if l.live == nil {
		return
	}
	if err := l.live.Take(e); err != nil {
		l.problem("The history is malformed at event %d: %v.", e.Index, err)
		l.live = nil
		return
	}
	l.stopped = l.stopped || l.options.StopAtViolation && l.live.Violation() != nil
}

// violation describes the violation that the live checkers found, or returns "" if there is none.
func (l *loop) violation() string {
	if l.live != nil && l.live.Violation() != nil {
		return l.live.Violation().String() + "."
	}
	if l.injector.violation != nil {
		return "the membership is not linearizable."
	}
	if l.store != nil && l.store.Violation() != nil {
		return "the" + strings.TrimPrefix(l.store.Violation().String(), "The")
	}
	return ""
}
