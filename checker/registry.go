package checker

import (
	"context"
	"fmt"

	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// judgeObjects checks the objects that are not registers. It returns nil if the run has none.
func judgeObjects(ctx context.Context, j judged) *Finding {
	if j.kinds == nil {
		return nil
	}
	m, err := model.Find(j.options.Model)
	if err != nil {
		return &Finding{Unknown: []string{notChecked(err)}}
	}
	m = m.WithLimits(ctx, j.options.forRegister())
	ops := j.kinds[m.Name]
	found := requireObservation(model.CheckRun(m, ops, j.options.guarantees(), j.evidence, j.options.Troubled), m.Name, ops)
	return &found
}

// notChecked turns an error from CanJudge or model.Find into a sentence for the report.
func notChecked(err error) string { return fmt.Sprintf("No operation was checked: %v.", err) }

// judgeVotes runs Votes and, if the nodes report every vote, also checks elections.
func judgeVotes(j judged) Finding {
	found := Votes(j.evidence.Observations)
	if j.options.reportsRaftState() {
		raftstate.CheckElections(&found, j.evidence, j.options.forRaftState())
	}
	return found
}

// checkers lists all checkers, in the order in which reports show them. To add one, write a function from Evidence to
// Finding, and add a name in report.go, a row here, and a description in package rules.
var checkers = []row{
	{
		name: NameLinearizability,
		judge: func(ctx context.Context, j *judged) {
			j.findings.Linearizability = Linearizability(ctx, j.registers, j.options)
		},
		applies:  func(j judged) bool { return j.findings.Objects == nil || j.findings.Linearizability.Keys > 0 },
		conclude: func(j judged) (string, []Reason) { return register.Conclude(j.findings.Linearizability) },
		finding:  func(j judged) *Finding { return &Finding{Skipped: j.findings.Linearizability.Ops == 0} },
	},
	{
		name:     NameObjects,
		judge:    func(ctx context.Context, j *judged) { j.findings.Objects = judgeObjects(ctx, *j) },
		applies:  func(j judged) bool { return j.findings.Objects != nil },
		conclude: func(j judged) (string, []Reason) { return record.Conclude(*j.findings.Objects) },
		finding:  func(j judged) *Finding { return j.findings.Objects },
	},
	responsesRow,
	{
		name:     NameDurability,
		applies:  func(j judged) bool { return len(j.evidence.Looks) > 0 },
		conclude: func(j judged) (string, []Reason) { return record.Conclude(Durability(j.evidence)) },
	},
	membershipRow,
	finding(NameLeaders, func(j *judged) { j.findings.Leaders = Leaders(j.evidence) },
		func(f Findings) *Finding { return &f.Leaders }),
	finding(NameVotes, func(j *judged) { j.findings.Votes = judgeVotes(*j) },
		func(f Findings) *Finding { return &f.Votes }),
	finding(NameIndexes, func(j *judged) {
		if j.options.reportsRaftState() { // otherwise the nodes' indexes are not comparable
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
		applies:  func(j judged) bool { return j.evidence.Actions != nil },
		conclude: func(j judged) (string, []Reason) { return record.Conclude(*j.evidence.Actions) },
		finding:  func(j judged) *Finding { return j.evidence.Actions },
	},
	{
		name: NameLeaseReads,
		judge: func(ctx context.Context, j *judged) {
			j.findings.LeaseReads = register.CheckLeaseReads(ctx, j.evidence, j.excused, j.findings.Linearizability,
				j.options.forRegister())
		},
		applies:  func(j judged) bool { return j.options.LeaseReads || j.findings.LeaseReads.Asked > 0 },
		conclude: leaseReads,
	},
	{
		name:     NameAvailability,
		judge:    func(_ context.Context, j *judged) { j.findings.Availability = Availability(j.evidence, j.options) },
		conclude: available,
		finding:  func(j judged) *Finding { return &j.findings.Availability },
	},
	{name: NameRecipe, applies: func(j judged) bool { return j.options.Recipe != nil }, conclude: followed},
	{
		name:     NameCoverage,
		judge:    func(_ context.Context, j *judged) { j.findings.Coverage = Cover(j.evidence, j.options) },
		conclude: concludeCoverage,
		finding:  func(j judged) *Finding { return &Finding{Skipped: endedEarly(j.evidence)} },
	},
	{name: NameHarness, conclude: concludeHarness},
	{name: NameBreaches, applies: func(j judged) bool { return len(breaches(j.evidence.Faults)) > 0 }, conclude: breached},
}

// A row describes one checker.
type row struct {
	name     string
	judge    func(context.Context, *judged)                  // stores its findings; nil if conclude needs only the evidence
	applies  func(judged) bool                               // whether it applies to the run; nil means always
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
		applies:  func(j judged) bool { return of(j.findings) != nil },
		conclude: func(j judged) (string, []Reason) { return record.Conclude(*of(j.findings)) },
		finding:  func(j judged) *Finding { return of(j.findings) },
	}
}

func leaseReads(j judged) (string, []Reason) {
	j.report.LeaseReads = &j.findings.LeaseReads
	return register.ConcludeLeaseReads(j.findings.LeaseReads)
}

func available(j judged) (string, []Reason) {
	if !j.evidence.Complete() {
		return j.findings.Availability.Summary, nil
	}
	found := j.findings.Availability
	return found.Summary, append(record.TimedReasons(Unavailable, found), record.Reasons(Inconclusive, found.Unknown)...)
}

func followed(j judged) (string, []Reason) {
	recipe := *j.options.Recipe
	recipe.Steps = Steps(j.evidence)
	j.report.Recipe = &recipe
	return recipe.Bound(), record.Reasons(Unavailable, progress.LateSteps(recipe))
}

func breached(j judged) (string, []Reason) {
	broken := breaches(j.evidence.Faults)
	return fmt.Sprintf("A node did something forbidden during %s.", format.Of(len(broken), "fault")),
		record.Reasons(Violation, broken)
}
