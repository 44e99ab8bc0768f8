package checker

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker/doubt"
	"coup/checker/fencing"
	"coup/checker/record"
	"coup/history"
)

// doubtLockOutages makes outages inconclusive if an orphaned lock may explain them.
func doubtLockOutages(e record.Evidence, reasons []record.Reason) []record.Reason {
	if !slices.ContainsFunc(reasons, mayWaitForLock) {
		return reasons
	}
	lock := orphanedLock(e)
	for i, r := range reasons {
		if lock != "" && mayWaitForLock(r) {
			reasons[i] = record.Reason{Verdict: record.Inconclusive, Checker: r.Checker, Doubt: doubt.OrphanedLock,
				Text: fmt.Sprintf("%s However, a client may "+
					"have left %s locked, and a lock without fencing tokens need not expire.", r.Text, lock)}
		}
	}
	return reasons
}

func mayWaitForLock(r record.Reason) bool {
	return r.Verdict == record.Unavailable && r.Anomaly != nil &&
		slices.Contains([]record.AnomalyKind{record.AnomalyOutage,
			record.AnomalyOperationOutage, record.AnomalyNodeOutage, record.AnomalyNoProgress,
			record.AnomalyUnexpiredLease}, r.Anomaly.Kind)
}

// orphanedLock returns a lock without fencing tokens that was still held at the end, and whose holder may have failed
// to release it or never learned that it had it. It returns "" if there is none.
func orphanedLock(e record.Evidence) (lock string) {
	for _, key := range record.Keys(e) {
		held, holders := false, 0
		for _, op := range key.Ops {
			switch {
			case op.F == history.Release && op.Outcome == history.OK:
				holders--
			case op.F != history.Acquire:
			case op.Outcome == history.OK:
				held, holders = false, holders+1
			case op.Outcome != history.Fail:
				holders++
			case op.Invoke >= e.Timeline.Quiet && strings.Contains(op.Error, history.ErrorHeld):
				held = true
			}
		}
		if held && holders > 0 {
			lock = key.Key
		}
	}
	if !lacksTokens(e.Ops) {
		return ""
	}
	return lock
}

const noteNoTokens = "The lock returned no recognizable fencing tokens, so it was not required to expire."

// lacksTokens reports whether clients acquired locks, but received no fencing tokens.
func lacksTokens(ops []history.Op) (acquired bool) {
	var results fencing.Detector
	for i := range ops {
		if op := &ops[i]; op.F == history.Acquire && op.Outcome == history.OK {
			results.Add(op.Key, op.Out)
			acquired = true
		}
	}
	return acquired && !results.HasTokens()
}
