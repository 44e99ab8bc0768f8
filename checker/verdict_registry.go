package checker

import (
	"context"
	"fmt"

	"coup/history"
	"coup/internal/format"
)

// checkers lists all checkers, in the order in which reports show them. To add one, write a function from Evidence to
// Finding, and add a name in verdict_report.go, a row here, and a description in package rules.
var checkers = []row{
	{
		name: NameLinearizability,
		judge: func(ctx context.Context, j *judged) {
			j.findings.Linearizability = Linearizability(ctx, j.registers, j.options)
		},
		asked:    func(j judged) bool { return j.findings.Objects == nil || j.findings.Linearizability.Keys > 0 },
		conclude: func(j judged) (string, []Reason) { return concludeLinearizability(j.findings.Linearizability) },
		finding:  func(j judged) *Finding { return &Finding{Skipped: j.findings.Linearizability.Ops == 0} },
	},
	finding(NameObjects, func(j *judged) { j.findings.Objects = judgeObjects(*j) },
		func(f Findings) *Finding { return f.Objects }),
	{
		name:     NameDurability,
		asked:    func(j judged) bool { return len(j.evidence.Looks) > 0 },
		conclude: func(j judged) (string, []Reason) { return Durability(j.evidence).conclude() },
	},
	membershipRow,
	finding(NameLeaders, func(j *judged) { j.findings.Leaders = Leaders(j.evidence) },
		func(f Findings) *Finding { return &f.Leaders }),
	finding(NameVotes, func(j *judged) { j.findings.Votes = judgeVotes(*j) },
		func(f Findings) *Finding { return &f.Votes }),
	finding(NameIndexes, func(j *judged) {
		if j.options.Telling { // otherwise the nodes' indexes are not comparable
			found := Indexes(j.evidence, j.options)
			j.findings.Indexes = &found
		}
	}, func(f Findings) *Finding { return f.Indexes }),
	finding(NameRevisions, func(j *judged) { j.findings.Revisions = Revisions(j.strict.Ops) },
		func(f Findings) *Finding { return &f.Revisions }),
	finding(NameStates, func(j *judged) { j.findings.States = States(j.evidence.Observations) },
		func(f Findings) *Finding { return &f.States }),
	{
		name:     NameActions,
		asked:    func(j judged) bool { return j.evidence.Actions != nil },
		conclude: func(j judged) (string, []Reason) { return j.evidence.Actions.conclude() },
		finding:  func(j judged) *Finding { return j.evidence.Actions },
	},
	{
		name:     NameLeaseReads,
		judge:    judgeLeaseReads,
		asked:    func(j judged) bool { return j.options.LeaseReads || j.findings.LeaseReads.Asked > 0 },
		conclude: leaseReads,
	},
	{
		name:     NameAvailability,
		judge:    func(_ context.Context, j *judged) { j.findings.Availability = Availability(j.evidence, j.options) },
		conclude: available,
		finding:  func(j judged) *Finding { return &j.findings.Availability },
	},
	{name: NameRecipe, asked: func(j judged) bool { return j.options.Recipe != nil }, conclude: followed},
	{
		name:     NameCoverage,
		judge:    func(_ context.Context, j *judged) { j.findings.Coverage = Cover(j.evidence, j.options) },
		conclude: concludeCoverage,
	},
	{name: NameHarness, conclude: concludeHarness},
	{name: NameBreaches, asked: func(j judged) bool { return len(breaches(j.evidence.Faults)) > 0 }, conclude: breached},
}

// A row describes one checker.
type row struct {
	name     string
	judge    func(context.Context, *judged)                  // stores its findings; nil if conclude needs only the evidence
	asked    func(judged) bool                               // whether it applies to the run; nil means always
	conclude func(judged) (summary string, reasons []Reason) // what it checked, and why it does not pass
	finding  func(judged) *Finding                           // source of its Notes and Skipped; nil if it has neither
}

// judged is the state that the checkers of a run share.
type judged struct {
	evidence Evidence
	findings Findings
	options  Options
	report   *Report // for results that the report shows besides summary and reasons

	strict    Evidence                // the evidence without the reads that need not be linearizable
	excused   []history.Op            // those reads
	registers Evidence                // the part of strict that concerns registers
	kinds     map[string][]history.Op // the operations of strict by model; nil if all are on registers
}

// finding returns the row for a checker that produces a Finding. of returns that Finding, or nil if the checker does
// not apply to the run.
func finding(name string, judge func(*judged), of func(Findings) *Finding) row {
	return row{
		name:     name,
		judge:    func(_ context.Context, j *judged) { judge(j) },
		asked:    func(j judged) bool { return of(j.findings) != nil },
		conclude: func(j judged) (string, []Reason) { return of(j.findings).conclude() },
		finding:  func(j judged) *Finding { return of(j.findings) },
	}
}

func leaseReads(j judged) (string, []Reason) {
	j.report.LeaseReads = &j.findings.LeaseReads
	return concludeLeaseReads(j.findings.LeaseReads)
}

func available(j judged) (string, []Reason) {
	if !j.evidence.whole() {
		return j.findings.Availability.Summary, nil
	}
	found := j.findings.Availability
	return found.Summary, append(sentences(Unavailable, found.Broken), sentences(Inconclusive, found.Unknown)...)
}

func followed(j judged) (string, []Reason) {
	recipe := *j.options.Recipe
	recipe.Steps = Steps(j.evidence)
	j.report.Recipe = &recipe
	return recipe.Bound(), sentences(Unavailable, recipe.broken())
}

func breached(j judged) (string, []Reason) {
	broken := breaches(j.evidence.Faults)
	return fmt.Sprintf("A node did something forbidden during %s.", format.Of(len(broken), "fault")),
		sentences(Violation, broken)
}
