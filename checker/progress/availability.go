package progress

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/checker/stats"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/format"
)

// Availability checks that the cluster made progress whenever it had a healthy quorum. It reports:
//
//   - a period of Options.MaxGap in which the active faults left a quorum and clients sent requests, but no operation
//     succeeded, or none of one type;
//   - a final read that never succeeded;
//   - an operation type or a node that never worked again after all faults were healed;
//   - a key, a class of work or a form of statement that only failed, and internal errors;
//   - watchers that were notified too late, and sessions or locks that did not expire.
//
// If coup itself was stalled for much of such a period, the result is unknown, because the nodes were probably stalled
// with it. A run that met every limit despite its stalls needs no such excuse.
func Availability(evidence record.Evidence, options Options) record.Finding {
	evidence.Timeline = atHistoryResolution(evidence.Timeline, evidence.Ops)
	a := newAvailability(evidence, options)
	a.found.Notes, a.found.Weaknesses = a.describeStarts(), describeStalledDisks(evidence, a.options)
	if evidence.Timeline.Final > 0 {
		written, missing := finalReads(evidence)
		a.summary("%d of %d final reads succeeded.", written-len(missing), written)
		if len(missing) > 0 && evidence.Timeline.Interrupted {
			record.AddDoubt(&a.found, doubt.Interrupted, "The run was interrupted before its final reads had finished.")
		} else if len(missing) > 0 {
			holder, held := silentHolder(evidence, missing[0])
			final := record.Span{From: evidence.Timeline.Final, To: evidence.Timeline.End}
			a.report(record.Anomaly{Kind: record.AnomalyOperationOutage, Key: missing[0], Since: held},
				final, final.Length(),
				"%d of %d final reads never succeeded: %s.%s",
				len(missing), written, hist.List(missing, 5), holder)
		}
	}
	before, since, whole := workBeforeAndAfter(evidence, a.options)
	last := a.lastPhase(&before, &since, whole)
	a.enforce(a.limits(&before, last))
	a.doubtUntested(last)
	a.blockedHealing()
	if record.Overlapping(evidence.Faults) {
		var left time.Duration
		for _, span := range healthySpans(a.excuses) {
			left += span.Length()
		}
		a.summary("Faults overlapped. They left a healthy quorum, which had to make progress, for %.1f of %.1f s.",
			left.Seconds(), record.LoadPhase(evidence).Length().Seconds())
	}
	a.episodes()
	a.summarizeBlocked()
	if len(a.found.Broken) == 0 {
		a.found.Unknown = append(a.found.Unknown, withoutOldVersions(evidence)...)
		a.interruptedOutages()
	}
	if len(a.found.Broken) > 0 || a.found.Summary == "" {
		a.summarizeOutages()
	}
	if a.findings() == 0 && OftenStalled(evidence) {
		if delay := excusedDelay(evidence, options); delay != "" {
			record.AddDoubt(&a.found, doubt.OftenStalled, undecided(evidence, delay))
		}
	}
	a.lostEffects()
	a.found.Summary += describeStalls(evidence)
	return a.found
}

// episodes reports the failures outside the table that nothing later in a run can make up for, and that a killed run
// therefore keeps.
func (a *availability) episodes() {
	a.internalErrors()
	a.crashedHandlers()
	a.lateNotifications()
	a.unexpiredLease()
	a.failedMaintenance()
}

// availability accumulates the result of the availability check.
type availability struct {
	evidence record.Evidence
	excuses  *excuses.Timeline
	options  Options
	ledger   *requests.Ledger
	shares   shareWatch
	found    record.Finding
	reported []reportedSpan
}

func newAvailability(e record.Evidence, options Options) *availability {
	a := &availability{evidence: e, excuses: options.excuses(e), options: options.withDefaults()}
	a.fillLedger()
	return a
}

// findings counts the failures and the doubts so far.
func (a *availability) findings() int { return len(a.found.Broken) + len(a.found.Unknown) }

// apply lists excuses without which the run would have missed a limit.
func (a *availability) apply(excuses ...record.Excuse) {
	for _, x := range excuses {
		if !slices.Contains(a.found.Excuses, x) {
			a.found.Excuses = append(a.found.Excuses, x)
		}
	}
}

// overdue reports whether a delay exceeds its limit. Only the time since the last excuse from a duty counts, and stalls
// do not. If that is why it returns false, it applies those excuses.
func (a *availability) overdue(d excuses.Duty, delay record.Span, limit time.Duration) bool {
	if delay.Length() <= limit {
		return false
	}
	owed := a.excuses.Owed(delay, d)
	if len(owed) == 0 || owed[len(owed)-1].To < delay.To || owed[len(owed)-1].Length() <= limit {
		a.apply(a.excuses.Covering(record.Span{From: delay.To - limit - 1, To: delay.To}, d)...)
		return false
	}
	return a.exceeds(owed[len(owed)-1], limit)
}

// exceeds reports whether a delay without its stalls is longer than a limit. If only the stalls keep it within the
// limit, it applies their excuse.
func (a *availability) exceeds(delay record.Span, limit time.Duration) bool {
	if delay.Length()-a.evidence.Stalled(delay) > limit {
		return true
	}
	if delay.Length() > limit {
		a.apply(excuses.Stall(delay))
	}
	return false
}

// describeStarts returns a note for the scope if a node took longer to start than any system is allowed.
func (a *availability) describeStarts() []string {
	if !slices.ContainsFunc(a.excuses.Starts(), func(x record.Excuse) bool { return x.Length() > a.options.maxWait() }) {
		return nil
	}
	return []string{fmt.Sprintf("The system declares that a node may need %s to start, so slow recoveries within that "+
		"time did not count as outages.", format.Short(a.options.Start))}
}

// summarizeOutages states the longest outage, and that of each operation type that had one of its own.
func (a *availability) summarizeOutages() {
	load := record.LoadPhase(a.evidence)
	all := stats.LongestOutage(a.evidence.Ops, load).Length().Seconds()
	if len(a.found.Broken) == 0 {
		a.summary("The longest time without success was %.1f s.", all)
		return
	}
	a.summary("The longest time in which no operation of any type succeeded was %.1f s.", all)
	for _, kind := range kinds(a.options) {
		if !slices.ContainsFunc(a.found.Anomalies, func(x record.Anomaly) bool {
			return x.Kind == record.AnomalyOperationOutage && x.Operation == string(kind) && x.Count == 0
		}) {
			continue
		}
		var longest time.Duration
		for outage := range stats.Outages(a.evidence.Ops, kind, load) {
			longest = max(longest, outage.Length())
		}
		a.summary("The longest time without a successful %s was %.1f s.", kind, longest.Seconds())
	}
}

// report records a failure within a span that has exceeded a limit. It records an unknown result instead if the machine
// was stalled or starved during the span, or if an interrupt ended the span before it was long enough to be an outage.
func (a *availability) report(anomaly record.Anomaly, within record.Span, limit time.Duration, format string,
	arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	if size := a.evidence.Scope.MinValueSize; size > 0 && a.onlyReadsSucceeded() {
		record.AddDoubt(&a.found, doubt.ValueSize, fmt.Sprintf("%s However, no write ever succeeded, and every value had "+
			"at least %d bytes. If the system limits the size of values, lower --value-size.", text, size))
		return
	}
	if never := neverSucceeded(anomaly, a.evidence, a.options); never != "" {
		if !slices.Contains(a.found.Unknown, never) {
			record.AddDoubt(&a.found, doubt.NeverWorked, never)
		}
		return
	}
	if excuse := record.StallExcuse(a.evidence, within); excuse != "" {
		id := doubt.Stalled
		if limit < within.Length() && within.Length()-a.evidence.Stalled(within) < limit {
			id = doubt.OftenStalled
		}
		record.AddDoubt(&a.found, id, text+" However, "+excuse)
		return
	}
	if why := outsideFault(a.evidence, a.options); why != "" {
		record.AddDoubt(&a.found, doubt.WatchOnly, text+" However, "+why)
		return
	}
	if t := a.evidence.Timeline; t.Interrupted && within.To == t.End && within.Length() < a.options.MaxGap {
		record.AddDoubt(&a.found, doubt.Interrupted, text+" However, the run was interrupted.")
		return
	}
	if within.To < record.LoadPhase(a.evidence).To { // a failure that outlasts the workload has no particular time
		anomaly.At = within.To // no later fault can have caused it
	}
	a.accuse(anomaly, record.StarvationExcuse(a.evidence, within, limit), "%s", text)
}

// accuse records a failure, or a doubt if there is an excuse from record.StarvationExcuse.
func (a *availability) accuse(anomaly record.Anomaly, excuse, format string, arguments ...any) {
	if excuse != "" {
		record.AddDoubt(&a.found, doubt.Starved, fmt.Sprintf(format, arguments...)+" However, "+excuse)
		return
	}
	a.found.Add(anomaly, format, arguments...)
}

func (a *availability) summary(format string, arguments ...any) {
	a.found.Summary = strings.TrimSpace(a.found.Summary + " " + fmt.Sprintf(format, arguments...))
}

// onlyReadsSucceeded reports whether the cluster served, but never accepted a value.
func (a *availability) onlyReadsSucceeded() (served bool) {
	for i := range a.evidence.Ops {
		if op := &a.evidence.Ops[i]; op.Outcome == history.OK {
			if served = true; hist.IsChange(op) && op.F != history.Delete {
				return false
			}
		}
	}
	return served
}

// atHistoryResolution truncates the start times of the phases to the resolution of the history, if all of its times are
// whole milliseconds or microseconds. Otherwise a phase's first operations would appear to precede the phase.
func atHistoryResolution(t record.Timeline, ops []history.Op) record.Timeline {
	for _, unit := range []time.Duration{time.Millisecond, time.Microsecond} {
		if !slices.ContainsFunc(ops, func(op history.Op) bool {
			return op.Invoke%unit != 0 || op.Return != history.Never && op.Return%unit != 0
		}) {
			t.Load, t.Quiet, t.Final = t.Load.Truncate(unit), t.Quiet.Truncate(unit), t.Final.Truncate(unit)
			break
		}
	}
	return t
}

// finalReads counts the keys that were or may have been written, and lists those without a successful read in the final
// phase. For a lock, an acquire counts as the read.
func finalReads(evidence record.Evidence) (written int, missing []string) {
	for _, key := range record.Keys(evidence) {
		if slices.ContainsFunc(key.Ops, func(op *history.Op) bool { return op.F == history.Txn }) {
			keys, unread := finalTransactions(key.Ops, evidence.Timeline.Final)
			written, missing = written+keys, append(missing, unread...)
			continue
		}
		if !slices.ContainsFunc(key.Ops, func(op *history.Op) bool {
			return op.F.Changes() && op.Outcome != history.Fail
		}) {
			continue
		}
		written++
		if !slices.ContainsFunc(key.Ops, func(op *history.Op) bool {
			return op.F.Final() && op.Outcome == history.OK && op.Invoke >= evidence.Timeline.Final
		}) {
			missing = append(missing, key.Key)
		}
	}
	return written, missing
}

// silentHolder returns a sentence about the client that last acquired a lock and never released it, so that its lease
// should have expired. It also returns when that was. The sentence is empty if there is no such client.
func silentHolder(evidence record.Evidence, lock string) (string, time.Duration) {
	var last *history.Op
	for i := range evidence.Ops {
		op := &evidence.Ops[i]
		if op.Key != lock || op.Outcome != history.OK {
			continue
		}
		if last = nil; op.F == history.Acquire {
			last = op
		}
	}
	if last == nil {
		return "", 0
	}
	return fmt.Sprintf(" Process %d acquired %s at %s and never released it, and no client has been able to acquire it since.",
		last.Process, lock,
		hist.Time(last.Return)), last.Return
}

// finalTransactions is like finalReads, for the keys that transactions access.
func finalTransactions(ops []*history.Op, since time.Duration) (count int, missing []string) {
	written, read, scanned := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	for _, op := range ops {
		last := op.Outcome == history.OK && op.Invoke >= since
		txn.Scans(op.In, func(text string) { scanned[text] = scanned[text] || last })
		txn.Keys(op.In, func(key string, writes bool) {
			written[key] = written[key] || writes && op.Outcome != history.Fail
			read[key] = read[key] || last
		})
	}
	maps.DeleteFunc(written, func(_ string, written bool) bool { return !written })
	for _, key := range slices.Sorted(maps.Keys(written)) {
		for at := range key {
			read[key] = read[key] || scanned[key[:at]]
		}
		if !read[key] {
			missing = append(missing, strings.Trim(key, `"`))
		}
	}
	return len(written), missing
}
