package soak

import (
	"cmp"
	"fmt"

	"coup/checker"
	facts "coup/checker/record"
	"coup/history"
	"coup/internal/judge/duty"
)

// openOutage reports a window that was killed during a long outage without an excuse. Repeating it on a new cluster
// would hide that. A killed window has not recorded the machine's stalls, so the finding is inconclusive.
func openOutage(e checker.Evidence, o checker.Options) []checker.Reason {
	idle := facts.Span{From: e.Timeline.Load}
	for _, op := range e.Ops {
		if idle.To = max(idle.To, op.Invoke); op.Outcome == history.OK {
			idle.From = max(idle.From, op.Return)
		}
	}
	limit := cmp.Or(o.MaxGap, checker.MaxGap)
	excuses := duty.Build(e, duty.Limits{Members: o.Members, Failover: o.Failover, Restart: o.Restart, Start: o.Start,
		MaxOutage: limit})
	for _, owed := range excuses.Owed(idle, duty.Serve) {
		if owed.Length() >= limit {
			return []checker.Reason{{Verdict: checker.Inconclusive, Checker: checker.NameAvailability,
				Anomaly: &checker.Anomaly{Kind: facts.AnomalyOutage, Since: owed.From},
				Text: fmt.Sprintf("Before the soak was killed, no operation succeeded for %.1f s although a quorum was healthy.",
					owed.Length().Seconds())}}
		}
	}
	return nil
}

// outlastsResume reports whether a finding of an interrupted window counts although that window is repeated.
func outlastsResume(r checker.Reason) bool {
	return r.Verdict == checker.Violation || r.Verdict == checker.Unavailable || isOpenOutage(r)
}

func isOpenOutage(r checker.Reason) bool {
	return r.Verdict == checker.Inconclusive && r.Anomaly != nil && r.Anomaly.Kind == facts.AnomalyOutage
}
