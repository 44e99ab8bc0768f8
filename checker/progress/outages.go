package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/doubt"
	"coup/internal/judge/duty"
	"coup/internal/judge/startup"
)

// outageOf returns the anomaly of an outage of one operation type, or of all.
func outageOf(kind history.F, since time.Duration) record.Anomaly {
	if kind == hist.AnyKind {
		return record.Anomaly{Kind: record.AnomalyOutage, Since: since}
	}
	return record.Anomaly{Kind: record.AnomalyOperationOutage, Operation: string(kind), Since: since}
}

// outages reports long periods with a healthy quorum in which no operation succeeded, or none of one type. It applies
// the excuses for such periods at other times.
func (a *availability) outages(healthy []record.Span) {
	for _, span := range healthy {
		if a.outage(span, hist.AnyKind) {
			continue
		}
		for _, kind := range kinds(a.options) {
			if a.outage(span, kind) && !slices.Contains(a.failing, kind) {
				a.failing = append(a.failing, kind)
			}
		}
	}
	for _, kind := range append(kinds(a.options), hist.AnyKind) {
		for _, gap := range a.gaps(record.LoadPhase(a.evidence), kind, a.options.MaxGap) {
			a.apply(a.excuses.Covering(gap.Span, duty.Serve)...)
		}
	}
}

// OutagesSoFar returns the outages and other failures of service in a run that was killed. It has not recorded the
// machine's stalls, so they are inconclusive.
func OutagesSoFar(evidence record.Evidence, options Options) []record.Reason {
	a := newAvailability(evidence, options)
	a.outages(healthySpans(a.excuses))
	before, _, _ := workBeforeAndAfter(evidence, a.options)
	a.failingKinds(a.countRefusals())
	a.episodes(&before)
	a.failedMaintenance()
	if t := evidence.Timeline; t.Quiet > 0 {
		rest := record.Span{From: t.Quiet, To: max(t.Quiet, hist.LastEvent(evidence.Ops))}
		for _, owed := range a.excuses.Owed(rest, duty.Serve) {
			a.outage(owed, hist.AnyKind)
		}
	}
	for _, text := range a.found.Broken {
		record.AddDoubt(&a.found, doubt.IncompleteRecord,
			text+" However, the run was killed, so its record may lack the cause.")
	}
	return record.UnknownReasons(a.found)
}

func (a *availability) outage(healthy record.Span, kind history.F) bool {
	gaps := a.gaps(healthy, kind, a.options.MaxGap)
	for _, gap := range gaps {
		a.report(outageOf(kind, gap.From), gap.Span,
			"No %s succeeded from %s to %s although a quorum was healthy; %d were attempted.",
			cmp.Or(string(kind), "operation"), hist.Time(gap.From), hist.Time(gap.To), gap.Asked)
	}
	return len(gaps) > 0
}

// gaps returns the periods of at least a given length in which clients tried an operation type in vain.
func (a *availability) gaps(within record.Span, kind history.F, least time.Duration) (found []trials) {
	if within.Length() < least {
		return nil
	}
	for _, gap := range stats.Outages(a.evidence.Ops, kind, within) {
		if gap.Length() < least { // there is a gap after every success, so most must not cost a scan of the history
			continue
		}
		gap, count := invokedWithin(a.evidence.Ops, kind, gap)
		if gap.Length() >= least && (kind == hist.AnyKind || count >= minSample) {
			found = append(found, trials{Tried{Asked: count}, gap})
		}
	}
	return found
}

// unexplainedOutages counts the periods in which no operation succeeded although no fault was active. Such a period is
// a failure only if it exceeds a failover time that the system has declared.
func (a *availability) unexplainedOutages() {
	load, limit := record.LoadPhase(a.evidence), max(a.options.Failover, minStall)
	load.From = stats.Outages(a.evidence.Ops, hist.AnyKind, load)[0].To
	count, longest := 0, time.Duration(0)
	for _, whole := range append(a.gaps(load, hist.AnyKind, minStall), a.gapAfterWorkload()...) {
		if a.options.Failover > 0 && whole.Length() > limit {
			a.apply(a.excuses.Covering(whole.Span, duty.Serve, duty.RespondInTime)...)
		}
		for _, owed := range a.excuses.Owed(whole.Span, duty.Serve, duty.RespondInTime) {
			gap, _ := invokedWithin(a.evidence.Ops, hist.AnyKind, owed)
			if waited := gap.Length() - a.evidence.Stalled(gap); waited >= minStall {
				count, longest = count+1, max(longest, waited)
			}
			if a.options.Failover > 0 && a.exceeds(gap, limit) {
				a.report(outageOf(hist.AnyKind, gap.From), gap,
					"No operation succeeded from %s to %s, although no fault was active. The failover limit is %v.",
					hist.Time(gap.From), hist.Time(gap.To), a.options.Failover)
			}
		}
	}
	if count > 0 {
		a.summary("While no fault was active, all clients were blocked %s for more than %v; the longest outage was %.1f s.",
			format.Of(count, "time"), minStall, longest.Seconds())
	}
}

// gapAfterWorkload returns the wait for the first valid response in the recovery check, if it was long and came to an
// end. Later gaps mean nothing, because clients then ask only the nodes that have yet to serve.
func (a *availability) gapAfterWorkload() []trials {
	wait := record.Span{From: a.evidence.Timeline.Again, To: record.Never}
	for i := range a.evidence.Ops {
		if op := &a.evidence.Ops[i]; op.Return >= wait.From && (hist.Worked(op) || findsHeld(op)) {
			wait.To = min(wait.To, op.Return)
		}
	}
	if wait.From == 0 || wait.To == record.Never || a.options.Troubled {
		return nil
	}
	return a.gaps(wait, hist.AnyKind, minStall)
}

// invokedWithin counts the operations of one type that were invoked within a span. A cas that found another value was
// no attempt to swap. It also returns the part of the span from the first of them on.
func invokedWithin(ops []history.Op, kind history.F, within record.Span) (record.Span, int) {
	left, count := record.Span{From: within.To, To: within.To}, 0
	for i := range ops {
		op := &ops[i]
		if op.Invoke >= within.From && op.Invoke < within.To &&
			(kind == hist.AnyKind || hist.KindOf(op) == kind && !hist.IsMismatch(*op)) {
			left.From = min(left.From, op.Invoke)
			count++
		}
	}
	return left, count
}

// neverSucceeded explains the outage of an operation type that failed even before the first fault, and never worked.
// That points to the setup, and not to a bug. It returns "" for any other outage.
func neverSucceeded(outage record.Anomaly, evidence record.Evidence, options Options) string {
	if outage.Kind != record.AnomalyOperationOutage || options.Troubled || options.Continued {
		return ""
	}
	kind, firstFault := cmp.Or(history.F(outage.Operation), finalKind(evidence)), record.Never // final reads name no type
	for _, f := range evidence.Faults {
		if f.Attempt != record.Skipped {
			firstFault = min(firstFault, f.Begun)
		}
	}
	var errors startup.Tally
	for i := range evidence.Ops {
		switch op := &evidence.Ops[i]; {
		case hist.KindOf(op) != kind || hist.IsMismatch(*op):
		case op.Outcome == history.OK:
			return ""
		case op.Invoke < firstFault && op.Error != "":
			errors.Add(op.Error, op.Invoke)
		}
	}
	e := errors.MostFrequent()
	if e.Count == 0 || !(startup.Facts{Crashed: len(evidence.FirstStart) > 0, Error: e}).IsSetupError() {
		return ""
	}
	return fmt.Sprintf("No %s ever succeeded, even without a fault.\nThe error: %s\nCheck that the server supports and "+
		"permits this operation, and that the client sends it correctly.", kind, e.Text)
}

// finalKind returns the type of the final reads, which may be a transaction or a dequeue, for example.
func finalKind(e record.Evidence) history.F {
	if n := len(e.Ops) - 1; n >= 0 && e.Timeline.Final > 0 && e.Ops[n].Invoke >= e.Timeline.Final {
		return hist.KindOf(&e.Ops[n])
	}
	return history.Read
}
