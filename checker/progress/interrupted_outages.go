package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
)

// interruptedOutages finds the outages during which coup restarted nodes before the limit was reached. The restart may
// have cured an outage that would have lasted, so the scope says that recovery was not tested. A long outage that ends
// with a rollback is undecided, because no node was down that could explain it.
func (a *availability) interruptedOutages() {
	least := excuses.ResumeTime + a.options.Failover
	locks := slices.Contains(kinds(a.options), history.Acquire) // clients may be waiting for a lease to expire
	for _, gap := range append(a.clusterOutages(), a.typeOutages()...) {
		for _, f := range record.ActiveDuring(a.evidence.Faults, gap.Span) {
			if f.Effect.Process != faultspec.ProcessKilled {
				continue
			}
			name, untilHealed := f.Name, a.unexcusedUntil(gap.Span, f.To)
			rollback := f.Effect.Files == faultspec.FilesIntact && len(f.Down)+len(f.Killed) == 0
			if rollback && untilHealed >= max(least, a.options.MaxGap/2) && !locks {
				record.AddDoubt(&a.found, doubt.RolledBack, fmt.Sprintf("No %s succeeded from %s until %s was undone at %s, "+
					"although a quorum was healthy. Use a longer --window to see whether the cluster recovers by itself.",
					cmp.Or(string(typeOf(gap)), "operation"), hist.Time(gap.From), name, hist.Time(f.To)))
				return
			}
			note := fmt.Sprintf("%s restarted nodes during an outage, so whether the cluster would have recovered by "+
				"itself was not tested.", name)
			if max(untilHealed, a.unexcusedUntil(gap.Span, f.Begun)) >= least && !slices.Contains(a.found.Notes, note) {
				a.found.Notes = append(a.found.Notes, note)
			}
		}
	}
}

// unexcusedUntil returns for how long an outage had lasted without an excuse at a time, or 0 if it was over by then.
func (a *availability) unexcusedUntil(outage record.Span, at time.Duration) time.Duration {
	if at <= outage.From || at > outage.To {
		return 0
	}
	for _, owed := range a.excuses.Owed(record.Span{From: outage.From, To: at}, excuses.Serve) {
		if owed.To == at {
			return owed.Length() - a.evidence.Stalled(owed)
		}
	}
	return 0
}
