package progress

import (
	"slices"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// BlockedByOutage reports whether a membership change could not be undone because a healthy cluster had no working
// leader for the last Options.MaxGap of the run. That is a failure of the system, and not of coup.
func BlockedByOutage(e record.Evidence, f record.Fault, options Options) bool {
	last := lastGap(e, options)
	if f.Healing != record.NotHealed || f.Voters == nil || !e.Complete() || f.To > last.From ||
		len(record.ActiveDuring(e.Faults, last)) > 1 {
		return false
	}
	if slices.ContainsFunc(e.Ops, func(op history.Op) bool {
		return op.Outcome == history.OK && op.Return > last.From && hist.IsChange(&op)
	}) {
		return false
	}
	// The voters may be the original ones, the changed ones, or anything between.
	nodes := slices.Compact(slices.Sorted(slices.Values(slices.Concat(options.Members, f.Voters, f.Targets))))
	end := hist.LastEvent(e.Ops)
	tried := record.Span{From: end - last.Length(), To: end}
	commitsNothing := f.To <= tried.From && lastWriteOutage(e.Ops, tried) == tried
	var down []string
	hadLeader := false
	for _, node := range nodes {
		leads, seen := false, false
		for _, o := range e.Observations {
			if o.Node == node {
				leads = o.Role == "leader" || leads && o.Time > last.From
				seen, hadLeader = true, hadLeader || leads
			}
		}
		if leads && !commitsNothing {
			return false
		}
		if !seen || e.Silent(node, last) {
			down = append(down, node)
		}
	}
	// If the nodes report no roles, only the clients can tell, and they may stop before the last attempts to heal.
	refused := lastWriteOutage(e.Ops, record.Span{From: f.Begun, To: end})
	return (hadLeader || refused.Length() >= last.Length()/2) &&
		excuses.Serving(nodes, []record.Fault{{Down: down, Voters: f.Voters}, {Voters: options.Members}}) != nil
}

func lastGap(e record.Evidence, options Options) record.Span {
	return record.Span{From: e.Timeline.End - options.withDefaults().MaxGap, To: e.Timeline.End}
}

// blockedHealing reports each fault for which BlockedByOutage holds.
func (a *availability) blockedHealing() {
	for _, f := range a.evidence.Faults {
		if last := lastGap(a.evidence, a.options); BlockedByOutage(a.evidence, f, a.options) {
			a.report(record.Anomaly{Kind: record.AnomalyOutage, Since: last.From}, last, last.Length(),
				"No working leader was seen from %s to %s although a quorum responded, so %s could not be healed.",
				hist.Time(last.From), hist.Time(last.To), f.Name)
		}
	}
}
