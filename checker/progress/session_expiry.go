package progress

import (
	"fmt"
	"strings"
	"time"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// longestLease is how long a session or a lock with a lease may outlive its silent holder in a healthy cluster, in
// addition to two failovers.
const longestLease = 15 * time.Second

// unexpiredLease reports the first session or lock that outlived its silent holder for too long. Only time without
// faults counts, because a new leader may restart every lease.
func (a *availability) unexpiredLease() {
	evidence, options := a.evidence, a.options
	if !model.PropertiesOf(options.Model).Leases {
		return
	}
	var anomaly record.Anomaly
	var text, excuse string
keys:
	for _, key := range record.Keys(evidence) {
		var lastSign time.Duration // latest activity of any client that may hold the key
		leased := false
		for _, op := range key.Ops {
			if !findsHeld(op) {
				if op.F != history.Read && (op.F != history.Acquire || op.Outcome != history.Fail) {
					if lastSign = max(lastSign, op.Invoke); op.Return != history.Never {
						lastSign = max(lastSign, op.Return)
					}
				}
				// A lock without a fencing token has no lease.
				leased = leased || op.Outcome == history.OK && (op.F == history.Write || op.F == history.Acquire && op.Out != nil)
				continue
			}
			bound := longestLease + 2*options.Failover
			silent := record.Span{From: lastSign, To: op.Invoke}
			if !leased || !a.overdue(excuses.Expire, silent, bound) {
				continue
			}
			anomaly = record.Anomaly{Kind: record.AnomalyUnexpiredLease, Key: key.Key, Since: lastSign}
			text = fmt.Sprintf("%s was still held at %s, although its holder had been silent since %s: without a fault, "+
				"a session or lease must expire within %v.", key.Key, hist.Time(op.Invoke), hist.Time(lastSign), bound)
			if excuse = record.StarvationExcuse(a.evidence, silent, bound); excuse == "" {
				break keys
			}
		}
	}
	if text != "" {
		a.accuse(anomaly, excuse, "%s", text)
	}
}

// findsHeld reports whether an operation found an ephemeral key present, or a lock taken.
func findsHeld(op *history.Op) bool {
	return op.F == history.Read && op.Outcome == history.OK && op.Out != nil ||
		op.F == history.Acquire && op.Outcome == history.Fail && strings.Contains(op.Error, history.ErrorHeld)
}
