package checker

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"coup/history"
	"coup/internal/format"
)

// Conclude combines the findings of the checkers into a report. Its verdict is the first of these that applies:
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
func Conclude(evidence Evidence, findings Findings, options Options) Report {
	options = options.withDefaults()
	report := Report{
		Linearizability: findings.Linearizability,
		Faults:          countFaults(evidence.withUntestedFaults(options)),
		Coverage:        findings.Coverage,
		Stats:           findings.Stats,
		Impact:          Impacts(evidence),
		Reasons:         []Reason{},
	}
	report.Recovery = Recoveries(report.Impact)
	report.Scope = report.runScope(evidence, options)
	run := judged{evidence: evidence, findings: findings, options: options, report: &report}
	for _, c := range checkers {
		if c.asked == nil || c.asked(run) {
			summary, reasons := c.conclude(run)
			report.conclude(c.name, summary, reasons)
			if c.finding != nil {
				found := c.finding(run)
				if report.Scope.Note(found.Notes...); found.Skipped {
					report.markSkipped()
				}
			}
		}
	}
	for i, r := range evidence.Findings {
		same := func(other Reason) bool { return other.Checker == r.Checker }
		if slices.IndexFunc(evidence.Findings, same) < i {
			continue // already reported with this checker's first finding
		}
		found := slices.DeleteFunc(slices.Clone(evidence.Findings), func(r Reason) bool { return !same(r) })
		// A finding with the verdict Pass is only a remark, and does not become a reason.
		var remarks []string
		problems := slices.DeleteFunc(found, func(r Reason) bool {
			if r.Verdict == Pass {
				remarks = append(remarks, r.Text)
			}
			return r.Verdict == Pass
		})
		if len(problems) > 0 {
			were := "problem was"
			if len(problems) > 1 {
				were = "problems were"
			}
			remarks = append([]string{fmt.Sprintf("%d %s detected during the run.", len(problems), were)}, remarks...)
		}
		report.conclude(r.Checker, strings.Join(remarks, " "), problems)
	}

	report.tellLosses(evidence)
	report.hintAtClient(evidence, options.Client)
	report.decide()
	report.nameCrashHits(evidence)
	return report
}

// tellLosses adds a summary of the lost elements after the first violation that the object checker found.
func (r *Report) tellLosses(evidence Evidence) {
	first := slices.IndexFunc(r.Reasons, func(r Reason) bool { return r.Checker == NameObjects && r.Verdict == Violation })
	if first < 0 {
		return
	}
	if text := whatWasLost(evidence); text != "" {
		r.Reasons = slices.Insert(r.Reasons, first+1, Reason{Verdict: Violation, Checker: NameObjects, Text: text})
	}
}

// conclude adds one checker's result to the report.
func (r *Report) conclude(name, summary string, reasons []Reason) {
	result := Result{Name: name, Verdict: Pass, Summary: summary}
	for _, reason := range reasons {
		reason.Checker = name
		result.Verdict = Worst(result.Verdict, reason.Verdict)
		r.Reasons = append(r.Reasons, reason)
	}
	r.Checkers = append(r.Checkers, result)
}

// decide sorts the reasons by severity, and sets the verdict from the most severe.
func (r *Report) decide() {
	slices.SortStableFunc(r.Reasons, func(a, b Reason) int { return cmp.Compare(a.Verdict.rank(), b.Verdict.rank()) })
	r.Verdict = Pass
	if len(r.Reasons) > 0 {
		r.Verdict = r.Reasons[0].Verdict
	}
}

// mostReasons limits how many reasons of one kind are listed individually. A system that lost all its data would
// otherwise produce one for every operation.
const mostReasons = 10

// conclude converts a finding to reasons: Broken becomes Violation, Disputed becomes Harness, and Unknown becomes
// Inconclusive. If a checker has several rules, its sentences start with the rule's name, as in "I9: ...".
func (f Finding) conclude() (summary string, reasons []Reason) {
	reasons = sentences(Violation, f.Broken)
	for i := range reasons[:min(len(reasons), mostReasons)] {
		if i < len(f.At) {
			reasons[i].At = f.At[i]
		}
		if rule, _, found := strings.Cut(reasons[i].Text, ": "); found && ruleName.MatchString(rule) {
			reasons[i].Rule = rule
		}
	}
	return f.Summary, slices.Concat(f.Told, reasons, sentences(Harness, f.Disputed), sentences(Inconclusive, f.Unknown))
}

var ruleName = regexp.MustCompile(`^[IL][0-9]+$`)

// sentences converts texts to reasons. Beyond mostReasons, a final reason counts the omitted ones.
func sentences(verdict Verdict, texts []string) []Reason {
	var reasons []Reason
	for _, text := range texts[:min(len(texts), mostReasons)] {
		reasons = append(reasons, Reason{Verdict: verdict, Text: text})
	}
	if more := len(texts) - mostReasons; more > 0 {
		reasons = append(reasons, Reason{Verdict: verdict, Text: fmt.Sprintf("And %d more of the same kind.", more), More: more})
	}
	return reasons
}

func concludeLinearizability(result LinearizabilityResult) (summary string, reasons []Reason) {
	var unknown, unexplained []string
	for _, key := range result.Suspect {
		switch {
		case key.Outcome == Unknown:
			unknown = append(unknown, fmt.Sprintf("Whether %s is linearizable is unknown: %s.", key.Key, key.Reason))
		case key.Contested:
		case len(key.Explanation) > 0:
			reasons = append(reasons, Reason{
				Verdict: Violation,
				Text:    fmt.Sprintf("%s is not linearizable. %s", key.Key, key.Explanation[0]),
				Details: key.Explanation[1:], Proof: key.proving, At: key.At,
			})
		default:
			unexplained = append(unexplained, key.Key)
		}
	}
	switch names := enumerate(unexplained, mostReasons); len(unexplained) {
	case 0:
	case 1:
		reasons = append(reasons, Reason{Verdict: Violation, Text: fmt.Sprintf("%s is not linearizable either.", names)})
	default:
		reasons = append(reasons, Reason{Verdict: Violation, Text: fmt.Sprintf("Further keys that are not linearizable (%d): %s.",
			len(unexplained), names)})
	}
	reasons = append(reasons, sentences(Inconclusive, unknown)...)
	summary = fmt.Sprintf("%d of %d keys are linearizable, %d operations.", result.OK, result.Keys, result.Ops)
	return summary, reasons
}

func concludeCoverage(run judged) (summary string, reasons []Reason) {
	evidence, coverage := run.evidence, run.findings.Coverage
	inconclusive := func(format string, arguments ...any) {
		reasons = append(reasons, Reason{Verdict: Inconclusive, Text: fmt.Sprintf(format, arguments...)})
	}
	switch timeline := evidence.Timeline; {
	case timeline.Load == 0:
		inconclusive("The run never reached its workload.")
	case evidence.UnderWay:
		inconclusive("The run is still in progress; it was checked up to %s.", clock(lastHeard(evidence.Ops)))
	case timeline.End == 0:
		inconclusive("The run was cut short %s; what it recorded until %s was checked.", phaseOf(timeline),
			clock(lastHeard(evidence.Ops)))
	case timeline.Final == 0 && len(evidence.Findings)+len(evidence.Problems) == 0:
		inconclusive("Nothing was read at the end, and the run does not say why.")
	case !slices.ContainsFunc(evidence.Observations, func(o Observation) bool { return o.Error == "" }):
		inconclusive("No node reported its status, so only the client history was checked.")
	}
	for _, damage := range slices.Concat(evidence.Damage, evidence.Changed) {
		inconclusive("%s", damage)
	}
	if len(evidence.Plan) == 0 && !run.options.AllowNoFaults {
		inconclusive("No fault was planned, so nothing was proven under faults.")
	}
	reasons = append(reasons, sentences(Inconclusive, coverage.Holes)...)
	// These are not among the Holes, because other windows of a soak cannot make up for them.
	reasons = append(reasons, sentences(Inconclusive, unrecovered(evidence, run.options))...)
	reasons = append(reasons, sentences(Inconclusive, bypassedPartitions(evidence, run.options))...)
	installed, types := 0, 0
	for _, row := range coverage.Rows {
		installed, types = installed+row.Windows, types+min(row.Windows, 1)
	}
	were := "were"
	if installed == 1 {
		were = "was"
	}
	summary = fmt.Sprintf("%s of %s %s proven active; %s.",
		format.Of(installed, "fault"), format.Of(types, "type"), were, format.Of(len(coverage.Holes), "coverage gap"))
	return summary, reasons
}

func concludeHarness(run judged) (summary string, reasons []Reason) {
	evidence, findings := run.evidence, run.findings
	broken := func(format string, arguments ...any) {
		reasons = append(reasons, Reason{Verdict: Harness, Text: fmt.Sprintf(format, arguments...)})
	}
	if findings.Canary != nil {
		broken("The checkers failed on a history whose verdict is known: %v.", findings.Canary)
	}
	for _, problem := range evidence.Problems {
		broken("%s", problem)
	}
	// A run that stops at a violation, or a simulation that stops at a broken invariant, does not heal its faults.
	proven := slices.ContainsFunc(evidence.Findings, func(r Reason) bool { return r.Verdict == Violation || r.Rule != "" })
	// Likewise, coup cannot heal a fault whose node fails to start.
	dead := slices.ContainsFunc(evidence.Findings, func(r Reason) bool {
		return r.Checker == NameProcesses && r.Verdict != Pass
	})
	for _, f := range evidence.Faults {
		switch excuse := evidence.excuse(Span{f.To, f.To + healBound}); {
		case f.Healing == NotHealed && dead && (f.Class == "process" || len(f.Down) > 0):
		case f.Healing == NotHealed && excuse != "":
			reasons = append(reasons, Reason{Verdict: Inconclusive, Text: fmt.Sprintf(
				"%s, installed at %s, did not heal: %s. But %s", f.Name, clock(f.Begun), f.Reason, excuse)})
		case f.Healing == NotHealed:
			broken("%s, installed at %s, did not heal: %s.", f.Name, clock(f.Begun), f.Reason)
		case f.Healing == Unhealed && f.Attempt != Skipped && evidence.whole() && !proven:
			broken("%s, installed at %s, was never healed.", f.Name, clock(f.Begun))
		}
	}
	if !run.options.Troubled { // a background fault may have restarted or resumed the node
		reasons = append(reasons, sentences(Harness, awake(evidence))...)
	}
	for _, key := range findings.Linearizability.Suspect {
		if key.Contested {
			broken("The checkers disagree on %s: %s.", key.Key,
				cmp.Or(key.Disagreement, "the search finds no linearization, yet the order of revisions is one"))
		}
	}
	summary = "Self-test passed: the checkers rejected a history that is known to be bad."
	if len(reasons) > 0 {
		summary = fmt.Sprintf("coup itself had %s.", format.Of(len(reasons), "error"))
	}
	return summary, reasons
}

// okBeforeFaults counts the operations that succeeded before the first fault, or before the end of the workload if
// there was no fault. until names that moment.
func okBeforeFaults(evidence Evidence) (count int, until string) {
	end, until := loadPhase(evidence).To, "the workload ended"
	for _, f := range evidence.Faults {
		if f.Attempt != Skipped && f.Begun < end {
			end, until = f.Begun, "the first fault"
		}
	}
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && op.Return <= end {
			count++
		}
	}
	return count, until
}

func phaseOf(t Timeline) string {
	switch {
	case t.Final > 0:
		return "during the final reads"
	case t.Quiet > 0:
		return "after the workload"
	}
	return "during the workload"
}

// breaches returns a sentence for each fault that observed forbidden behavior in a node.
func breaches(faults []Fault) (broken []string) {
	for _, f := range faults {
		if f.Breach != "" {
			broken = append(broken, fmt.Sprintf("Under %s, from %s on: %s.", f.Name, clock(f.Begun), f.Breach))
		}
	}
	return broken
}

// countFaults summarizes the injection attempts of each fault type.
func countFaults(evidence Evidence) []FaultCount {
	counts := []FaultCount{}
	for _, plan := range evidence.Plan {
		count := FaultCount{Fault: plan.Fault, KeepsQuorum: plan.KeepsQuorum, Planned: plan.Count, Verdict: Pass}
		unproven := false
		for _, f := range evidence.Faults {
			if f.Name == plan.Fault {
				count.add(f, evidence.whole())
				unproven = unproven || f.Attempt == Indeterminate && !evidence.spoiled(f) && !plan.excuses(f)
			}
		}
		if count.Installed == 0 && !plan.Optional || unproven {
			count.Verdict = Worst(count.Verdict, Inconclusive)
		}
		counts = append(counts, count)
	}
	return counts
}

func (c *FaultCount) add(f Fault, finished bool) {
	switch {
	case f.Missed != "":
		c.Missed++
		c.Reasons = append(c.Reasons, fmt.Sprintf("%s: it %s", clock(f.Begun), f.Missed))
	case f.Attempt == Installed:
		c.Installed++
	case f.Attempt == Skipped:
		c.Skipped++
	default:
		c.Indeterminate++
	}
	switch {
	case f.Healing == Healed:
		c.Healed++
	case f.Attempt == Skipped:
	case f.Healing == NotHealed || finished:
		c.NotHealed++
		c.Verdict = Harness
	}
	if f.Did != "" {
		c.Title = unknownRole(f.Did, "a node")
	}
	if f.Reason != "" {
		c.Reasons = append(c.Reasons, fmt.Sprintf("%s: %s", clock(f.Begun), f.Reason))
	}
}
