package checker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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
// with it.
func Availability(evidence Evidence, options Options) Finding {
	evidence.Timeline = asCoarse(evidence.Timeline, evidence.Ops)
	a := availability{evidence: evidence, options: options.withDefaults()}
	healthy := healthySpans(evidence, a.options)
	a.outages(healthy)
	if evidence.Timeline.Final > 0 {
		written, missing := finalReads(evidence)
		a.summary("%d of %d final reads succeeded.", written-len(missing), written)
		if len(missing) > 0 {
			a.accuse(Span{evidence.Timeline.Final, evidence.Timeline.End}, "%d of %d final reads never succeeded: %s.%s",
				len(missing), written, enumerate(missing, 5), silentHolder(evidence, missing[0]))
		}
	}
	a.afterwards()
	if len(a.found.Broken)+len(a.found.Unknown) == 0 {
		a.refusals()
	}
	if late := toldLate(evidence, a.options); late != "" {
		a.found.Broken = append(a.found.Broken, late)
	}
	if held := lingering(evidence, a.options); held != "" {
		a.found.Broken = append(a.found.Broken, held)
	}
	if overlapping(evidence.Faults) {
		var left time.Duration
		for _, span := range healthy {
			left += span.Length()
		}
		a.summary("Faults overlapped, and left a majority that was required to make progress for %.1f of %.1f s.",
			left.Seconds(), loadPhase(evidence).Length().Seconds())
	}
	a.standstills()
	if len(a.found.Broken) > 0 || a.found.Summary == "" {
		a.summary("The longest time without success was %.1f s.",
			longestGap(evidence.Ops, loadPhase(evidence)).Length().Seconds())
	}
	whole := Span{To: evidence.Timeline.End}
	if still := evidence.stalled(whole); still >= leastStill && still > whole.Length()/2 {
		a.found.Unknown = append(a.found.Unknown,
			"Availability could not be determined: "+evidence.excuse(whole))
	}
	a.found.Summary += evidence.stood()
	return a.found
}

// availability accumulates the result of the availability check.
type availability struct {
	evidence Evidence
	options  Options
	found    Finding
}

// accuse records a failure within a span. If the machine was stalled during the span, it records an unknown result
// instead.
func (a *availability) accuse(within Span, format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	if excuse := a.evidence.excuse(within); excuse != "" {
		a.found.Unknown = append(a.found.Unknown, text+" But "+excuse)
		return
	}
	a.found.Broken = append(a.found.Broken, text)
}

func (a *availability) summary(format string, arguments ...any) {
	a.found.Summary = strings.TrimSpace(a.found.Summary + " " + fmt.Sprintf(format, arguments...))
}

// outages reports long periods with a healthy quorum in which no operation succeeded, or none of one type.
func (a *availability) outages(healthy []Span) {
	for _, span := range healthy {
		if span.Length() < a.options.MaxGap || a.outage(span, anyKind, "operation", 1) {
			continue
		}
		for _, kind := range kinds(a.options) {
			a.outage(span, kind, string(kind), enough)
		}
	}
}

func (a *availability) outage(healthy Span, kind history.F, what string, least int) (found bool) {
	for _, gap := range gaps(a.evidence.Ops, kind, healthy) {
		if gap.Length() < a.options.MaxGap {
			continue
		}
		if gap, count := asked(a.evidence.Ops, kind, gap); count >= least && gap.Length() >= a.options.MaxGap {
			found = true
			a.accuse(gap, "No %s succeeded from %s to %s although a quorum was healthy; %d were attempted.",
				what, clock(gap.From), clock(gap.To), count)
		}
	}
	return found
}

// afterwards reports a cluster, an operation type or a node that did not work after all faults were healed.
func (a *availability) afterwards() {
	t := a.evidence.Timeline
	served := func(op history.Op) bool { return op.Outcome == history.OK && op.Invoke >= t.Quiet }
	if t.Quiet > 0 && !slices.ContainsFunc(a.evidence.Ops, served) {
		healed := Span{a.evidence.healed(), t.End}
		said := slices.DeleteFunc(slices.Clone(a.evidence.Observations),
			func(o Observation) bool { return o.Asked < healed.From || o.Error != "" })
		led := slices.ContainsFunc(said, func(o Observation) bool { return o.Role == "leader" })
		switch _, count := asked(a.evidence.Ops, anyKind, Span{From: t.Quiet, To: Never}); {
		case count > 0:
			a.accuse(healed, "After everything was healed at %s, none of %d operations succeeded.", clock(healed.From), count)
			return
		case len(said) > 0 && !led && healed.Length() >= a.options.MaxGap/2:
			a.accuse(healed, "From %s, when everything was healed, to %s no node led.", clock(healed.From), clock(t.End))
			return
		}
	}
	before, since, whole := a.evidence.works(a.options)
	idle := make(map[string][]Lack) // by node
	for _, lack := range Lacks(&before, &since, since.nodes(), a.options) {
		switch {
		case lack.class && lack.Asked < enough && t.Final > 0:
			a.found.Unknown = append(a.found.Unknown, fmt.Sprintf(
				"No %s succeeded after the last fault, and only %d were tried.", lack.Kind, lack.Asked))
		case lack.Unseen && lack.Asked >= enough:
			a.found.Unknown = append(a.found.Unknown, fmt.Sprintf(
				"%s never completed a %s, although other nodes did: %d were sent to it.", lack.Node, lack.Kind, lack.Asked))
		case lack.Unseen || lack.Worked > 0 || lack.Asked < enough ||
			lack.Length()-a.evidence.stalled(lack.Span) <= a.options.patience():
		case lack.Node != "":
			idle[lack.Node] = append(idle[lack.Node], lack)
		default:
			a.accuse(lack.Span, "No %s succeeded from %s on, when there was no fault: %d were attempted.", lack.Kind,
				clock(whole), lack.Asked)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(idle)) {
		var all []string
		for _, lack := range idle[node] {
			all = append(all, fmt.Sprintf("%d %s", lack.Asked, lack.Kind))
		}
		a.accuse(idle[node][0].Span,
			"%s had served, and did not from %s on, when there was no fault: of %s operations none succeeded there, "+
				"while other nodes kept serving.",
			node, clock(whole), strings.Join(all, " and "))
	}
}

// standstills counts the periods in which no operation succeeded although no fault was active. Such a period is a
// failure only if it exceeds a failover time that the system has declared.
func (a *availability) standstills() {
	count, longest := 0, time.Duration(0)
	for _, span := range a.calm() {
		for _, gap := range gaps(a.evidence.Ops, anyKind, span) {
			gap, any := asked(a.evidence.Ops, anyKind, gap)
			waited := gap.Length() - a.evidence.stalled(gap)
			if any == 0 || waited < leastStill {
				continue
			}
			count, longest = count+1, max(longest, waited)
			if a.options.Failover > 0 && waited > a.options.Failover {
				a.accuse(gap, "All clients waited from %s to %s although there was no fault; a failover may take %v.",
					clock(gap.From), clock(gap.To), a.options.Failover)
			}
		}
	}
	if count > 0 {
		a.summary("Without any fault all clients waited %s for over %v, for %.1f s at the longest.",
			format.Of(count, "time"), leastStill, longest.Seconds())
	}
}

// calm returns the parts of the workload phase, from its first success on, in which no fault was active or had recently
// been healed.
func (a *availability) calm() (spans []Span) {
	if a.options.Troubled {
		return nil
	}
	load := loadPhase(a.evidence)
	from := gaps(a.evidence.Ops, anyKind, load)[0].To
	for _, f := range a.evidence.withRestarts(a.options) {
		if f.Attempt == Skipped {
			continue
		}
		if f.Begun > from {
			spans = append(spans, Span{from, min(f.Begun, load.To)})
		}
		from = max(from, min(f.Cleared, load.To)+recovery+a.options.Failover)
	}
	if load.To > from {
		spans = append(spans, Span{from, load.To})
	}
	return spans
}

// asCoarse truncates the start times of the phases to the resolution of the history, if all of its times are whole
// milliseconds or microseconds. Otherwise a phase's first operations would appear to precede the phase.
func asCoarse(t Timeline, ops []history.Op) Timeline {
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
func healthySpans(evidence Evidence, options Options) (spans []Span) {
	if options.Troubled {
		return nil
	}
	load := loadPhase(evidence)
	keeps := evidence.keepsQuorum()
	faults := evidence.withRestarts(options)
	times := []time.Duration{load.From, load.To}
	for _, f := range faults {
		for _, t := range []time.Duration{f.Begun, f.Cleared} {
			if f.Attempt != Skipped && t > load.From && t < load.To {
				times = append(times, t)
			}
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	for i, to := range times[1:] {
		part := Span{times[i], to}
		together := during(faults, part)
		lone := len(together) <= 1
		if slices.ContainsFunc(together, func(f Fault) bool { return !keeps[f.Name] }) ||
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
func (e Evidence) keepsQuorum() map[string]bool {
	keeps := make(map[string]bool)
	for _, plan := range e.Plan {
		keeps[plan.Fault] = plan.KeepsQuorum
	}
	return keeps
}

// withRestarts returns the faults, with those that left no quorum extended by the time that the cluster needs to
// restart.
func (e Evidence) withRestarts(options Options) []Fault {
	keeps, faults := e.keepsQuorum(), slices.Clone(e.Faults)
	for i, f := range faults {
		if !keeps[f.Name] && f.Cleared != Never {
			faults[i].Cleared += options.Restart
		}
	}
	return faults
}

// during returns the faults that were or may have been active within a span.
func during(faults []Fault, span Span) (found []Fault) {
	for _, f := range faults {
		if f.Attempt != Skipped && f.Begun < span.To && f.Cleared > span.From {
			found = append(found, f)
		}
	}
	return found
}

// overlapping reports whether any two faults were active at the same time.
func overlapping(faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		return f.Attempt != Skipped && len(during(faults, Span{f.Begun, f.Cleared})) > 1
	})
}

// asked counts the operations of one type that were invoked within a span. It also returns the part of the span from
// the first of them on.
func asked(ops []history.Op, kind history.F, within Span) (Span, int) {
	left, count := Span{From: within.To, To: within.To}, 0
	for i := range ops {
		op := &ops[i]
		if op.Invoke >= within.From && op.Invoke < within.To && (kind == anyKind || kindOf(op) == kind) {
			left.From = min(left.From, op.Invoke)
			count++
		}
	}
	return left, count
}

// finalReads counts the keys that were or may have been written, and lists those without a successful read in the final
// phase. For a lock, an acquire counts as the read.
func finalReads(evidence Evidence) (written int, missing []string) {
	for _, key := range evidence.keys() {
		if slices.ContainsFunc(key.ops, func(op history.Op) bool { return op.F == history.Txn }) {
			keys, unread := finalTransactions(key.ops, evidence.Timeline.Final)
			written, missing = written+keys, append(missing, unread...)
			continue
		}
		if !slices.ContainsFunc(key.ops, func(op history.Op) bool {
			return op.F.Changes() && op.Outcome != history.Fail
		}) {
			continue
		}
		written++
		if !slices.ContainsFunc(key.ops, func(op history.Op) bool {
			return op.F.Final() && op.Outcome == history.OK && op.Invoke >= evidence.Timeline.Final
		}) {
			missing = append(missing, key.key)
		}
	}
	return written, missing
}

// silentHolder returns a sentence about the client that last acquired a lock and never released it, so that its lease
// should have expired. It returns "" if there is no such client.
func silentHolder(evidence Evidence, lock string) string {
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
	return fmt.Sprintf(" Process %d took %s at %s and went silent, and no client has been able to acquire it since.", last.Process, lock,
		clock(last.Return))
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
