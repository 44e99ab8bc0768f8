package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
)

// healTimeout is how long healing a fault may take.
const healTimeout = 30 * time.Second

// longestSummary is the length to which a finding is shortened where it sums up its checker.
const longestSummary = 120

// conclude combines the findings of the checkers into a report. Its verdict is the first of these that applies:
//
//   - Violation: a key is not linearizable (excluding lease reads while clocks exceeded the lease's bound), a
//     leadership invariant is broken, revisions contradict each other, an action log shows that a node broke Raft's
//     rules, or a fault observed forbidden behavior in a node.
//   - Harness: the runner reported a failure of coup itself, a fault did not heal, the self-test failed, or two
//     algorithms disagree on whether a key is linearizable. Inconsistent revisions on a linearizable key are not such
//     a disagreement, but a violation: the node reports correct values and an incorrect log position.
//   - Unavailable: a healthy quorum made no progress, or a step of a recipe caused an outage beyond its bound. The
//     former applies only to a run that finished, because whatever killed a run may have stopped its clients first.
//   - Inconclusive: the search for a key exceeded its budget, there is a coverage gap, too few operations succeeded
//     before the first fault, or the run ended early.
//   - Pass otherwise.
func conclude(evidence record.Evidence, findings allFindings, options Options) Report {
	evidence = record.InOrder(evidence)
	missed := progress.MissedDeadlines(evidence, options.forProgress())
	for i := range missed {
		missed[i].Checker = NameRun
	}
	evidence.Findings = append(doubtLockOutages(evidence, missed), evidence.Findings...)
	report := Report{
		Linearizability: findings.Linearizability,
		Faults:          countFaults(evidence, options.forProgress()),
		Coverage:        findings.Coverage,
		Stats:           findings.Stats,
		Impact:          stats.Impacts(evidence),
		Reasons:         []record.Reason{},
	}
	report.Recovery = stats.Recoveries(report.Impact)
	report.Failovers = stats.Failovers(evidence, options.Model)
	report.Scope = report.runScope(evidence, options)
	run := checkState{evidence: evidence, findings: findings, options: options, report: &report}
	for _, c := range checkers {
		if c.applies == nil || c.applies(run) {
			summary, reasons := c.conclude(run)
			if slices.ContainsFunc(evidence.Findings, isSetupError) { // what never served cannot have stopped serving
				reasons = slices.DeleteFunc(reasons, func(r record.Reason) bool { return r.Verdict == record.Unavailable })
			}
			report.conclude(c.name, summary, doubtLockOutages(evidence, reasons))
			if c.finding != nil {
				found := c.finding(run)
				record.AddExcuses(report.Scope, found.Excuses...)
				record.AddNotes(report.Scope, record.NoteWeakness, found.Weaknesses...)
				record.Warn(report.Scope, found.Warnings...)
				if report.Scope.Note(found.Notes...); found.Skipped {
					report.markSkipped()
				}
			}
		}
	}
	for i, r := range evidence.Findings {
		same := func(other record.Reason) bool { return other.Checker == r.Checker }
		if slices.IndexFunc(evidence.Findings, same) < i {
			continue // already reported with this checker's first finding
		}
		found := slices.DeleteFunc(slices.Clone(evidence.Findings), func(r record.Reason) bool { return !same(r) })
		// A finding with the verdict Pass is only a remark, and does not become a reason.
		var remarks []string
		problems := slices.DeleteFunc(found, func(r record.Reason) bool {
			if r.Verdict == record.Pass {
				remarks = append(remarks, r.Text)
			}
			return r.Verdict == record.Pass
		})
		if len(problems) > 0 {
			remarks = slices.Insert(remarks, 0, format.Shorten(format.FirstSentence(problems[0].Text), longestSummary))
		}
		report.conclude(r.Checker, strings.Join(remarks, " "), problems)
	}

	report.addLostWrites(evidence)
	report.quoteErrors(evidence)
	report.hintAtSetup(evidence, options)
	report.decide()
	return report.Bounded()
}

// addLostWrites adds a summary of the lost elements after the first violation that the object checker found.
func (r *Report) addLostWrites(evidence record.Evidence) {
	first := slices.IndexFunc(r.Reasons,
		func(r record.Reason) bool { return r.Checker == NameObjects && r.Verdict == record.Violation })
	if first < 0 {
		return
	}
	if lost := model.LostWrites(evidence); lost.Anomaly != nil {
		lost.Checker = NameObjects
		r.Reasons = slices.Insert(r.Reasons, first+1, lost)
	}
}

// conclude adds one checker's result to the report.
func (r *Report) conclude(name, summary string, reasons []record.Reason) {
	result := Result{Name: name, Verdict: record.Decide(reasons), Summary: summary}
	for _, reason := range reasons {
		reason.Checker = name
		r.Reasons = append(r.Reasons, reason)
	}
	r.Checkers = append(r.Checkers, result)
}

// decide sorts the reasons by severity, and sets the verdict from the most severe.
func (r *Report) decide() {
	slices.SortStableFunc(r.Reasons, func(a, b record.Reason) int { return record.Compare(a.Verdict, b.Verdict) })
	r.Verdict = record.Decide(r.Reasons)
}

// endedEarly reports whether a run has not reached its final reads, for a reason that itself prevents a pass. Such a
// run had no chance to meet the coverage requirements, so its coverage gaps would only restate that reason.
func endedEarly(e record.Evidence) bool {
	failed := slices.ContainsFunc(e.Findings, func(r record.Reason) bool { return r.Verdict != record.Pass }) ||
		slices.ContainsFunc(e.Faults, func(f record.Fault) bool { return f.Healing == record.NotHealed })
	return e.Timeline.Final == 0 &&
		(failed || len(e.Problems) > 0 || e.UnderWay || e.Timeline.Load == 0 || e.Timeline.End == 0)
}

func concludeCoverage(run checkState) (summary string, reasons []record.Reason) {
	evidence, coverage := run.evidence, run.findings.Coverage
	inconclusive := func(format string, arguments ...any) {
		reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Text: fmt.Sprintf(format, arguments...)})
	}
	switch timeline := evidence.Timeline; {
	case timeline.Load == 0:
		inconclusive("The run never reached its workload.")
	case evidence.UnderWay:
		inconclusive("The run is still in progress; it was checked up to %s.", hist.Time(hist.LastEvent(evidence.Ops)))
	case timeline.End == 0:
		inconclusive("The run was cut short %s; its history was checked up to %s.", phaseOf(timeline),
			hist.Time(hist.LastEvent(evidence.Ops)))
	case timeline.Final == 0 && !endedEarly(evidence):
		inconclusive("The run has no final reads, and records no reason for that.")
	case !slices.ContainsFunc(evidence.Observations, func(o record.Observation) bool { return o.Error == "" }):
		inconclusive("No node reported its status, so only the client history was checked.")
	}
	for _, damage := range evidence.Damage {
		inconclusive("%s", damage)
	}
	stopped := evidence.Timeline.End == 0 || evidence.Timeline.Interrupted
	if evidence.Timeline.End == 0 || stopped && len(evidence.Damage) == 0 { // only a kill explains a truncated file
		markGaps(record.GapUnfinished, reasons)
	}
	for _, change := range evidence.Changed {
		inconclusive("%s", change)
	}
	if len(evidence.Plan) == 0 && !run.options.AllowNoFaults {
		inconclusive("No fault was planned, so nothing was proven under faults.")
	}
	gaps := format.Of(len(coverage.Holes), "coverage gap")
	if endedEarly(evidence) {
		gaps, run.report.Coverage.Holes = "the run did not finish", []string{}
	}
	required := run.options.forProgress()
	var unproven, ineffective []string
	if stopped || !endedEarly(evidence) {
		unproven = progress.UnprovenInjections(evidence, required)
	}
	if !stopped && !endedEarly(evidence) {
		ineffective = progress.IneffectiveOperations(evidence, required)
	}
	holes := slices.DeleteFunc(slices.Clone(run.report.Coverage.Holes), func(hole string) bool {
		return slices.Contains(unproven, hole) || slices.Contains(ineffective, hole)
	})
	reasons = slices.Concat(reasons, record.Doubted(doubt.Unproven, unproven),
		markGaps(record.GapCoverage, record.Reasons(record.Inconclusive, holes)), record.Doubted(doubt.NoEffect, ineffective))
	// These are not among the Holes, because other windows of a soak cannot make up for them.
	reasons = append(reasons, record.Doubted(doubt.HealedEarly, progress.UnprovenRecoveries(evidence, required))...)
	reasons = append(reasons, record.Reasons(record.Inconclusive, progress.BypassedPartitions(evidence, required))...)
	installed, types := 0, 0
	for _, row := range coverage.Rows {
		installed, types = installed+row.Windows, types+min(row.Windows, 1)
	}
	were := "were"
	if installed == 1 {
		were = "was"
	}
	summary = fmt.Sprintf("%s of %s %s proven active; %s.",
		format.Of(installed, "fault"), format.Of(types, "type"), were, gaps)
	return summary, reasons
}

// markGaps sets Reason.Gap in all reasons, and returns them.
func markGaps(gap string, reasons []record.Reason) []record.Reason {
	for i := range reasons {
		reasons[i].Gap = gap
	}
	return reasons
}

func concludeHarness(run checkState) (summary string, reasons []record.Reason) {
	evidence, findings := run.evidence, run.findings
	broken := func(format string, arguments ...any) {
		reasons = append(reasons, record.Reason{Verdict: record.Harness, Text: fmt.Sprintf(format, arguments...)})
	}
	if findings.Canary != nil {
		broken("The checkers failed on a history whose verdict is known: %v.", findings.Canary)
	}
	for _, problem := range evidence.Problems {
		broken("%s", problem)
	}
	// A run that stops at a violation, or a simulation that stops at a broken invariant, does not heal its faults.
	proven := slices.ContainsFunc(evidence.Findings,
		func(r record.Reason) bool { return r.Verdict == record.Violation || r.Rule != "" })
	// Likewise, coup cannot heal a fault whose node fails to start.
	dead := slices.ContainsFunc(evidence.Findings, func(r record.Reason) bool {
		return r.Checker == NameProcesses && r.Verdict != record.Pass
	})
	for _, f := range evidence.Faults {
		_, unfinished := unfinishedChange(evidence, f, run.options)
		switch excuse := record.StallExcuse(evidence, record.Span{From: f.To, To: f.To + healTimeout}); {
		case f.Abandoned && evidence.Timeline.Interrupted:
		case f.Healing == record.NotHealed && dead && (f.Class == "process" || len(f.Down) > 0):
		case unfinished, progress.BlockedByOutage(evidence, f, run.options.forProgress()): // another checker reports it
			if i := slices.IndexFunc(run.report.Faults, func(c FaultCount) bool { return c.Fault == f.Name }); i >= 0 {
				run.report.Faults[i].Verdict = record.Inconclusive
			}
		case f.Healing == record.NotHealed && excuse != "":
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Doubt: doubt.Stalled, Text: fmt.Sprintf(
				"%s, injected at %s, did not heal: %s. However, %s", f.Name, hist.Time(f.Begun), f.Reason, excuse)})
		case f.Healing == record.NotHealed:
			broken("%s, injected at %s, did not heal: %s.", f.Name, hist.Time(f.Begun), f.Reason)
		case f.Healing == record.Unhealed && f.Attempt != record.Skipped && evidence.Complete() && !proven:
			broken("%s, injected at %s, was never healed.", f.Name, hist.Time(f.Begun))
		}
	}
	if !run.options.Troubled { // a background fault may have restarted or resumed the node
		reasons = append(reasons, record.Reasons(record.Harness, progress.HaltedNodeResponses(evidence))...)
	}
	for _, key := range findings.Linearizability.Suspect {
		if key.Contested {
			broken("The checkers disagree on %s: %s.", key.Key,
				cmp.Or(key.Disagreement, "the search finds no linearization, but ordering the operations by revision gives one"))
		}
	}
	summary = "Self-test passed: the checkers rejected a history that is known to be bad."
	if len(reasons) > 0 {
		summary = fmt.Sprintf("coup itself had %s.", format.Of(len(reasons), "error"))
	}
	return summary, reasons
}

func phaseOf(t record.Timeline) string {
	switch {
	case t.Final > 0:
		return "during the final reads"
	case t.Quiet > 0:
		return "after the workload"
	}
	return "during the workload"
}

// breaches returns a reason for each fault that observed forbidden behavior in a node.
func breaches(faults []record.Fault) (broken []record.Reason) {
	for _, f := range faults {
		if f.Breach != "" {
			broken = append(broken, record.Anomaly{Kind: record.AnomalyBreach, Since: f.Begun, Message: f.Breach}.
				Reason(record.Violation, "During %s, injected at %s: %s.", f.Name, hist.Time(f.Begun), f.Breach))
		}
	}
	return broken
}

// countFaults summarizes the injection attempts of each fault type.
func countFaults(evidence record.Evidence, options progress.Options) []FaultCount {
	evidence = progress.WithUntestedFaults(evidence, options)
	counts := []FaultCount{}
	for _, plan := range evidence.Plan {
		count := FaultCount{Fault: plan.Fault, KeepsQuorum: plan.KeepsQuorum, Planned: plan.Count, Verdict: record.Pass}
		for _, f := range evidence.Faults {
			if f.Name == plan.Fault {
				count.add(f, evidence.Complete())
			}
		}
		if count.Installed == 0 && !plan.Optional || progress.HasUnprovenAttempt(plan, evidence, options) {
			count.Verdict = record.Worst(count.Verdict, record.Inconclusive)
		}
		counts = append(counts, count)
	}
	return counts
}

func (c *FaultCount) add(f record.Fault, finished bool) {
	switch {
	case f.Missed != "":
		c.Missed++
		c.Reasons = append(c.Reasons, fmt.Sprintf("%s: it %s", hist.Time(f.Begun), f.Missed))
	case f.Attempt == record.Installed:
		c.Installed++
	case f.Attempt == record.Skipped:
		c.Skipped++
	default:
		c.Indeterminate++
	}
	switch {
	case f.Healing == record.Healed:
		c.Healed++
	case f.Attempt == record.Skipped, f.Abandoned:
	case f.Healing == record.NotHealed || finished:
		c.NotHealed++
		c.Verdict = record.Harness
	}
	if f.Did != "" {
		c.Title = record.UnknownRole(f.Did, "a node")
	}
	if f.Reason != "" {
		c.Reasons = append(c.Reasons, fmt.Sprintf("%s: %s", hist.Time(f.Begun), f.Reason))
	}
}
