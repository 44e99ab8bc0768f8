package register

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A LeaseBound holds the timing assumptions of lease reads. After a quorum has acknowledged it, a leader assumes that
// no other leader exists until (100 - Drift) percent of Patience has passed on its own clock.
type LeaseBound struct {
	Drift int `json:"drift_percent"` // maximum difference between the rates of two clocks, in percent
	// Patience is the minimum time, on its own clock, that a voter waits after hearing from the leader before it
	// supports another candidate.
	Patience time.Duration `json:"patience_ns"`
}

// drift returns how far the faulty clocks can diverge within Patience, as a percentage of Patience. All other clocks
// run at the true rate.
//
// Let the leader's clock run at rate a and a voter's at rate b, with a < b. Let the leader's clock jump back by J and
// the voter's forward by K, and let P be Patience and D the drift bound. No other leader is elected before real time (P
// - K)/b, when the leader's clock has advanced by a(P - K)/b - J. Its lease of (1 - D)P has expired by then if 1 - a/b
// + (J + K)/P is at most D.
func (b LeaseBound) drift(wrong []record.Clock) float64 {
	slowest, fastest, jumps := 1.0, 1.0, time.Duration(0)
	for _, c := range wrong {
		slowest, fastest = min(slowest, c.Rate), max(fastest, c.Rate)
		jumps += c.Jump
	}
	return 100 * (1 - slowest/fastest + float64(jumps)/float64(b.Patience))
}

// An Excess is a period in which clocks may have violated the LeaseBound.
type Excess struct {
	record.Span
	Stray float64  `json:"stray_percent"` // maximum divergence, in percent
	Why   []string `json:"why"`
}

// beyond returns the periods in which clocks may have violated the bound. Each lasts from the start of a clock fault
// until all leases granted before its verified healing have expired. Clock faults in quick succession are treated as
// simultaneous.
func (b LeaseBound) beyond(faults []record.Fault) (all []Excess) {
	type wrong struct {
		record.Span
		clocks []record.Clock
	}
	var together []wrong
	for _, f := range faults { // sorted by start time
		if len(f.Clocks) == 0 || f.Attempt == record.Skipped {
			continue
		}
		if n := len(together); n == 0 || f.Begun > together[n-1].To {
			together = append(together, wrong{Span: record.Span{From: f.Begun}})
		}
		last := &together[len(together)-1]
		last.To, last.clocks = max(last.To, min(f.Cleared, record.Never-b.Patience)+b.Patience), slices.Concat(last.clocks,
			f.Clocks)
	}
	const rounding = 1e-9
	for _, t := range together {
		drift := b.drift(t.clocks)
		if drift <= float64(b.Drift)+rounding {
			continue
		}
		e := Excess{Span: t.Span, Stray: math.Round(drift*10) / 10}
		for _, c := range t.clocks {
			e.Why = append(e.Why, c.String())
		}
		all = append(all, e)
	}
	return all
}

// LeaseReads summarizes the reads that requested a lease. Only those that a lease served while clocks violated the
// bound are excused, and may be stale. All others must be linearizable like any other operation.
type LeaseReads struct {
	Asked   int         `json:"asked"`    // successful reads that requested a lease
	ByLease int         `json:"by_lease"` // how many of them a lease served
	Bound   *LeaseBound `json:"bound,omitempty"`
	Beyond  []Excess    `json:"beyond,omitempty"` // periods in which clocks violated the bound
	Excused int         `json:"excused"`          // lease reads served in those periods
	Keys    int         `json:"keys"`             // keys with excused reads that are linearizable without them
	// Stale lists the keys that are not linearizable with the excused reads, and Unknown those that could not be
	// decided.
	Stale   []string `json:"stale,omitempty"`
	Unknown []string `json:"unknown,omitempty"`
	// Broken describes excused reads that even staleness cannot explain, one sentence each.
	Broken []string `json:"broken,omitempty"`

	anomalies []record.Anomaly // the facts behind Broken
}

// ExcuseLeaseReads removes the reads that need not be linearizable from the history: those that requested a lease, and
// that the node reported serving from its lease while clocks violated the bound.
func ExcuseLeaseReads(evidence record.Evidence, options Options) (strict record.Evidence, excused []history.Op) {
	if options.Lease == nil {
		return evidence, nil
	}
	beyond := options.Lease.beyond(evidence.Faults)
	if len(beyond) == 0 {
		return evidence, nil
	}
	isExcused := func(op history.Op) bool {
		return op.F == history.Read && op.Outcome == history.OK && op.AskedLease && op.ByLease &&
			slices.ContainsFunc(beyond, func(e Excess) bool { return op.Invoke <= e.To && op.Return >= e.From })
	}
	if !slices.ContainsFunc(evidence.Ops, isExcused) {
		return evidence, nil
	}
	strict = record.WithOps(evidence, make([]history.Op, 0, len(evidence.Ops)))
	for _, op := range evidence.Ops {
		if isExcused(op) {
			excused = append(excused, op)
		} else {
			strict.Ops = append(strict.Ops, op)
		}
	}
	return strict, excused
}

// CheckLeaseReads checks the excused reads, and finds the keys that are linearizable only without them.
// strict is the result of checking the history without those reads.
func CheckLeaseReads(ctx context.Context, evidence record.Evidence, excused []history.Op, strict LinearizabilityResult,
	options Options) (found LeaseReads) {
	options = options.withDefaults()
	for _, op := range evidence.Ops {
		if op.AskedLease && op.Outcome == history.OK {
			found.Asked++
			if op.ByLease {
				found.ByLease++
			}
		}
	}
	if options.Lease == nil {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	found.Bound, found.Beyond, found.Excused = options.Lease, options.Lease.beyond(evidence.Faults), len(excused)
	var keys []hist.KeyIndex
	for _, key := range record.Keys(evidence) {
		suspect := slices.ContainsFunc(strict.Suspect, func(r KeyResult) bool { return r.Key == key.Key })
		if !slices.ContainsFunc(excused, func(op history.Op) bool { return op.Key == key.Key }) {
			continue
		}
		if !suspect {
			keys = append(keys, key)
		}
		ops := key.Copy()
		for _, op := range excused {
			if op.Key == key.Key {
				found.checkPossible(op, ops)
			}
		}
	}
	found.Keys = len(keys)
	for _, r := range checkKeys(ctx, keys, options) {
		switch r.Outcome {
		case NotLinearizable:
			found.Stale = append(found.Stale, r.Key)
		case Unknown:
			found.Unknown = append(found.Unknown, r.Key)
		}
	}
	return found
}

// checkPossible reports a read that even staleness cannot explain, because no write of its value had been invoked or
// because its revision does not match that write.
func (l *LeaseReads) checkPossible(read history.Op, ops []history.Op) {
	held, present := hist.ValueAfter(read)
	if !present {
		return // the initial state is always a valid stale result
	}
	add := func(kind record.AnomalyKind, why string) {
		l.Broken = append(l.Broken, fmt.Sprintf("On %s, %s, %s.", read.Key, hist.Describe(read), why))
		l.anomalies = append(l.anomalies, record.Anomaly{Kind: kind, Nodes: []string{read.Node}, Key: read.Key,
			At: read.Return})
	}
	switch _, writer := writing(held, ops); { // a run never writes a value twice
	case writer == nil:
		add(record.AnomalyUnwrittenValue, "which no client ever wrote: even a stale read cannot return that")
	case writer.Invoke > read.Return:
		add(record.AnomalyLeaseRead, "before any client wrote it: even a stale read cannot return that")
	case writer.Outcome == history.OK && writer.Revision != read.Revision:
		add(record.AnomalyLeaseRead,
			fmt.Sprintf("at revision %d; but %s, at revision %d", read.Revision, hist.Describe(*writer), writer.Revision))
	}
}

// ConcludeLeaseReads returns the summary of the lease read check, and the reasons why it does not pass.
func ConcludeLeaseReads(found LeaseReads) (summary string, reasons []record.Reason) {
	reasons = record.TimedReasons(record.Violation, record.Finding{Broken: found.Broken, Anomalies: found.anomalies})
	if found.ByLease == 0 {
		reasons = append(reasons, record.Reason{
			Verdict: record.Inconclusive,
			Text: fmt.Sprintf(
				"No read was served from a lease (%d requested), so leases were not tested.", found.Asked),
		})
	}
	summary = fmt.Sprintf("%d of %d requested lease reads were served from a lease", found.ByLease, found.Asked)
	if found.Bound == nil {
		return summary + "; the clock bound for leases is unknown, so all of them had to be linearizable.", reasons
	}
	if len(found.Beyond) == 0 {
		return fmt.Sprintf("%s; clocks stayed within the bound of %d%%, so all of them had to be linearizable.", summary,
			found.Bound.Drift), reasons
	}
	var why []string
	for _, e := range found.Beyond {
		why = append(why, e.Why...)
	}
	slices.Sort(why)
	widest := slices.MaxFunc(found.Beyond, func(a, b Excess) int { return cmp.Compare(a.Stray, b.Stray) })
	summary = fmt.Sprintf("%s, %d of them while clocks exceeded the bound of %d%% (%s; %.4g%% apart). ",
		summary, found.Excused, found.Bound.Drift, hist.List(slices.Compact(why), record.MaxReasons), widest.Stray)
	if len(found.Stale) > 0 {
		summary += fmt.Sprintf("%d of %d keys are not linearizable with these reads, which is expected beyond the bound: %s.",
			len(found.Stale), found.Keys, hist.List(found.Stale, record.MaxReasons))
	} else {
		summary += fmt.Sprintf("These reads were also consistent: %d of %d keys are linearizable with them.",
			found.Keys-len(found.Unknown),
			found.Keys)
	}
	return summary + " Everything else had to be linearizable without them.", reasons
}
