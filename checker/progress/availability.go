package progress

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/doubt"
	"coup/internal/judge/duty"
	"coup/internal/judge/requests"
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
	a.enforce(a.outageLimits()...)
	if evidence.Timeline.Final > 0 {
		written, missing := finalReads(evidence)
		a.summary("%d of %d final reads succeeded.", written-len(missing), written)
		if len(missing) > 0 && evidence.Timeline.Interrupted {
			record.AddDoubt(&a.found, doubt.Interrupted, "The run was interrupted before its final reads had finished.")
		} else if len(missing) > 0 {
			holder, held := silentHolder(evidence, missing[0])
			a.report(record.Anomaly{Kind: record.AnomalyOperationOutage, Key: missing[0], Since: held},
				record.Span{From: evidence.Timeline.Final, To: evidence.Timeline.End},
				"%d of %d final reads never succeeded: %s.%s",
				len(missing), written, hist.List(missing, 5), holder)
		}
	}
	before, since, whole := workBeforeAndAfter(evidence, a.options)
	earlier := a.findings()
	a.afterHealing(&before, &since, whole)
	if a.findings() == earlier { // else a whole type or node fails, with all of its kinds
		a.failingKinds()
	}
	a.blockedHealing()
	if record.Overlapping(evidence.Faults) {
		var left time.Duration
		for _, span := range healthySpans(a.excuses) {
			left += span.Length()
		}
		a.summary("Faults overlapped. They left a healthy quorum, which had to make progress, for %.1f of %.1f s.",
			left.Seconds(), record.LoadPhase(evidence).Length().Seconds())
	}
	a.episodes(&before)
	if len(a.found.Broken) == 0 {
		a.found.Unknown = append(a.found.Unknown, withoutOldVersions(evidence)...)
		a.interruptedOutages()
	}
	if len(a.found.Broken) > 0 || a.found.Summary == "" {
		a.summarizeOutages()
	}
	if a.findings() == 0 && oftenStalled(evidence) {
		if delay := excusedDelay(evidence, options); delay != "" {
			record.AddDoubt(&a.found, doubt.OftenStalled, undecided(evidence, delay))
		}
	}
	a.failedMaintenance()
	a.lostEffects()
	a.found.Summary += describeStalls(evidence)
	return a.found
}

// episodes reports the failures that nothing later in a run can make up for, and that a killed run therefore keeps.
func (a *availability) episodes(before *Work) {
	a.internalErrors()
	a.lateNotifications()
	a.unexpiredLease()
	a.summarizeBlocked()
	if a.options.Failover > 0 {
		a.enforce(a.blockedLimit())
	}
	stuck := a.stuckObjects()
	for _, l := range a.partialLimits(before, stuck) {
		if len(a.found.Broken) == 0 {
			a.enforce(l)
		}
	}
	if len(a.found.Broken) == 0 {
		a.doubtStreaks(doubt.StuckObject, those(stuck, func(s *requests.Streak) bool { return !s.Ended }))
	}
}

// availability accumulates the result of the availability check.
type availability struct {
	evidence record.Evidence
	excuses  *duty.Timeline
	options  Options
	ledger   *requests.Ledger
	found    record.Finding
	down     []record.Span // the reported outages of the whole cluster
	// failing holds the operation types that had an outage while others succeeded.
	failing []history.F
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
func (a *availability) overdue(d duty.Duty, delay record.Span, limit time.Duration) bool {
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
		a.apply(duty.Stall(delay))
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
	for _, kind := range a.failing {
		longest := slices.MaxFunc(stats.Outages(a.evidence.Ops, kind, load),
			func(a, b record.Span) int { return cmp.Compare(a.Length(), b.Length()) })
		a.summary("The longest time without a successful %s was %.1f s.", kind, longest.Length().Seconds())
	}
}

// report records a failure within a span. It records an unknown result instead if the machine was stalled during the
// span, or if an interrupt ended the span before it was long enough to be an outage.
func (a *availability) report(anomaly record.Anomaly, within record.Span, format string, arguments ...any) {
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
		record.AddDoubt(&a.found, doubt.Stalled, text+" However, "+excuse)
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
	a.found.Add(anomaly, "%s", text)
}

func (a *availability) summary(format string, arguments ...any) {
	a.found.Summary = strings.TrimSpace(a.found.Summary + " " + fmt.Sprintf(format, arguments...))
}

// afterHealing reports a cluster, an operation type or a node that did not work after all faults were healed. Its
// arguments are the results of workBeforeAndAfter.
func (a *availability) afterHealing(before, since *Work, whole time.Duration) {
	t := a.evidence.Timeline
	served := func(op history.Op) bool { return op.Outcome == history.OK && op.Invoke >= t.Quiet }
	if t.Quiet > 0 && !slices.ContainsFunc(a.evidence.Ops, served) {
		healed := record.Span{From: a.evidence.HealedAt(), To: t.End}
		outage := record.Anomaly{Kind: record.AnomalyOutage, Since: healed.From}
		observations := slices.DeleteFunc(slices.Clone(a.evidence.Observations),
			func(o record.Observation) bool { return o.Asked < healed.From || o.Error != "" })
		led := slices.ContainsFunc(observations, func(o record.Observation) bool { return o.Role == "leader" })
		count := 0
		for _, s := range during(a.ledger.Outages(requests.AllTypes), record.Span{From: t.Quiet, To: record.Never}) {
			count += len(s.Tries)
		}
		switch {
		case count > 0:
			a.report(outage, healed, "After all faults were healed at %s, none of %d operations succeeded.",
				hist.Time(healed.From), count)
			return
		case len(observations) > 0 && !led && healed.Length() >= a.options.MaxGap/2:
			a.report(outage, healed, "No node was the leader from %s, when all faults were healed, to %s.",
				hist.Time(healed.From), hist.Time(t.End))
			return
		}
	}
	a.lacking(before, since, whole)
}

// lacking reports the operation types and the nodes that did not work in the last phase, which began at whole.
func (a *availability) lacking(before, since *Work, whole time.Duration) {
	t := a.evidence.Timeline
	idle := make(map[string][]Lack) // by node
	var undecided []string
	lacks, demotions := lacksOf(before, since, since.nodes(), a.options, a.excuses)
	a.apply(demotions...)
	for _, lack := range lacks {
		switch {
		case lack.class && lack.Asked < minSample && t.Final > 0:
			record.AddDoubt(&a.found, doubt.FewAttempts, fmt.Sprintf(
				"No %s succeeded after the last fault, and only %d were tried.", lack.Kind, lack.Asked))
		case lack.Kind == largeValues && !a.everSucceeded(largeValues):
			record.AddDoubt(&a.found, doubt.ValueSize, fmt.Sprintf("No %s ever succeeded, with or without a fault. If the "+
				"system limits the size of values, declare the limit: set max_value_size in the system file, or "+
				"Server.MaxValueSize.", lack.Kind))
		case lack.Unseen && lack.Asked >= minSample:
			record.AddDoubt(&a.found, doubt.NeverServed, fmt.Sprintf(
				"%s never completed a %s, although other nodes did: %d were sent to it.%s", lack.Node, lack.Kind, lack.Asked,
				a.witnessHint(lack.Node)))
		case lack.Unseen || lack.effective() > 0:
		case lack.Asked-lack.Worked < minSample || !a.exceeds(lack.Span, a.options.maxWait()):
			// A run that did not wait for a single type ended early, or is older than the rule that requires it.
			if gaveUp(a.evidence, GoalRecovered) || t.Again > 0 && t.Final > 0 && fellSilent(lack.Node, before, since) {
				undecided = append(undecided, lack.String())
			}
		case lack.doubtful:
			record.AddDoubt(&a.found, doubt.SecondPrimary, fmt.Sprintf("%s served %s operations beside another node around a "+
				"fault, but none at the end. Either it stopped serving, or it was a second primary.", lack.Node, lack.Kind))
		case lack.Node != "":
			idle[lack.Node] = append(idle[lack.Node], lack)
		default:
			a.report(outageOf(lack.Kind, whole), lack.Span,
				"No %s succeeded after %s, although no fault was active; %d were attempted.", lack.Kind,
				hist.Time(whole), lack.Asked)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(idle)) {
		var all []string
		for _, lack := range idle[node] {
			all = append(all, fmt.Sprintf("%d %s", lack.Asked, lack.Kind))
		}
		a.report(record.Anomaly{Kind: record.AnomalyNodeOutage, Nodes: []string{node}, Since: whole}, idle[node][0].Span,
			"%s stopped serving after %s, although no fault was active: none of its %s operations succeeded, "+
				"while other nodes kept serving.",
			node, hist.Time(whole), strings.Join(all, " and "))
	}
	if len(undecided) > 0 && a.findings() == 0 {
		record.AddDoubt(&a.found, doubt.FewAttempts, fmt.Sprintf("The run does not show that these operations work after "+
			"the last fault: %s.", hist.List(undecided, 5)))
	}
	if a.findings() == 0 {
		a.enforce(a.lackingLimit(before, lacks))
	}
	a.excuseSlowNodes(since, whole)
}

// fellSilent reports whether a node was one of several that served before the first fault, and served nothing at the
// end.
func fellSilent(node string, before, since *Work) bool {
	_, atFirst := before.first[node]
	_, atLast := since.first[node]
	return atFirst && len(before.first) > 1 && !atLast && !since.held[node]
}

// excuseSlowNodes applies the excuses of the nodes that served in the last phase only after a long wait.
func (a *availability) excuseSlowNodes(since *Work, whole time.Duration) {
	for _, node := range since.nodes() {
		if at, served := since.first[node]; served && at-whole > a.options.maxWait() {
			a.apply(a.excuses.OwnExcuses(node, record.Span{From: at, To: at})...)
		}
	}
}

// largeValues is the class of the writes whose values may exceed a limit of the system; see history.Op.Class.
const largeValues = "large-value write"

func (a *availability) everSucceeded(class string) bool {
	return slices.ContainsFunc(a.evidence.Ops,
		func(op history.Op) bool { return op.Class == class && op.Outcome == history.OK })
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
		if slices.ContainsFunc(key.Ops, func(op history.Op) bool { return op.F == history.Txn }) {
			keys, unread := finalTransactions(key.Ops, evidence.Timeline.Final)
			written, missing = written+keys, append(missing, unread...)
			continue
		}
		if !slices.ContainsFunc(key.Ops, func(op history.Op) bool {
			return op.F.Changes() && op.Outcome != history.Fail
		}) {
			continue
		}
		written++
		if !slices.ContainsFunc(key.Ops, func(op history.Op) bool {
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
func finalTransactions(ops []history.Op, since time.Duration) (count int, missing []string) {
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
