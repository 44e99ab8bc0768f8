package checker

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/history/membership"
)

const (
	// replicationBackoff is how long a leader may wait before it sends entries to a node that it could not reach.
	replicationBackoff = 10 * time.Second
	// maxRetransmission is the longest time for which TCP waits between two retransmissions.
	maxRetransmission = 2 * time.Minute
)

// differingMembers returns the reason for the first period of a fault in which two voters of a healthy cluster kept
// listing different members.
func differingMembers(e record.Evidence, f record.Fault, options Options) (record.Reason, bool) {
	if f.Membership == nil || options.Troubled {
		return record.Reason{}, false
	}
	for _, d := range f.Membership.Disagreements {
		healthy := record.Span{From: d.From, To: d.To}
		for _, s := range disturbances(e, f) {
			if s.From < d.To {
				healthy.From = max(healthy.From, replicatingAgain(s, options))
			}
		}
		served := func(op history.Op) bool {
			return op.Outcome == history.OK && hist.IsChange(&op) && op.Invoke >= healthy.From && op.Return <= healthy.To
		}
		if healthy.To-healthy.From < membership.MaxDisagreement+options.Failover || !slices.ContainsFunc(e.Ops, served) {
			continue
		}
		anomaly := record.Anomaly{Kind: record.AnomalyMembersDiffer, Nodes: d.Nodes[:], Since: d.From, At: d.To}
		reason := anomaly.Reason(record.Unavailable, "From %s to %s, %s listed %s, but %s listed %s, although the cluster was "+
			"healthy and acknowledged writes.", hist.Time(healthy.From), hist.Time(healthy.To), d.Nodes[0], d.Listed[0],
			d.Nodes[1], d.Listed[1])
		if excuse := record.StallExcuse(e, healthy); excuse != "" {
			return record.Reason{Verdict: record.Inconclusive, Doubt: doubt.Stalled, Text: reason.Text + " However, " + excuse}, true
		}
		return unlessStarved(reason, e, healthy, membership.MaxDisagreement+options.Failover), true
	}
	return record.Reason{}, false
}

// disturbances returns the periods in which something other than the membership requests of f may have kept a node
// from the log.
func disturbances(e record.Evidence, f record.Fault) (all []record.Span) {
	for _, other := range e.Faults {
		if other.ID != f.ID && other.Attempt != record.Skipped {
			all = append(all, record.Span{From: other.Begun, To: other.Cleared})
		}
	}
	for _, failure := range f.Membership.Failures {
		from := cmp.Or(failure.Cut.Start, failure.Start)
		all = append(all, record.Span{From: from, To: cmp.Or(failure.Healed, record.Never)})
	}
	for _, a := range f.Actions {
		if a.Voters == nil { // it is no membership request
			all = append(all, record.Span{From: a.Begun, To: a.Cleared})
		}
	}
	if f.Isolation.Length() > 0 {
		all = append(all, f.Isolation)
	}
	for _, i := range e.Incidents {
		if i.Exit != nil {
			all = append(all, record.Span{From: i.At, To: i.At})
		}
	}
	return all
}

// replicatingAgain returns the time by which every node must receive entries again after a disturbance.
func replicatingAgain(s record.Span, options Options) time.Duration {
	if s.To == record.Never {
		return record.Never
	}
	return s.To + max(replicationBackoff+options.Restart+options.Start, min(s.Length(), maxRetransmission))
}
