package health

import (
	"slices"
	"time"

	"coup/checker/requests"
	"coup/history"
	"coup/workload"
)

const (
	// retryGrace is how long the workload has to succeed with a refused kind by itself, outside of a check.
	retryGrace = time.Second
	// The pause between two tries of a request doubles from firstRetryPause to maxRetryPause.
	firstRetryPause = 20 * time.Millisecond
	maxRetryPause   = 500 * time.Millisecond
	// maxValuePause applies to a value. A cas follows a write of its key, so the pause must outlast a rate limit.
	maxValuePause = 1200 * time.Millisecond
	// UnknownPause applies after an unknown outcome, since each makes its key harder to check.
	UnknownPause = 3 * time.Second
	// maxUnknown is the number of unknown outcomes after which a request is tried only in checks.
	maxUnknown = 16
)

// A retry is the state of one obligation of the duty Accept.
type retry struct {
	sent, unknown int
	due           time.Duration
	read          bool // the latest request only read its key
	ofValue       bool
	impossible    bool // the load cannot repeat it
}

func (r *retry) completed(e history.Event) {
	limit := maxRetryPause
	if r.ofValue && e.Type == history.OK {
		limit = maxValuePause
	}
	if e.Type == history.Info {
		r.unknown++
		limit = UnknownPause
	}
	pause := min(firstRetryPause<<min(r.sent, 10), limit)
	if !r.read {
		r.due = e.Time + pause
		r.sent++
	} else if r.sent > 0 { // the read itself may have used up a rate limit
		r.due = e.Time + pause/4
	}
}

// oldest returns the oldest streak that can be tried again and satisfies a condition, or nil.
func (p *Probe) oldest(now time.Duration, fits func(*requests.Streak, *retry) bool) *requests.Streak {
	for _, s := range p.ledger.Streaks() {
		if !p.ledger.Owed(s, now) || s.Node != "" && !slices.Contains(p.nodes, s.Node) {
			continue
		}
		if p.retries[s] == nil {
			p.retries[s] = &retry{ofValue: s.Value != 0}
		}
		if state := p.retries[s]; !state.impossible && fits(s, state) {
			return s
		}
	}
	return nil
}

// nextStreak returns the streak to try now and the node to ask, or nil. The oldest may use up the probe's whole rate,
// so one that has yet to be tried at another node goes first.
func (p *Probe) nextStreak(now time.Duration) (_ *requests.Streak, node string) {
	due := func(s *requests.Streak, state *retry) bool {
		return now >= state.due && (p.check != nil || now >= s.Request.Return+retryGrace && state.unknown < maxUnknown)
	}
	s := p.oldest(now, func(s *requests.Streak, state *retry) bool {
		return due(s, state) && state.sent < len(p.nodes) && p.secondOpinion(s, now) != ""
	})
	if s != nil {
		return s, p.secondOpinion(s, now)
	}
	failingValues := 0
	s = p.oldest(now, func(s *requests.Streak, state *retry) bool {
		if s.Value != 0 && len(s.Tries) >= requests.MinTries {
			failingValues++
			if failingValues > 1 { // one decides the verdict, so the others wait for it
				return false
			}
		}
		return due(s, state)
	})
	if s == nil {
		return nil, ""
	}
	return s, p.nodeFor(s, p.retries[s].sent, now)
}

// nextRetry returns a request like a refused one, if one is due.
func (p *Probe) nextRetry(now time.Duration) (op workload.Op, ok bool) {
	s, node := p.nextStreak(now)
	if s == nil {
		return op, false
	}
	state := p.retries[s]
	was := s.Request
	op = workload.Op{F: was.F, Key: was.Key, Value: was.In, Lease: was.AskedLease, Class: was.Class, Form: was.Forms}
	// Overwriting a register would hide that it has lost its value, so a read comes first.
	_, overwrites := was.OnRegister()
	state.read = overwrites && s.Changes && s.Value == 0 && !state.read
	switch {
	case state.read:
		op = workload.Op{F: history.Read, Key: was.Key}
		ok = true
	case s.Value != 0:
		op, ok = workload.RepeatValue(p.load, op)
	default:
		op, ok = workload.Repeat(p.load, op)
	}
	if !ok {
		state.impossible = true
		return op, false
	}
	op.Node = node
	p.retry = state
	return op, true
}
