package progress

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/checker/startup"
	"coup/history"
	"coup/internal/format"
)

// RecoveredAt returns when the cluster must have recovered from the healed faults of e.
func RecoveredAt(e record.Evidence, options Options) (at time.Duration) {
	excuses := options.excuses(e)
	for _, f := range record.ActiveDuring(e.Faults, record.Span{To: record.Never}) {
		if f.Cleared != record.Never {
			at = max(at, excuses.RecoveredAt(f))
		}
	}
	return at
}

// inProgress returns when a client waited for a request. An unknown outcome has no time, so the next invocation bounds
// it.
func inProgress(e *record.Evidence, op *history.Op) record.Span {
	span := record.Span{From: op.Invoke, To: op.Return}
	if op.Return == history.Never && op.Completion > 0 {
		span.To = max(op.Invoke, e.Timeline.End)
		if i := sort.Search(len(e.Ops), func(i int) bool { return e.Ops[i].Index > op.Completion }); i < len(e.Ops) {
			span.To = e.Ops[i].Invoke
		}
	}
	return span
}

// internalErrors reports the errors that their protocol calls internal, unless they have an excuse.
func (a *availability) internalErrors() {
	var errors startup.Tally
	count := 0
	check := func(op *history.Op) {
		if !requests.IsInternal(op.Error) {
			return
		}
		if x, excused := a.excuses.InternalError(op, inProgress(&a.evidence, op), a.options.ExpectedErrors); excused {
			a.apply(x)
		} else {
			count++
			errors.Add(op.Error, op.Invoke)
		}
	}
	for i := range a.evidence.Ops {
		if op := &a.evidence.Ops[i]; requests.Refused(op) {
			check(op)
		}
	}
	for _, f := range a.evidence.Faults {
		for _, c := range f.Maintenance {
			check(&history.Op{Asked: c.Node, Invoke: c.From, Return: c.To, Error: c.Error})
		}
	}
	// A status may come from a component that is ready later than the store, so it has until the cluster has recovered.
	load, responded := record.LoadPhase(a.evidence), map[string]bool{}
	for _, o := range a.evidence.Observations {
		if o.Error == "" {
			responded[o.Node] = true
		} else if responded[o.Node] && o.Asked >= load.From && o.Time < load.To && requests.IsInternal(o.Error) {
			covering := a.excuses.Covering(record.Span{From: o.Asked, To: o.Time}, excuses.RespondInTime)
			if a.apply(covering...); len(covering) == 0 {
				check(&history.Op{Asked: o.Node, Invoke: o.Asked, Return: o.Time, Error: o.Error})
			}
		}
	}
	if e := errors.MostFrequent(); count > 0 {
		record.AddDoubt(&a.found, doubt.InternalError, fmt.Sprintf("%s got an internal error that no fault explains.\n"+
			"The most frequent one, first at %s: %s\nIf a correct system returns it, add a part of its text to "+
			"expected_errors in the system file, or to Server.ExpectedErrors.", format.Of(count, "request"),
			hist.Time(e.First), format.Truncate(e.Text, requests.MaxQuoted)))
	}
}

// fillLedger enters all requests into the ledger, and counts the refusals that have no excuse.
func (a *availability) fillLedger() {
	e, ledger := &a.evidence, requests.NewLedger(a.options.Model, a.options.ExpectedErrors)
	a.ledger = ledger
	a.shares = newShareWatch(e, &ledger.Shares)
	ledger.MinOutage = min(minStall, a.options.MaxGap)
	if a.options.Troubled {
		ledger.Members = finalMembers(e)
	}
	owed := requests.Periods(a.excuses.Owed(record.Span{To: record.Never}, excuses.Accept))
	excused := func(op *history.Op) bool { return owed.Excuse(inProgress(e, op)) }
	ops := byCompletion(e)
	if !slices.ContainsFunc(ops, func(op *history.Op) bool { return requests.Refused(op) && !excused(op) }) {
		for _, op := range ops { // no key can have a streak, which saves time
			ledger.AddToServices(op)
		}
		ops = nil
	}
	var errors startup.Tally
	count := 0
	refused := func(text string, at time.Duration) {
		count++
		errors.Add(cmp.Or(text, "no response"), at)
	}
	// Until the first excuse, a refusal also counts if its node serves only later.
	var early []*history.Op
	calm := true
	for _, op := range ops {
		isExcused := ledger.Enter(owed, inProgress(e, op))
		calm = calm && !isExcused
		served := ledger.Serves(op.Asked, requests.Changes(op), op.Invoke)
		unexplained := ledger.Add(op, isExcused)
		a.shares.add(op, ledger.LatestKey(op.F), isExcused)
		switch {
		case unexplained:
			refused(op.Error, op.Invoke)
		case calm && requests.Refused(op) && !requests.IsAudit(op):
			early = append(early, op)
		case calm && !served && op.Outcome == history.OK:
			early = slices.DeleteFunc(early, func(was *history.Op) bool {
				serves := ledger.Serves(was.Asked, requests.Changes(was), was.Invoke)
				if serves {
					refused(was.Error, was.Invoke)
				}
				return serves
			})
		}
	}
	for _, f := range e.Faults {
		for _, c := range f.Maintenance {
			if !c.Succeeded && (c.Retry || !excused(&history.Op{Invoke: c.From, Return: c.To})) {
				refused(c.Error, c.From)
			}
		}
	}
	if most := errors.MostFrequent(); count > 0 {
		a.found.Refusals = &record.Refusals{Count: count, Times: most.Count,
			MostFrequent: format.Readable(format.Truncate(most.Text, requests.MaxQuoted))}
	}
}

// byCompletion returns the requests in the order in which a run has entered them into its own ledger.
func byCompletion(e *record.Evidence) []*history.Op {
	completed := func(op *history.Op) time.Duration {
		if at := inProgress(e, op).To; at != record.Never {
			return at
		}
		return op.Invoke
	}
	ops := hist.Pointers(e.Ops)
	slices.SortStableFunc(ops, func(a, b *history.Op) int {
		return cmp.Or(cmp.Compare(completed(a), completed(b)), cmp.Compare(a.Completion, b.Completion))
	})
	return ops
}

// finalMembers returns the members after background faults. It is empty, but not nil, if the record does not list them.
func finalMembers(e *record.Evidence) []string {
	for _, i := range e.Incidents {
		if i.Kind == record.IncidentMembers {
			return i.Nodes
		}
	}
	return []string{}
}

// refusedKinds returns the kinds of requests that only failed for a while, although their nodes served others.
func (a *availability) refusedKinds() []*requests.Streak {
	return those(a.ledger.Streaks(), tried(requests.MinTries))
}

// briefRefusal is the time for which a correct system may refuse all requests, for example because it is busy.
const briefRefusal = time.Second

// owedAtTheEnd returns the kinds that were refused during the workload, and had yet to succeed at the final reads. The
// health probe repeats a request until it succeeds, so refusals that are brief in total are no evidence.
func (a *availability) owedAtTheEnd(kinds []*requests.Streak) []*requests.Streak {
	t := a.evidence.Timeline
	owed := those(kinds, func(s *requests.Streak) bool {
		return t.Final > 0 && a.ledger.Owed(s, t.Final) && s.From < t.Quiet
	})
	if timeTried(owed) < briefRefusal {
		return nil
	}
	return owed
}

// timeTried returns for how long at least one of the streaks was being tried.
func timeTried(all []*requests.Streak) (sum time.Duration) {
	var until time.Duration
	byStart := func(a, b *requests.Streak) int { return cmp.Compare(a.Tried().From, b.Tried().From) }
	for _, s := range slices.SortedFunc(slices.Values(all), byStart) {
		tried := s.Tried()
		sum += max(0, tried.To-max(tried.From, until))
		until = max(until, tried.To)
	}
	return sum
}
