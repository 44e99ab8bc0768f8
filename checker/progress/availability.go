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
)

// Availability checks that the cluster made progress whenever it had a healthy quorum. It reports:
//
//   - a period of Options.MaxGap in which the active faults left a quorum and clients sent requests, but no operation
//     succeeded, or none of one type;
//   - a final read that never succeeded;
//   - an operation type or a node that never worked again after all faults were healed;
//   - watchers that were notified too late, and sessions or locks that did not expire.
//
// If coup itself was stalled for much of such a period, the result is unknown, because the nodes were probably stalled
// with it. A run that met every limit despite its stalls needs no such excuse.
func Availability(evidence record.Evidence, options Options) record.Finding {
	evidence.Timeline = atHistoryResolution(evidence.Timeline, evidence.Ops)
	a := availability{evidence: evidence, options: options.withDefaults()}
	recovering := recoveries(evidence, a.options)
	a.disturbed = evidence
	a.disturbed.Faults = inStartOrder(evidence.Faults, recovering)
	a.found.Notes = append(describeRecoveries(recovering, a.options), describeStalledDisks(evidence, a.options)...)
	healthy := healthySpans(evidence, a.options)
	a.outages(healthy)
	if evidence.Timeline.Final > 0 {
		written, missing := finalReads(evidence)
		a.summary("%d of %d final reads succeeded.", written-len(missing), written)
		if len(missing) > 0 && evidence.Timeline.Interrupted {
			a.found.Unknown = append(a.found.Unknown, "The run was interrupted before its final reads had finished.")
		} else if len(missing) > 0 {
			a.report(record.Span{From: evidence.Timeline.Final, To: evidence.Timeline.End},
				"%d of %d final reads never succeeded: %s.%s",
				len(missing), written, hist.List(missing, 5), silentHolder(evidence, missing[0]))
		}
	}
	before, since, whole := workBeforeAndAfter(evidence, a.options)
	a.afterHealing(&before, &since, whole)
	if len(a.found.Broken)+len(a.found.Unknown) == 0 {
		a.refusals(&before, &since)
	}
	if late := lateNotifications(a.disturbed, a.options); late != "" {
		a.found.AddViolation(0, "%s", late)
	}
	if held := unexpiredLease(a.disturbed, a.options); held != "" {
		a.found.AddViolation(0, "%s", held)
	}
	if record.Overlapping(evidence.Faults) {
		var left time.Duration
		for _, span := range healthy {
			left += span.Length()
		}
		a.summary("Faults overlapped. They left a healthy quorum, which had to make progress, for %.1f of %.1f s.",
			left.Seconds(), record.LoadPhase(evidence).Length().Seconds())
	}
	a.unexplainedOutages()
	if len(a.found.Broken) > 0 || a.found.Summary == "" {
		a.summarizeOutages()
	}
	if len(a.found.Broken)+len(a.found.Unknown) == 0 && oftenStalled(evidence) {
		if delay := excusedDelay(evidence, options); delay != "" {
			a.found.Unknown = append(a.found.Unknown, undecided(evidence, delay))
		}
	}
	a.found.Summary += describeStalls(evidence)
	return a.found
}

// availability accumulates the result of the availability check.
type availability struct {
	evidence record.Evidence
	// disturbed is the evidence with the recoveries of nodes among its faults.
	disturbed record.Evidence
	options   Options
	found     record.Finding
	// failing holds the operation types that had an outage while others succeeded.
	failing []history.F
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
func (a *availability) report(within record.Span, format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	if size := a.evidence.Scope.MinValueSize; size > 0 && a.onlyReadsSucceeded() {
		a.found.Unknown = append(a.found.Unknown, fmt.Sprintf("%s However, no write ever succeeded, and every value had "+
			"at least %d bytes. If the system limits the size of values, lower --value-size.", text, size))
		return
	}
	if excuse := record.StallExcuse(a.evidence, within); excuse != "" {
		a.found.Unknown = append(a.found.Unknown, text+" However, "+excuse)
		return
	}
	if t := a.evidence.Timeline; t.Interrupted && within.To == t.End && within.Length() < a.options.MaxGap {
		a.found.Unknown = append(a.found.Unknown, text+" However, the run was interrupted.")
		return
	}
	var at time.Duration // a failure that outlasts the workload has no particular time
	if within.To < record.LoadPhase(a.evidence).To {
		at = within.To // no later fault can have caused it
	}
	a.found.AddViolation(at, "%s", text)
}

func (a *availability) summary(format string, arguments ...any) {
	a.found.Summary = strings.TrimSpace(a.found.Summary + " " + fmt.Sprintf(format, arguments...))
}

// outages reports long periods with a healthy quorum in which no operation succeeded, or none of one type.
func (a *availability) outages(healthy []record.Span) {
	for _, span := range healthy {
		if span.Length() < a.options.MaxGap || a.outage(span, hist.AnyKind, "operation", 1) {
			continue
		}
		for _, kind := range kinds(a.options) {
			if a.outage(span, kind, string(kind), minSample) && !slices.Contains(a.failing, kind) {
				a.failing = append(a.failing, kind)
			}
		}
	}
}

func (a *availability) outage(healthy record.Span, kind history.F, what string, least int) (found bool) {
	for _, gap := range stats.Outages(a.evidence.Ops, kind, healthy) {
		if gap.Length() < a.options.MaxGap {
			continue
		}
		if gap, count := invokedWithin(a.evidence.Ops, kind, gap); count >= least && gap.Length() >= a.options.MaxGap {
			found = true
			a.report(gap, "No %s succeeded from %s to %s although a quorum was healthy; %d were attempted.",
				what, hist.Time(gap.From), hist.Time(gap.To), count)
		}
	}
	return found
}

// afterHealing reports a cluster, an operation type or a node that did not work after all faults were healed. Its
// arguments are the results of workBeforeAndAfter.
func (a *availability) afterHealing(before, since *Work, whole time.Duration) {
	t := a.evidence.Timeline
	served := func(op history.Op) bool { return op.Outcome == history.OK && op.Invoke >= t.Quiet }
	if t.Quiet > 0 && !slices.ContainsFunc(a.evidence.Ops, served) {
		healed := record.Span{From: a.evidence.HealedAt(), To: t.End}
		observations := slices.DeleteFunc(slices.Clone(a.evidence.Observations),
			func(o record.Observation) bool { return o.Asked < healed.From || o.Error != "" })
		led := slices.ContainsFunc(observations, func(o record.Observation) bool { return o.Role == "leader" })
		switch _, count := invokedWithin(a.evidence.Ops, hist.AnyKind, record.Span{From: t.Quiet, To: record.Never}); {
		case count > 0:
			a.report(healed, "After all faults were healed at %s, none of %d operations succeeded.", hist.Time(healed.From),
				count)
			return
		case len(observations) > 0 && !led && healed.Length() >= a.options.MaxGap/2:
			a.report(healed, "No node was the leader from %s, when all faults were healed, to %s.", hist.Time(healed.From),
				hist.Time(t.End))
			return
		}
	}
	idle := make(map[string][]Lack) // by node
	for _, lack := range Lacks(before, since, since.nodes(), a.options) {
		switch {
		case lack.class && lack.Asked < minSample && t.Final > 0:
			a.found.Unknown = append(a.found.Unknown, fmt.Sprintf(
				"No %s succeeded after the last fault, and only %d were tried.", lack.Kind, lack.Asked))
		case lack.Kind == largeValues && !a.everSucceeded(largeValues):
			a.found.Unknown = append(a.found.Unknown, fmt.Sprintf("No %s ever succeeded, with or without a fault. If the "+
				"system limits the size of values, declare the limit: set max_value_size in the system file, or "+
				"Server.MaxValueSize.", lack.Kind))
		case lack.Unseen && lack.Asked >= minSample:
			a.found.Unknown = append(a.found.Unknown, fmt.Sprintf(
				"%s never completed a %s, although other nodes did: %d were sent to it.", lack.Node, lack.Kind, lack.Asked))
		case lack.Unseen || lack.Worked > 0 || lack.Asked < minSample ||
			lack.Length()-a.evidence.Stalled(lack.Span) <= a.options.maxWait():
		case lack.Node != "":
			idle[lack.Node] = append(idle[lack.Node], lack)
		default:
			a.report(lack.Span, "No %s succeeded after %s, although no fault was active; %d were attempted.", lack.Kind,
				hist.Time(whole), lack.Asked)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(idle)) {
		var all []string
		for _, lack := range idle[node] {
			all = append(all, fmt.Sprintf("%d %s", lack.Asked, lack.Kind))
		}
		a.report(idle[node][0].Span,
			"%s stopped serving after %s, although no fault was active: none of its %s operations succeeded, "+
				"while other nodes kept serving.",
			node, hist.Time(whole), strings.Join(all, " and "))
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

// unexplainedOutages counts the periods in which no operation succeeded although no fault was active. Such a period is
// a failure only if it exceeds a failover time that the system has declared.
func (a *availability) unexplainedOutages() {
	count, longest := 0, time.Duration(0)
	for _, span := range a.faultFreeSpans() {
		for _, gap := range stats.Outages(a.evidence.Ops, hist.AnyKind, span) {
			if gap.Length() < minStall { // there is a gap after every success, so most must not cost a scan of the history
				continue
			}
			gap, any := invokedWithin(a.evidence.Ops, hist.AnyKind, gap)
			waited := gap.Length() - a.evidence.Stalled(gap)
			if any == 0 || waited < minStall {
				continue
			}
			count, longest = count+1, max(longest, waited)
			if a.options.Failover > 0 && waited > a.options.Failover {
				a.report(gap, "No operation succeeded from %s to %s, although no fault was active. The failover limit is %v.",
					hist.Time(gap.From), hist.Time(gap.To), a.options.Failover)
			}
		}
	}
	if count > 0 {
		a.summary("While no fault was active, all clients were blocked %s for more than %v; the longest outage was %.1f s.",
			format.Of(count, "time"), minStall, longest.Seconds())
	}
}

// faultFreeSpans returns the parts of the workload phase, from its first success on, in which no fault was active or
// had recently been healed.
func (a *availability) faultFreeSpans() (spans []record.Span) {
	if a.options.Troubled {
		return nil
	}
	load := record.LoadPhase(a.evidence)
	from := stats.Outages(a.evidence.Ops, hist.AnyKind, load)[0].To
	for _, f := range withRestarts(a.evidence, a.options) {
		if f.Attempt == record.Skipped {
			continue
		}
		if f.Begun > from {
			spans = append(spans, record.Span{From: from, To: min(f.Begun, load.To)})
		}
		from = max(from, min(f.Cleared, load.To)+recovery+a.options.Failover)
	}
	if load.To > from {
		spans = append(spans, record.Span{From: from, To: load.To})
	}
	return spans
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

// healthySpans returns, in order, the parts of the workload phase in which the cluster had to make progress: no fault
// was active, or the records show that the active faults together left a quorum. A run with background faults has no
// such spans.
func healthySpans(evidence record.Evidence, options Options) (spans []record.Span) {
	if options.Troubled {
		return nil
	}
	load := record.LoadPhase(evidence)
	keeps := keepsQuorum(evidence)
	faults := withRestarts(evidence, options)
	times := []time.Duration{load.From, load.To}
	for _, f := range faults {
		for _, t := range []time.Duration{f.Begun, f.Cleared} {
			if f.Attempt != record.Skipped && t > load.From && t < load.To {
				times = append(times, t)
			}
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	for i, to := range times[1:] {
		part := record.Span{From: times[i], To: to}
		together := record.ActiveDuring(faults, part)
		lone := len(together) <= 1 && !slices.ContainsFunc(together, isRecovery)
		if slices.ContainsFunc(together, func(f record.Fault) bool { return !keeps[f.Name] && !isRecovery(f) }) ||
			!lone && Serving(options.Members, together) == nil {
			continue
		}
		if n := len(spans); n > 0 && spans[n-1].To == part.From {
			spans[n-1].To = part.To
			continue
		}
		spans = append(spans, part)
	}
	return spans
}

// keepsQuorum returns, for each planned fault type, whether it leaves a quorum.
func keepsQuorum(e record.Evidence) map[string]bool {
	keeps := make(map[string]bool)
	for _, plan := range e.Plan {
		keeps[plan.Fault] = plan.KeepsQuorum
	}
	return keeps
}

// withRestarts returns the faults, with those that left no quorum extended by the time that the cluster needs to
// restart, and the recoveries of nodes. The test of a membership change is a fault of its own, without a quorum. If
// that test fails, the real voters are unknown until the change has been undone.
func withRestarts(e record.Evidence, options Options) []record.Fault {
	keeps, faults := keepsQuorum(e), slices.Clone(e.Faults)
	more := recoveries(e, options)
	for i, f := range faults {
		if !keeps[f.Name] && f.Cleared != record.Never {
			faults[i].Cleared += options.Restart
		}
		if test := f.Isolation; test.Length() > 0 {
			if f.Attempt != record.Installed {
				test.To = max(test.To, f.Cleared)
			}
			more = append(more, record.Fault{Name: "quorum test", Attempt: record.Installed, Healing: record.Healed,
				Begun: test.From, From: test.From, To: test.To, Cleared: test.To})
		}
	}
	return inStartOrder(faults, more)
}

// invokedWithin counts the operations of one type that were invoked within a span. It also returns the part of the span
// from the first of them on.
func invokedWithin(ops []history.Op, kind history.F, within record.Span) (record.Span, int) {
	left, count := record.Span{From: within.To, To: within.To}, 0
	for i := range ops {
		op := &ops[i]
		if op.Invoke >= within.From && op.Invoke < within.To && (kind == hist.AnyKind || hist.KindOf(op) == kind) {
			left.From = min(left.From, op.Invoke)
			count++
		}
	}
	return left, count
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
// should have expired. It returns "" if there is no such client.
func silentHolder(evidence record.Evidence, lock string) string {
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
		return ""
	}
	return fmt.Sprintf(" Process %d acquired %s at %s and never released it, and no client has been able to acquire it since.",
		last.Process, lock,
		hist.Time(last.Return))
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
