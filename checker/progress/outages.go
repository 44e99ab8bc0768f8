package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/checker/startup"
	"coup/history"
	"coup/internal/format"
)

// clusterOutages returns the periods of the workload in which no operation succeeded. A run that was killed has no
// final checks, so its last phase counts too.
func (a *availability) clusterOutages() []*requests.Streak {
	phases := []record.Span{record.LoadPhase(a.evidence)}
	if t := a.evidence.Timeline; t.End == 0 && t.Quiet > 0 {
		phases = append(phases, record.Span{From: t.Quiet, To: hist.LastEvent(a.evidence.Ops)})
	}
	return during(a.ledger.Outages(requests.AllTypes), phases...)
}

// typeOutages returns the periods of the workload in which no operation of a required type succeeded.
func (a *availability) typeOutages() (all []*requests.Streak) {
	outages := during(a.ledger.Outages(requests.OneType), record.LoadPhase(a.evidence))
	outages = those(outages, tried(minSample))
	for _, kind := range kinds(a.options) {
		all = append(all, those(outages, func(s *requests.Streak) bool { return s.Node == "" && typeOf(s) == kind })...)
	}
	return all
}

// OutagesSoFar returns the outages and other failures of service in a run that was killed. It has not recorded the
// machine's stalls, so they are inconclusive.
func OutagesSoFar(evidence record.Evidence, options Options) []record.Reason {
	a := newAvailability(evidence, options)
	before, _, _ := workBeforeAndAfter(evidence, a.options)
	a.enforce(a.limits(&before, lastPhase{}))
	a.episodes()
	for _, text := range a.found.Broken {
		record.AddDoubt(&a.found, doubt.IncompleteRecord,
			text+" However, the run was killed, so its record may lack the cause.")
	}
	return record.UnknownReasons(a.found)
}

// blockedClients returns the periods after the warm-up in which no operation succeeded. Of the recovery check, only the
// wait for the first valid response counts, because clients then ask only the nodes that have yet to serve.
func (a *availability) blockedClients() []*requests.Streak {
	load := record.LoadPhase(a.evidence)
	outages := a.ledger.Outages(requests.AllTypes)
	all := during(those(outages, func(s *requests.Streak) bool { return s.From > load.From }), load)
	wait := record.Span{From: a.evidence.Timeline.Again, To: record.Never}
	for i := range a.evidence.Ops {
		if op := &a.evidence.Ops[i]; op.Return >= wait.From && (hist.Worked(op) || findsHeld(op)) {
			wait.To = min(wait.To, op.Return)
		}
	}
	if wait.From == 0 || wait.To == record.Never || a.options.Troubled {
		return all
	}
	return append(all, during(outages, wait)...)
}

// summarizeBlocked counts the periods in which all clients waited without a fault, whatever their limit is.
func (a *availability) summarizeBlocked() {
	var waits []time.Duration
	for _, s := range a.blockedClients() {
		for _, part := range during([]*requests.Streak{s}, a.excuses.Owed(s.Span, withoutFault...)...) {
			if waited := part.Length() - a.evidence.Stalled(part.Span); waited >= minStall {
				waits = append(waits, waited)
			}
		}
	}
	if len(waits) > 0 {
		a.summary("While no fault was active, all clients were blocked %s for more than %v; the longest outage was %.1f s.",
			format.Of(len(waits), "time"), minStall, slices.Max(waits).Seconds())
	}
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
