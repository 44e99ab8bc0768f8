package runner

import (
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/judge/requests"
	"coup/nemesis"
	"coup/workload"
)

// suspiciousOutage is how long requests must have failed without an excuse before faults wait for them.
const suspiciousOutage = 2 * time.Second

// A postponer delays the next fault while requests keep failing without an excuse. The fault would excuse the outage
// before it has reached its limit, and a restart might cure it. It is a tracker.
type postponer struct {
	nopTracker
	repeater *repeater
	limit    func() deadline // of a delay that begins now

	// refused holds when the changes (true) or the reads (false) since their latest success were invoked. It has no entry
	// until they have succeeded after the latest fault, since a schedule may aim at the recovery.
	refused map[bool][]time.Duration
	delay   *deadline // nil unless a fault is waiting
	expired bool      // a delay has reached its limit, so the record already shows the outage

	afterRound bool          // the latest fault was a round, whose calm ends before an outage could look suspicious
	due        time.Duration // when the waiting fault became due
}

func (p *postponer) completed(_ workload.Op, op *history.Op) {
	changes := requests.Changes(op)
	switch tries, served := p.refused[changes]; {
	case p.repeater.excused(op):
	case op.Outcome == history.OK:
		p.refused[changes] = tries[:0]
	case served && requests.Refused(op):
		p.refused[changes] = append(tries, op.Invoke)
	}
}

func (p *postponer) faulted(e nemesis.Event) {
	if p.delay = nil; p.repeater.faults[e.ID] {
		clear(p.refused)
	}
	if e.Phase == nemesis.Install && p.repeater.faults[e.ID] {
		p.afterRound = e.Combination != nil
	}
}

// postpones reports whether a fault that is due must wait. A follow-up aims at a recovery, so it does so only after a
// round.
func (p *postponer) postpones(now time.Duration, followUp bool) bool {
	if p.delay == nil {
		p.due = now
	}
	if p.expired || followUp && !p.afterRound || !p.failing(now) && !p.refusedInCalm(now) {
		p.delay = nil
		return false
	}
	if p.delay == nil {
		limit := p.limit()
		p.delay = &limit
	}
	p.expired = p.delay.over()
	return !p.expired
}

// failing reports whether all reads, all changes or one kind of request are still being tried in vain.
func (p *postponer) failing(now time.Duration) bool {
	lasts := func(tries []time.Duration) bool {
		if len(tries) < requests.MinTries {
			return false
		}
		last := tries[len(tries)-1]
		return last-tries[0] >= suspiciousOutage && last >= max(p.repeater.excusedTill, now-checker.MaxGap/2)
	}
	return lasts(p.refused[true]) || lasts(p.refused[false]) ||
		p.repeater.oldest(now, func(s *requests.Streak, _ *repetition) bool { return lasts(s.Tries) }) != nil
}

// refusedInCalm reports whether a kind of request was refused twice after a round, and has not succeeded since.
func (p *postponer) refusedInCalm(now time.Duration) bool {
	return p.afterRound && p.repeater.oldest(now, func(s *requests.Streak, _ *repetition) bool {
		refusals := 0
		for _, at := range s.Tries {
			if p.repeater.excusedTill <= at && at <= p.due {
				refusals++
			}
		}
		return refusals >= 2
	}) != nil
}

// postponeFaults makes faults wait for the end of an outage. The repeater must already be a tracker.
func (l *loop) postponeFaults() {
	p := &postponer{repeater: l.repeater, refused: map[bool][]time.Duration{},
		limit: func() deadline { return l.deadline(l.repeatBound()) }}
	l.track(p)
	l.injector.postpones = p.postpones
}
