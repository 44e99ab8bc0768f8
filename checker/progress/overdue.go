package progress

import (
	"cmp"
	"fmt"
	"slices"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/internal/format"
)

// An overdue is the part of an obligation that has exceeded its limit.
type overdue struct {
	*requests.Streak
	open record.Span // of the whole obligation
	misgiving
}

// A reportedSpan is the time of an obligation that the result already has.
type reportedSpan struct {
	record.Span
	doubted bool
}

// reportOverdue reports the overdue obligations of one row, and omits the doubts about a time that an earlier row has
// reported. All keys of the row share one reason, and so do all operations of one node.
func (a *availability) reportOverdue(all []overdue, l limit) {
	var certain, doubted []overdue
	for _, o := range all {
		if o.id == "" {
			certain = append(certain, o)
		} else if !a.hasReported(o.open) {
			doubted = append(doubted, o)
		}
	}
	for left := append(certain, doubted...); len(left) > 0; {
		group := []overdue{left[0]}
		var rest []overdue
		for _, o := range left[1:] {
			if left[0].sharesReasonWith(o) {
				group = append(group, o)
			} else {
				rest = append(rest, o)
			}
		}
		a.reportGroup(group, l)
		left = rest
	}
}

// reportGroup describes the first obligation, and names the others.
func (a *availability) reportGroup(group []overdue, l limit) {
	first := group[0]
	var others []string
	for _, o := range group[1:] {
		if name := nameOf(o.Streak); (o.Node == "" || first.Node != "") && name != nameOf(first.Streak) {
			others = append(others, name)
		}
	}
	text := a.describe(first.Streak, l)
	if len(others) > 0 {
		text += fmt.Sprintf(" These kept failing too: %s.", hist.List(others, 3))
	}
	failures := len(a.found.Broken)
	if first.id == "" {
		a.report(anomalyOf(first.Streak, l), shownSpan(first.Streak), l.time, "%s", text)
	} else {
		record.AddDoubt(&a.found, first.id, text+" "+first.why)
	}
	for _, o := range group {
		a.reported = append(a.reported, reportedSpan{o.open, o.id != "" || len(a.found.Broken) == failures})
	}
}

func (o overdue) sharesReasonWith(other overdue) bool {
	return o.Width == requests.Narrow || o.Width == requests.Part || o.Node != "" && o.Node == other.Node
}

// hasReported reports whether the result has a failure or a doubt within a span.
func (a *availability) hasReported(span record.Span) bool {
	return slices.ContainsFunc(a.reported, func(r reportedSpan) bool { return r.From < span.To && span.From < r.To })
}

// shownSpan returns the time in which an obligation was seen to fail.
func shownSpan(s *requests.Streak) record.Span {
	if len(s.Tries) > 0 && (s.Width == requests.Narrow || s.To == record.Never) {
		return s.Tried()
	}
	return s.Span
}

func anomalyOf(s *requests.Streak, l limit) record.Anomaly {
	anomaly := record.Anomaly{Kind: record.AnomalyOperationOutage, Operation: cmp.Or(string(typeOf(s)), s.Class),
		Since: shownSpan(s).From}
	switch {
	case s.Width == requests.Narrow:
		anomaly.Operation = string(s.Operation)
		anomaly.Key = s.Key
		anomaly.Count = len(s.Tries)
	case s.Width != requests.OneType:
		anomaly.Kind = record.AnomalyOutage
		anomaly.Operation = ""
	}
	if s.Node == "" {
		return anomaly
	}
	anomaly.Kind = record.AnomalyNodeRefuses
	anomaly.Nodes = []string{s.Node}
	if l.clock == expired {
		anomaly.Kind = record.AnomalyNodeOutage
		anomaly.Operation = ""
	}
	return anomaly
}

func (a *availability) describe(s *requests.Streak, l limit) string {
	span := shownSpan(s)
	because := l.because
	exited := slices.IndexFunc(a.evidence.Incidents,
		func(i record.Incident) bool { return i.Exit != nil && span.From <= i.At && i.At < span.To })
	if because == healthyQuorum && exited >= 0 {
		because = "the faults left a quorum (" + a.evidence.Incidents[exited].Node + " exited meanwhile)"
	}
	what := "No " + nameOf(s) + " succeeded"
	if s.Width == requests.Part {
		what = "Many requests failed"
	}
	text := fmt.Sprintf("%s from %s to %s, although %s", what, hist.Time(span.From), hist.Time(span.To), because)
	if len(s.Tries) == 0 {
		return text + "."
	}
	return fmt.Sprintf("%s; %d were attempted.", text, len(s.Tries))
}

// nameOf names one request of an obligation.
func nameOf(s *requests.Streak) string {
	k := s.Kind
	switch k.Width {
	case requests.Narrow:
	case requests.OneAccess:
		return "write"
	default:
		k = requests.Kind{Node: s.Node, Class: cmp.Or(s.Class, string(typeOf(s)), "operation")}
	}
	return k.String()
}

// unproven doubts all obligations, because the run has neither seen them met nor shown them to be broken.
func unproven(id string) func(*requests.Streak) misgiving {
	return func(s *requests.Streak) misgiving {
		return misgiving{id, "The run does not show that the system is to blame.\nThe last error: " +
			format.Truncate(s.Error, requests.MaxQuoted)}
	}
}

// doubtKind doubts a kind of request unless it is known to be valid. Keys are interchangeable. A rate limit can hit one
// key many times by chance.
func (a *availability) doubtKind(s *requests.Streak) misgiving {
	ofUsualSize := func(try requests.Try) bool { return try.Class != largeValues }
	if !slices.ContainsFunc(s.Tries, ofUsualSize) && !a.everSucceeded(largeValues) {
		return sizeLimit
	}
	if unlucky(s, a.evidence.Ops) {
		return misgiving{doubt.RefusedKind, "However, it then succeeded, and other keys failed so often that chance " +
			"may explain it."}
	}
	if !s.Custom() && (s.Worked || s.Key != "" && s.Node == "") && requests.RateLimit(s.Error) == "" {
		return misgiving{}
	}
	return unproven(doubt.RefusedKind)(s)
}
