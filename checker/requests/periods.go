package requests

import (
	"maps"
	"sort"

	"coup/checker/record"
	"coup/history"
)

// Periods lists the times between excuses, in which the nodes must accept requests. They are sorted and disjoint.
type Periods []record.Span

// index returns the period that contains the whole span of a request, or -1.
func (p Periods) index(request record.Span) int {
	i := sort.Search(len(p), func(i int) bool { return p[i].To > request.To })
	if i == len(p) || request.From < p[i].From {
		return -1
	}
	return i
}

// Excuse reports whether a request overlaps an excuse.
func (p Periods) Excuse(request record.Span) bool { return p.index(request) < 0 }

// Enter prepares the ledger for the next request, and reports whether that is excused. Nodes must serve again in each
// period, even if the fault before it was so brief that no request overlapped it.
func (l *Ledger) Enter(p Periods, request record.Span) (excused bool) {
	period := p.index(request)
	if period != l.period {
		clear(l.serving)
	}
	l.period = period
	return period < 0
}

// Reconsider takes requests that were added as excused, before the periods between their excuses were known. It opens
// the streaks that they have left, and restores which nodes serve. ops is in the order of completion, and ends with
// the latest request.
func (l *Ledger) Reconsider(ops []history.Op, p Periods) {
	again := NewLedger("", l.expected)
	again.sessions = l.sessions
	again.Members = l.Members
	again.sharing = maps.Clone(l.sharing)
	for i := range ops {
		op := &ops[i]
		again.Add(op, again.Enter(p, record.Span{From: op.Invoke, To: op.Return}))
	}
	for _, s := range again.streaks {
		if !s.Ended && s.Value == 0 && l.open[s.Kind] == nil {
			l.open[s.Kind] = s
			l.streaks = append(l.streaks, s)
		}
	}
	l.serving = again.serving
}
