package checker

import (
	"cmp"
	"context"
	"fmt"

	"coup/checker/internal/consistency"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/stats"
	"coup/history"
)

// Check runs every checker on the evidence and returns the verdict. If ctx ends, the search for linearizations stops.
// The remaining keys are then unknown, and the verdict is at best Inconclusive.
//
// Porcupine searches for the linearizations, in [register.Specification.Search].
func Check(ctx context.Context, evidence record.Evidence, options Options) Report {
	findings := find(ctx, evidence, options)
	findings.Canary = Canary()
	return conclude(evidence, findings, options)
}

// Judge is like [Check], but skips the self-test. Use it to check many runs, and call [Canary] once yourself.
func Judge(ctx context.Context, evidence record.Evidence, options Options) Report {
	return conclude(evidence, find(ctx, evidence, options), options)
}

// allFindings holds the individual results of the checkers, which conclude combines.
type allFindings struct {
	Canary          error // a failed self-test, which means that the checkers cannot be trusted
	Linearizability register.LinearizabilityResult
	Objects         *record.Finding // for objects other than registers; nil if the run has none
	Leaders         record.Finding
	Votes           record.Finding
	Indexes         *record.Finding // nil if the nodes do not report comparable indexes
	Revisions       record.Finding
	States          record.Finding
	LeaseReads      register.LeaseReads
	Availability    record.Finding
	Coverage        progress.Coverage
	Stats           stats.Stats

	consistency *consistency.Result // replaces Linearizability and Objects if the guarantee is weaker; else nil
}

// find runs each checker on the evidence.
func find(ctx context.Context, evidence record.Evidence, options Options) allFindings {
	evidence = record.WithKeyCache(record.InOrder(evidence))
	j := checkState{evidence: evidence, options: options}
	j.strict, j.excused = register.ExcuseLeaseReads(evidence, options.forRegister())
	j.registers = j.strict
	if options.guarantee().Weak() {
		j.registers = record.WithOps(j.strict, nil)
	} else if name := cmp.Or(options.Model, model.Register); name != model.Register {
		j.kinds = model.ByModel(j.strict.Ops, name)
		j.registers = record.WithOps(j.strict, j.kinds[model.Register])
	}
	for _, c := range checkers {
		if c.check != nil {
			c.check(ctx, &j)
		}
	}
	j.findings.Stats = stats.Summarise(evidence)
	if options.ReportsRaftState {
		missingReports(&j.findings, evidence, options)
	}
	return j.findings
}

// missingReports adds an unknown result wherever the record lacks data that the nodes always report, so that a check
// that had no data cannot contribute to a pass.
func missingReports(findings *allFindings, evidence record.Evidence, options Options) {
	changes, bare := 0, 0
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && (op.F == history.Write || op.F == history.CAS) {
			changes++
			if op.Revision == 0 || op.Term == 0 {
				bare++
			}
		}
	}
	if bare > 0 {
		findings.Revisions.Unknown = append(findings.Revisions.Unknown, fmt.Sprintf(
			"%d of %d acknowledged writes have no revision or no term, although the nodes report them, so their order was not checked.",
			bare, changes))
	}
	if !evidence.Complete() {
		return // an incomplete record is already reported
	}
	votes, applied := false, map[string]bool{}
	answered := map[string]bool{}
	for _, o := range evidence.Observations {
		if o.Error == "" {
			answered[o.Node] = true
			votes = votes || o.Vote != ""
			applied[o.Node] = applied[o.Node] || o.Applied > 0 && o.State != ""
		}
	}
	if len(answered) > 0 && (!votes || record.LacksTerms(evidence.Observations)) {
		findings.Votes.Unknown = append(findings.Votes.Unknown,
			"No vote or term was recorded, although the nodes report them: elections were not checked.")
	}
	for _, node := range options.Members {
		switch {
		case !answered[node]:
			findings.Indexes.Unknown = append(findings.Indexes.Unknown,
				fmt.Sprintf("No status of %s was recorded, so its behavior was not checked.", node))
		case evidence.Timeline.Final > 0 && !applied[node] && !options.Troubled:
			// With background faults, a short-lived member may have had no state to report.
			findings.States.Unknown = append(findings.States.Unknown,
				fmt.Sprintf("%s never reported its state, so it was not compared with other nodes.", node))
		}
	}
}
