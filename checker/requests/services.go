package requests

import (
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
)

// A Width says how many requests a [Kind] comprises, at its node or at all nodes.
type Width int

// The widths.
const (
	Narrow    Width = iota // one key, class, form or value of an operation
	OneType                // all requests of an operation type
	OneAccess              // all reads, or all changes
	AllTypes
	Part // a share of the requests of an operation type; see Share
)

// A service is a row of the ledger that is wider than a key. It always has an open streak, which begins at its latest
// success. Excuses have no effect on it, since they differ between the limits that apply.
type service struct {
	open    Streak
	ended   []*Streak     // see Ledger.MinOutage
	invoked time.Duration // the latest success
}

// AddToServices is the part of [Ledger.Add] that follows the kinds that are wider than a key.
func (l *Ledger) AddToServices(op *history.Op) {
	ok := op.Outcome == history.OK
	worked := record.Worked(op)
	mismatch := worked && !ok
	try := Try{At: op.Invoke, Node: op.Asked, Refused: Refused(op), Declined: declined(op)}
	if op.Return != history.Never {
		try.Took = op.Return - op.Invoke
	}
	for _, s := range l.servicesOf(op) {
		switch k := &s.open.Kind; {
		case k.Width == AllTypes:
			s.add(op, try, ok, l.MinOutage)
		case k.Width == OneType && k.Node != "": // a mismatch shows that a node serves, but not that a swap works
			own := try
			own.Declined = !try.Refused
			s.add(op, own, worked, l.MinOutage)
		case !mismatch:
			s.add(op, try, ok && (worked || k.Width == OneAccess), l.MinOutage)
		}
	}
}

// declined reports whether a request failed in a way that the state of its object may explain.
func declined(op *history.Op) bool {
	if op.F == history.Dequeue {
		return history.ReportsEmpty(op.Error)
	}
	held := op.F == history.Acquire && strings.Contains(op.Error, history.ErrorHeld)
	return op.Outcome == history.Fail && (held || op.F.Workload() != "")
}

// A route is what decides the services of a request.
type route struct {
	access
	f history.F
}

func (l *Ledger) servicesOf(op *history.Op) []*service {
	r := route{access{op.Asked, Changes(op)}, op.F}
	if all, known := l.routes[r]; known {
		return all
	}
	ofAccess := Kind{Width: OneAccess, Changes: r.changes}
	ofType := Kind{Width: OneType, Changes: r.changes, Operation: r.f}
	for _, k := range slices.Compact([]Kind{{Width: AllTypes}, ofAccess, ofAccess.at(r.node), ofType, ofType.at(r.node)}) {
		if l.services[k] == nil {
			l.services[k] = &service{open: Streak{Kind: k, Span: record.Span{To: record.Never}}}
			l.order = append(l.order, l.services[k])
		}
		l.routes[r] = append(l.routes[r], l.services[k])
	}
	return l.routes[r]
}

func (s *service) add(op *history.Op, try Try, success bool, minOutage time.Duration) {
	if streak := s.streakAt(try.At); streak != nil {
		streak.Note(try, op.Error)
	}
	if !success {
		return
	}
	if minOutage > 0 && op.Return-s.open.From >= minOutage {
		ended := s.open
		ended.Tries = slices.Clone(ended.Tries)
		ended.End(op.Return)
		s.ended = append(s.ended, &ended)
	}
	s.invoked = max(s.invoked, op.Invoke)
	s.open.From = max(s.open.From, op.Return)
	s.open.Succeeded = s.open.From
	s.open.Worked = true
	s.open.Tries = s.open.Tries[:0]
}

// streakAt returns the streak in which a request was invoked, or nil if that was too short to keep.
func (s *service) streakAt(invoked time.Duration) *Streak {
	if invoked >= s.open.From {
		return &s.open
	}
	for i := len(s.ended) - 1; i >= 0 && invoked < s.ended[i].To; i-- {
		if invoked >= s.ended[i].From {
			return s.ended[i]
		}
	}
	return nil
}

// Outages returns the streaks of the kinds of one width, which must not be Narrow. Those of a kind are in order.
func (l *Ledger) Outages(w Width) (all []*Streak) {
	for _, s := range l.order {
		if s.open.Width == w {
			all = append(all, s.ended...)
			all = append(all, &s.open)
		}
	}
	return all
}

// LastSuccess returns when the latest successful request of a kind that is not Narrow was invoked, and the streak since
// then. That is nil if the kind has never succeeded.
func (l *Ledger) LastSuccess(k Kind) (invoked time.Duration, since *Streak) {
	if s := l.services[k]; s != nil && s.open.Worked {
		return s.invoked, &s.open
	}
	return 0, nil
}
