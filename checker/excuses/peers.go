package excuses

import (
	"slices"

	"coup/checker/record"
	"coup/history"
)

// WhileServing reports whether a span lies between the first successful operation and the end of the run. At other
// times, nodes may be starting or stopping.
func (t *Timeline) WhileServing(span record.Span) bool {
	succeeded := func(op history.Op) bool { return op.Outcome == history.OK && op.Return <= span.From }
	return span.To <= t.end && slices.ContainsFunc(t.Ops, succeeded)
}

// PeerMayBeDown reports whether a fault, an exit or a node that did not respond may explain a failure to connect within
// a span of the workload. Any node counts, because an error need not name the peer.
func (t *Timeline) PeerMayBeDown(span record.Span) bool {
	// An outage that ended before the workload does not count, because the cluster has formed since.
	explains := func(outage record.Span) bool {
		return outage.To > t.Timeline.Load && outage.From <= span.To && span.From <= later(outage.To, reactionTime)
	}
	for _, f := range t.attempted() {
		end := f.Cleared
		if end > t.Timeline.Load || f.Membership != nil { // a formed cluster may still call a removed member
			end = t.RecoveredAt(f)
		}
		if explains(record.Span{From: f.Begun, To: end}) {
			return true
		}
	}
	for _, i := range t.Incidents {
		if i.Exit != nil && i.At > t.Timeline.Load &&
			explains(record.Span{From: i.At - NoticeTime, To: t.RespondedAt(i.Node, i.At)}) {
			return true
		}
	}
	return slices.ContainsFunc(record.LeaderSpans(t.Observations), func(s record.LeaderSpan) bool {
		return s.Silent && explains(record.Span{From: s.From - NoticeTime, To: s.To})
	})
}
