package checker

import (
	"context"
	"fmt"

	"coup/checker/doubt"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// checkObjects checks the objects that are not registers. It returns nil if the run has none.
func checkObjects(ctx context.Context, j checkState) *record.Finding {
	if j.kinds == nil {
		return nil
	}
	m, err := model.Find(j.options.Model)
	if err != nil {
		return &record.Finding{Unknown: []string{notChecked(err)}}
	}
	m = m.WithLimits(ctx, j.options.forRegister())
	ops := j.kinds[m.Name]
	found := requireObservation(model.CheckRun(m, ops, j.options.guarantees(), j.evidence, j.options.Troubled),
		m.Name, ops)
	return &found
}

// notChecked turns an error from CanCheck or model.Find into a sentence for the report.
func notChecked(err error) string { return fmt.Sprintf("No operation was checked: %v.", err) }

// checkVotes runs Votes and, if the nodes report every vote, also checks elections.
func checkVotes(j checkState) record.Finding {
	found := raftstate.Votes(j.evidence.Observations)
	if j.options.ReportsRaftState {
		raftstate.CheckElections(&found, j.evidence, j.options.forRaftState())
	}
	return found
}

// checkers lists all checkers, in the order in which reports show them. To add one, write a function from Evidence to
// Finding, and add a name in report.go, a row here, and a description in package rules.
var checkers = []row{
	{
		name: NameLinearizability,
		check: func(ctx context.Context, j *checkState) {
			j.findings.Linearizability = Linearizability(ctx, j.registers, j.options)
		},
		applies: func(j checkState) bool {
			return j.findings.Objects == nil && j.findings.consistency == nil || j.findings.Linearizability.Keys > 0
		},
		conclude: func(j checkState) (string, []record.Reason) { return register.Conclude(j.findings.Linearizability) },
		finding: func(j checkState) *record.Finding {
			return &record.Finding{Skipped: j.findings.Linearizability.Ops == 0}
		},
	},
	{
		name:     NameObjects,
		check:    func(ctx context.Context, j *checkState) { j.findings.Objects = checkObjects(ctx, *j) },
		applies:  func(j checkState) bool { return j.findings.Objects != nil },
		conclude: func(j checkState) (string, []record.Reason) { return record.Conclude(*j.findings.Objects) },
		finding:  func(j checkState) *record.Finding { return j.findings.Objects },
	},
	consistencyRow,
	responsesRow,
	{
		name:     NameDurability,
		applies:  func(j checkState) bool { return len(j.evidence.Looks) > 0 },
		conclude: func(j checkState) (string, []record.Reason) { return record.Conclude(j.durability()) },
	},
	membershipRow,
	finding(NameLeaders, func(j *checkState) { j.findings.Leaders = raftstate.Leaders(j.evidence) },
		func(f allFindings) *record.Finding { return &f.Leaders }),
	finding(NameVotes, func(j *checkState) { j.findings.Votes = checkVotes(*j) },
		func(f allFindings) *record.Finding { return &f.Votes }),
	finding(NameIndexes, func(j *checkState) {
		if j.options.ReportsRaftState { // otherwise the nodes' indexes are not comparable
			found := indexes(j.evidence, j.options)
			j.findings.Indexes = &found
		}
	}, func(f allFindings) *record.Finding { return f.Indexes }),
	finding(NameRevisions, func(j *checkState) {
		if g := j.options.guarantee(); g.Weak() {
			j.findings.Revisions = weakRevisions(j.strict.Ops, g, j.circumstances())
		} else {
			j.findings.Revisions = raftstate.Revisions(j.strict.Ops)
		}
	}, func(f allFindings) *record.Finding { return &f.Revisions }),
	finding(NameStates, func(j *checkState) { j.findings.States = raftstate.States(j.evidence.Observations) },
		func(f allFindings) *record.Finding { return &f.States }),
	{
		name:     NameActions,
		applies:  func(j checkState) bool { return j.evidence.Actions != nil },
		conclude: func(j checkState) (string, []record.Reason) { return record.Conclude(*j.evidence.Actions) },
		finding:  func(j checkState) *record.Finding { return j.evidence.Actions },
	},
	{
		name: NameLeaseReads,
		check: func(ctx context.Context, j *checkState) {
			j.findings.LeaseReads = register.CheckLeaseReads(ctx, j.evidence, j.excused, j.findings.Linearizability,
				j.options.forRegister())
		},
		applies:  func(j checkState) bool { return j.options.LeaseReads || j.findings.LeaseReads.Asked > 0 },
		conclude: concludeLeaseReads,
	},
	{
		name:     NameAvailability,
		check:    func(_ context.Context, j *checkState) { j.findings.Availability = availability(j.evidence, j.options) },
		conclude: concludeAvailability,
		finding:  func(j checkState) *record.Finding { return &j.findings.Availability },
	},
	{name: nameRecipe, applies: func(j checkState) bool { return j.options.Recipe != nil }, conclude: concludeRecipe},
	{
		name:     NameCoverage,
		check:    func(_ context.Context, j *checkState) { j.findings.Coverage = cover(j.evidence, j.options) },
		conclude: concludeCoverage,
		finding:  func(j checkState) *record.Finding { return &record.Finding{Skipped: endedEarly(j.evidence)} },
	},
	{name: NameHarness, conclude: concludeHarness},
	{name: nameBreaches, applies: func(j checkState) bool { return len(breaches(j.evidence.Faults)) > 0 },
		conclude: concludeBreaches},
}

// A row describes one checker.
type row struct {
	name     string
	check    func(context.Context, *checkState)                         // stores its findings; nil if conclude needs only the evidence
	applies  func(checkState) bool                                      // whether it applies to the run; nil means always
	conclude func(checkState) (summary string, reasons []record.Reason) // what it checked, and why it does not pass
	finding  func(checkState) *record.Finding                           // source of its Notes and Skipped; nil if it has neither
}

// checkState is the state that the checkers of a run share.
type checkState struct {
	evidence record.Evidence
	findings allFindings
	options  Options
	report   *Report // for results that the report shows besides summary and reasons

	strict    record.Evidence         // the evidence without the reads that need not be linearizable
	excused   []history.Op            // those reads
	registers record.Evidence         // the part of strict that concerns registers
	kinds     map[string][]history.Op // the operations of strict by model; nil if all are on registers
}

// finding returns the row for a checker that produces a Finding. of returns that Finding, or nil if the checker does
// not apply to the run.
func finding(name string, check func(*checkState), of func(allFindings) *record.Finding) row {
	return row{
		name:     name,
		check:    func(_ context.Context, j *checkState) { check(j) },
		applies:  func(j checkState) bool { return of(j.findings) != nil },
		conclude: func(j checkState) (string, []record.Reason) { return record.Conclude(*of(j.findings)) },
		finding:  func(j checkState) *record.Finding { return of(j.findings) },
	}
}

func concludeLeaseReads(j checkState) (string, []record.Reason) {
	j.report.LeaseReads = &j.findings.LeaseReads
	return register.ConcludeLeaseReads(j.findings.LeaseReads)
}

func concludeAvailability(j checkState) (string, []record.Reason) {
	j.report.Scope.Refusals = j.findings.Availability.Refusals
	if j.evidence.Timeline.End == 0 && !j.evidence.UnderWay {
		return j.findings.Availability.Summary, progress.OutagesSoFar(j.evidence, j.options.forProgress())
	}
	if !j.evidence.Complete() {
		return j.findings.Availability.Summary, nil
	}
	found := j.findings.Availability
	return found.Summary, append(record.TimedReasons(record.Unavailable, found), record.UnknownReasons(found)...)
}

func concludeRecipe(j checkState) (string, []record.Reason) {
	recipe := *j.options.Recipe
	recipe.Steps = progress.Steps(j.evidence)
	j.report.Recipe = &recipe
	return recipe.Bound(), append(record.Limit(confirmedSteps(j.evidence, recipe)),
		record.Doubted(doubt.OftenStalled, progress.ExcusedSteps(j.evidence, recipe))...)
}

func concludeBreaches(j checkState) (string, []record.Reason) {
	broken := breaches(j.evidence.Faults)
	return fmt.Sprintf("A node did something forbidden during %s.", format.Of(len(broken), "fault")),
		record.Limit(broken)
}
