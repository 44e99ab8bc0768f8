package checker

import (
	"slices"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/history/membership"
)

// unfinishedChange returns the reason for a fault whose members could not be restored because the system never finished
// a membership change, although it went on serving. It returns false if coup or the client may be to blame.
func unfinishedChange(e record.Evidence, f record.Fault, options Options) (record.Reason, bool) {
	if f.Healing != record.NotHealed || f.Abandoned || f.Membership == nil {
		return record.Reason{}, false
	}
	failed := lastFailures(f.Membership.Requests, workingRequests(e.Faults))
	if len(failed) == 0 {
		return record.Reason{}, false
	}
	last := failed[len(failed)-1]
	limit := max(MaxGap, options.MaxGap)
	healthy := record.Span{From: last.Return - limit, To: last.Return}
	if failed[0].Invoke > healthy.From || len(record.ActiveDuring(e.Faults, healthy)) > 1 {
		return record.Reason{}, false
	}
	served := slices.ContainsFunc(e.Ops, func(op history.Op) bool {
		return op.Outcome == history.OK && op.Invoke > failed[0].Invoke && hist.IsChange(&op)
	})
	if !served {
		return record.Reason{}, false
	}
	anomaly := record.Anomaly{Kind: record.AnomalyUnfinishedChange, Since: failed[0].Invoke}
	reason := anomaly.Reason(record.Unavailable, "No membership change finished from %s to %s, although the cluster "+
		"acknowledged writes. The last request was %s (%s).", hist.Time(anomaly.Since), hist.Time(last.Return),
		last.Title(), last.Outcome())
	if excuse := record.StallExcuse(e, record.Span{From: anomaly.Since, To: last.Return}); excuse != "" {
		return record.Reason{Verdict: record.Inconclusive, Doubt: doubt.Stalled, Text: reason.Text + " However, " + excuse}, true
	}
	return unlessStarved(reason, e, record.Span{From: anomaly.Since, To: last.Return}, limit), true
}

// workingRequests returns the kinds of request that the system has acknowledged in any fault.
func workingRequests(faults []record.Fault) map[membership.Op]bool {
	worked := map[membership.Op]bool{membership.List: true} // a fault begins with a listing
	for _, f := range faults {
		if f.Membership == nil {
			continue
		}
		for _, r := range f.Membership.Requests {
			worked[r.Op] = worked[r.Op] || r.Result == membership.OK
		}
	}
	return worked
}

// lastFailures returns the failed requests of coup itself since a change was last acknowledged or seen. It returns none
// if one of them is of a kind that has never worked, since the client may be broken.
func lastFailures(requests []membership.Request, worked map[membership.Op]bool) (failed []membership.Request) {
	var listed membership.Config
	for _, r := range requests {
		switch {
		case r.Op == membership.Transfer, r.Op == membership.Move:
		case r.Result != membership.OK:
			if r.Client == 0 {
				failed = append(failed, r)
			}
		case r.Listed == nil:
			failed = nil
		case !r.Listed.Equal(listed):
			listed = *r.Listed
			failed = nil
		}
	}
	if slices.ContainsFunc(failed, func(r membership.Request) bool { return !worked[r.Op] }) {
		return nil
	}
	return failed
}
