package checker

import (
	"fmt"
	"slices"

	"coup/checker/record"
	"coup/checker/register"
	"coup/internal/format"
)

// The limits on a Report. Whoever lists runs reads all their verdicts, and the history has the full values.
const (
	maxText    = 8 << 10 // bytes of one string
	maxEntries = 1000    // of a list that grows with what the system did wrong
)

// Bounded returns a copy of the report whose size does not depend on what the system under test returned. It cuts off
// long strings, and keeps the first 1,000 reasons, suspect keys, failovers and types of errors. The verdict is
// unchanged.
func (r Report) Bounded() Report {
	if more := len(r.Reasons) - maxEntries; more > 1 {
		r.Reasons = append(slices.Clip(r.Reasons[:maxEntries]), record.Reason{Verdict: r.Reasons[maxEntries].Verdict,
			Checker: r.Reasons[maxEntries].Checker, Text: fmt.Sprintf("And %d more.", more), More: more,
			Anomaly: &record.Anomaly{Kind: record.AnomalyMore, Count: more}, Omitted: r.Reasons[maxEntries:]})
	}
	if keys := r.Linearizability.Suspect; len(keys) > maxEntries {
		keys = slices.Clone(keys)
		slices.SortStableFunc(keys, func(a, b register.KeyResult) int { return len(b.Explanation) - len(a.Explanation) })
		r.Linearizability.Suspect = keys[:maxEntries]
	}
	r.Stats.Failures = r.Stats.Failures[:min(len(r.Stats.Failures), maxEntries)]
	r.Failovers = r.Failovers[:min(len(r.Failovers), maxEntries)]
	return format.Texts(r, func(text string) string { return format.Truncate(text, maxText) })
}
