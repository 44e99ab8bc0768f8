package requests

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"coup/checker/record"
	"coup/history"
)

// A Streak is an obligation: a period in which no request of one kind succeeded. The next success meets it. A Narrow
// kind has one only after a refusal by a node that served other requests.
type Streak struct {
	Kind
	record.Span               // it ends at Never while the streak is open
	Request     history.Op    // of a Narrow kind: the first one, reduced to what belongs to the kind
	Tries       []Try         // in the order of their invocation
	Error       string        // the latest one
	Succeeded   time.Duration // of a wider kind: when the last success before the streak returned
	Worked      bool          // the kind had succeeded before
	Ended       bool          // it has succeeded since
}

// A Try is a request that was invoked during a streak.
type Try struct {
	At       time.Duration
	Took     time.Duration // 0 if unknown
	Node     string
	Class    string // see history.Op; set only for a Narrow kind
	Refused  bool
	Declined bool // the state of its object may explain that it did not succeed
}

// Open returns a streak without tries.
func Open(k Kind, from time.Duration) *Streak {
	return &Streak{Kind: k, From: from, To: record.Never}
}

// Note adds a try, and its error if it has one.
func (s *Streak) Note(try Try, err string) {
	i := len(s.Tries)
	for i > 0 && s.Tries[i-1].At > try.At {
		i--
	}
	s.Tries = slices.Insert(s.Tries, i, try)
	s.From = min(s.From, try.At)
	s.Error = cmp.Or(err, s.Error)
}

// End records the success that meets the obligation.
func (s *Streak) End(at time.Duration) {
	s.Ended = true
	s.To = at
}

// Tried returns the span from the first try to the last. The streak must have one.
func (s *Streak) Tried() record.Span {
	return record.Span{From: s.Tries[0].At, To: s.Tries[len(s.Tries)-1].At}
}

// Refusals returns the series of refused tries. One ends at a pause that is longer than maxPause, or at a declined try.
func (s *Streak) Refusals(maxPause time.Duration) (all []*Streak) {
	var series *Streak
	for _, try := range s.Tries {
		if try.Declined || series != nil && try.At-series.Tried().To > maxPause {
			series = nil
		}
		if try.Declined || !try.Refused {
			continue
		}
		if series == nil {
			series = new(*s)
			series.Tries = nil
			series.From = try.At
			all = append(all, series)
		}
		series.Tries = append(series.Tries, try)
		series.To = try.At + 1 // a span excludes its end
	}
	return all
}

// During returns the part of the streak that lies within a span, from the first try there on, or nil if it has none.
func (s *Streak) During(span record.Span) *Streak {
	span.To = min(span.To, s.To)
	first := sort.Search(len(s.Tries), func(i int) bool { return s.Tries[i].At >= span.From })
	end := sort.Search(len(s.Tries), func(i int) bool { return s.Tries[i].At >= span.To })
	if first >= end {
		return nil
	}
	part := *s
	part.Tries = s.Tries[first:end]
	part.Span = record.Span{From: part.Tries[0].At, To: span.To}
	return &part
}
