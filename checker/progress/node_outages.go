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
	"coup/internal/judge/requests"
)

// nodeOutages reports a node that serves a type of operation beside others, but refused it for longer than an outage
// may last, and then recovered. One that never recovers is among the [Lacks].
func (a *availability) nodeOutages(before *Work) {
	refusals := map[job][]time.Duration{} // since the last success
	for _, op := range hist.Pointers(a.evidence.Ops) {
		j := job{hist.KindOf(op), op.Asked}
		if requests.Refused(op) {
			if tries, served := refusals[j]; served {
				refusals[j] = append(tries, op.Invoke)
			}
			continue
		}
		tries := refusals[j]
		if refusals[j] = tries[:0]; len(tries) < minSample {
			continue
		}
		span := record.Span{From: tries[0], To: tries[len(tries)-1]}
		if !a.nodeOverdue(j.node, span) || a.failedFor(&requests.Streak{Tries: tries}) <= a.options.MaxGap {
			continue
		}
		if serves, _ := before.mustServe(j.kind, j.node, a.excuses, a.options); serves {
			a.report(record.Anomaly{Kind: record.AnomalyNodeRefuses, Nodes: []string{j.node}, Operation: string(j.kind),
				Since: span.From}, span, "%s served no %s from %s to %s, although other nodes did; %d were attempted.",
				j.node, j.kind, hist.Time(span.From), hist.Time(span.To), len(tries))
			return
		}
	}
}

// silentNodes reports a node that responded to nothing for longer than an outage may last, and then recovered. If only
// the leader serves, nothing else shows that a follower hangs.
func (a *availability) silentNodes() {
	responded, silent := map[string]bool{}, map[string]record.Observation{}
	for _, o := range a.evidence.Observations {
		first, was := silent[o.Node]
		if o.Error != "" {
			if !was && responded[o.Node] {
				silent[o.Node] = o
			}
			continue
		}
		delete(silent, o.Node)
		responded[o.Node] = true
		span := record.Span{From: first.Time, To: o.Asked}
		if was && a.nodeOverdue(o.Node, span) && !slices.ContainsFunc(a.evidence.Ops, func(op history.Op) bool {
			return op.Node == o.Node && op.Outcome == history.OK && op.Invoke > span.From && op.Return < span.To-minStall
		}) {
			record.AddDoubt(&a.found, doubt.SilentNode, fmt.Sprintf("%s neither served nor reported its status from %s to "+
				"%s, and no fault explains that.\nThe error: %s", o.Node, hist.Time(span.From), hist.Time(span.To),
				format.Truncate(first.Error, maxQuoted)))
			return
		}
	}
}

// nodeOverdue reports whether a member's outage is too long without its excuses, those of the cluster, and stalls.
func (a *availability) nodeOverdue(node string, outage record.Span) bool {
	if outage.Length() <= a.options.MaxGap || a.options.Troubled || !slices.Contains(a.options.Members, node) ||
		a.evidence.Replaceable(node) {
		return false
	}
	var sum time.Duration
	for _, owed := range a.excuses.OwedBy(node, outage) {
		sum += owed.Length() - a.evidence.Stalled(owed)
	}
	return sum > a.options.MaxGap
}
