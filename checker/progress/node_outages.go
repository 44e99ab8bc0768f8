package progress

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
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

// nodeOutages returns the periods in which a node refused a type of operation that it must serve: those that ended, and
// those that lasted until the end of the run.
func (a *availability) nodeOutages(before *Work, lacks []Lack) (interrupted, stopped []*requests.Streak) {
	for _, s := range a.ledger.Outages(requests.OneType) {
		if len(s.Tries) < minSample || !a.isAccountable(s.Node) {
			continue
		}
		serves, _ := before.mustServe(typeOf(s), s.Node, a.excuses, a.options)
		isOwed := func(lack Lack) bool {
			return lack.Node == s.Node && lack.Kind == typeOf(s) && !lack.doubtful && !lack.neverServed()
		}
		switch {
		case s.Ended && s.Worked && serves:
			interrupted = append(interrupted, s.Refusals(record.Never)...)
		case s.Ended || a.evidence.Timeline.End == 0: // a killed run has no end
		case slices.Contains(kinds(a.options), typeOf(s)) && (serves || slices.ContainsFunc(lacks, isOwed)):
			stopped = append(stopped, a.missedTries(s))
		}
	}
	return interrupted, stopped
}

// missedTries returns a node's streak with only the tries that have no excuse. Even the response that a lock is held
// then counts as a refusal, so the node must have missed many successes.
func (a *availability) missedTries(s *requests.Streak) *requests.Streak {
	missed := *s
	missed.To = max(a.evidence.Timeline.End, s.Tried().To)
	missed.Tries = nil
	for _, part := range during([]*requests.Streak{s}, a.excuses.OwedBy(s.Node, s.Span, excuses.Serve)...) {
		for _, try := range part.Tries {
			missed.Note(requests.Try{At: try.At, Refused: true}, "")
		}
	}
	return &missed
}

// missedMany reports whether minExpected tries would have succeeded at the rate of the other nodes in the same seconds.
func (a *availability) missedMany(s *requests.Streak) bool {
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
	return len(s.Tries)*others.Worked >= minExpected*max(others.Asked, 1)
}

// silences returns the periods in which a node neither reported its status nor served, and after which it recovered.
// If only the leader serves, nothing else shows that a follower hangs.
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
			k := requests.Kind{Width: requests.AllTypes, Class: "status request", Node: o.Node}
			open[o.Node] = requests.Open(k, o.Time)
			open[o.Node].Error = o.Error
		}
	}
	return those(all, func(s *requests.Streak) bool {
		return s.Length() > a.options.MaxGap && !slices.ContainsFunc(a.evidence.Ops, func(op history.Op) bool {
			return op.Node == s.Node && op.Outcome == history.OK && op.Invoke > s.From && op.Return < s.To-minStall
		})
	})
}

// doubtNode doubts the outage of a node that has never served that type.
func (a *availability) doubtNode(s *requests.Streak) misgiving {
	if s.Worked {
		return misgiving{}
	}
	return a.neverServed(s.Node)
}

func (a *availability) neverServed(node string) misgiving {
	why := node + " never completed one, although other nodes did."
	served := func(op history.Op) bool { return op.Asked == node && op.Outcome == history.OK }
	if !slices.ContainsFunc(a.evidence.Ops, served) {
		why += fmt.Sprintf(" If it only votes, add this line to the system file: witnesses = [%q]", node)
	}
	return misgiving{doubt.NeverServed, why}
}
