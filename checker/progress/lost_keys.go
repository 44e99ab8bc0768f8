package progress

import (
	"slices"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
)

// keysLostWithNode returns the keys that no node served while one node was down for longer than an outage may last.
func (a *availability) keysLostWithNode() (outages []*requests.Streak) {
	load := record.LoadPhase(a.evidence)
	for _, f := range a.evidence.Faults {
		stable := record.Span{From: excuses.FailedOverAt(f, a.options.Failover), To: min(f.To, load.To)}
		if stable.Length() <= a.options.MaxGap || len(record.ActiveDuring(a.evidence.Faults, stable)) != 1 ||
			!slices.Equal(a.excuses.Owed(stable, excuses.Serve), []record.Span{stable}) {
			continue
		}
		survivors := excuses.Survivors(a.options.Members, f)
		ledger := requests.NewLedger(a.options.Model, a.options.ExpectedErrors)
		for _, op := range hist.Pointers(hist.InvokedBetween(a.evidence.Ops, stable.From, stable.To-1)) {
			if slices.Contains(survivors, op.Asked) {
				ledger.Add(op, false)
			}
		}
		for _, s := range ledger.Streaks() {
			everywhere := s.Key != "" && s.Node == "" && !s.Custom()
			if everywhere && !requests.IsExpected(s.Error, a.options.ExpectedErrors) {
				outages = append(outages, s)
			}
		}
	}
	return outages
}
