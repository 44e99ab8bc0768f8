package progress

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/doubt"
	"coup/internal/judge/duty"
	"coup/internal/judge/requests"
)

const (
	// minExpected is how many successes a node must have missed, at the success rate of the other nodes, to count as
	// refusing. A node that serves like the others misses that many with a probability of e^-20.
	minExpected = 20
	// minRefusal is the shortest time for which a node must have refused at the end of a run.
	minRefusal = 10 * time.Second
)

// isAccountable reports whether a node has obligations of its own.
func (a *availability) isAccountable(node string) bool {
	return !a.options.Troubled && slices.Contains(a.options.Members, node) && !a.evidence.Replaceable(node)
}

// nodeOutages returns the periods in which a node refused a type of operation that it serves beside others. One that
// never ends is among the [Lacks].
func (a *availability) nodeOutages(before *Work) []*requests.Streak {
	ended := those(a.ledger.Outages(requests.OneType), func(s *requests.Streak) bool {
		if !s.Worked || !s.Ended || !a.isAccountable(s.Node) {
			return false
		}
		serves, _ := before.mustServe(typeOf(s), s.Node, a.excuses, a.options)
		return serves
	})
	return refusals(ended, record.Never)
}

func (a *availability) reportNodeOutages(overdue []*requests.Streak) {
	s := overdue[0]
	a.report(refusalAt(s), s.Span, "%s served no %s from %s to %s, although other nodes did; %d were attempted.",
		s.Node, typeOf(s), hist.Time(s.From), hist.Time(s.To), len(s.Tries))
}

func refusalAt(s *requests.Streak) record.Anomaly {
	return record.Anomaly{Kind: record.AnomalyNodeRefuses, Nodes: []string{s.Node}, Operation: string(typeOf(s)),
		Since: s.From}
}

// lackingLimit returns the limit for a node that refuses a type until the end of a run, if the last phase has not shown
// that. Even the response that a lock is held counts against a node, so it must have missed many successes.
func (a *availability) lackingLimit(before *Work, lacks []Lack) limit {
	l := limit{nil, max(minRefusal, a.options.maxWait()), total, []duty.Duty{duty.Serve}, minExpected, a.reportLacking}
	for _, s := range a.ledger.Outages(requests.OneType) {
		isOwed := func(lack Lack) bool { return lack.Node == s.Node && lack.Kind == typeOf(s) && !lack.doubtful }
		if s.Ended || len(s.Tries) < minExpected || !a.isAccountable(s.Node) ||
			!slices.Contains(kinds(a.options), typeOf(s)) {
			continue
		}
		serves, _ := before.mustServe(typeOf(s), s.Node, a.excuses, a.options)
		if !serves && !slices.ContainsFunc(lacks, isOwed) {
			continue
		}
		missed := *s
		missed.Tries = nil
		for _, part := range during([]*requests.Streak{s}, a.excuses.OwedBy(s.Node, s.Span, duty.Serve)...) {
			for _, try := range part.Tries {
				missed.Note(requests.Try{At: try.At, Refused: true}, "")
			}
		}
		if a.missedSuccesses(&missed) >= minExpected {
			l.of = append(l.of, &missed)
		}
	}
	return l
}

// missedSuccesses returns how many tries would have succeeded at the rate that the other nodes had in the same seconds.
func (a *availability) missedSuccesses(s *requests.Streak) float64 {
	seconds := map[time.Duration]bool{}
	for _, try := range s.Tries {
		seconds[try.At/time.Second] = true
	}
	var others Tried
	for _, op := range hist.Pointers(a.evidence.Ops) {
		if seconds[op.Invoke/time.Second] && op.Asked != s.Node && hist.KindOf(op) == typeOf(s) {
			others.count(op, hist.Worked(op))
		}
	}
	return float64(len(s.Tries)) * float64(others.Worked) / float64(max(others.Asked, 1))
}

func (a *availability) reportLacking(overdue []*requests.Streak) {
	for _, s := range overdue {
		missed := fmt.Sprintf("at the success rate of the other nodes, about %.0f of its %d would have succeeded.",
			a.missedSuccesses(s), len(s.Tries))
		if s.Worked {
			a.report(refusalAt(s), record.Span{From: s.From, To: a.evidence.Timeline.End}, "%s served no %s after %s: %s",
				s.Node, typeOf(s), hist.Time(s.From), missed)
		} else {
			record.AddDoubt(&a.found, doubt.NeverServed,
				fmt.Sprintf("%s never served a %s: %s%s", s.Node, typeOf(s), missed, a.witnessHint(s.Node)))
		}
	}
}

// silences returns the periods in which a node did not report its status, and after which it recovered. If only the
// leader serves, nothing else shows that a follower hangs.
func (a *availability) silences() (all []*requests.Streak) {
	open := map[string]*requests.Streak{} // nil for a node that responds
	for _, o := range a.evidence.Observations {
		switch s, responded := open[o.Node]; {
		case o.Error == "":
			open[o.Node] = nil
			if s != nil && a.isAccountable(o.Node) {
				s.End(o.Asked)
				all = append(all, s)
			}
		case responded && s == nil:
			open[o.Node] = requests.Open(requests.Kind{Width: requests.AllTypes, Node: o.Node}, o.Time)
			open[o.Node].Error = o.Error
		}
	}
	return all
}

func (a *availability) reportSilences(overdue []*requests.Streak) {
	for _, s := range overdue {
		served := slices.ContainsFunc(a.evidence.Ops, func(op history.Op) bool {
			return op.Node == s.Node && op.Outcome == history.OK && op.Invoke > s.From && op.Return < s.To-minStall
		})
		if !served {
			record.AddDoubt(&a.found, doubt.SilentNode, fmt.Sprintf("%s neither served nor reported its status from %s to "+
				"%s, and no fault explains that.\nThe error: %s", s.Node, hist.Time(s.From), hist.Time(s.To),
				format.Truncate(s.Error, maxQuoted)))
			return
		}
	}
}

// witnessHint returns the sentence that declares a node to be a witness, or "" if it has served any request.
func (a *availability) witnessHint(node string) string {
	served := func(op history.Op) bool { return op.Asked == node && op.Outcome == history.OK }
	if slices.ContainsFunc(a.evidence.Ops, served) {
		return ""
	}
	return fmt.Sprintf(" If it only votes, add this line to the system file: witnesses = [%q]", node)
}
