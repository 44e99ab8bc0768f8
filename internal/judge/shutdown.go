package judge

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// hungShutdowns reports the shutdowns that hung in faults that can do without a clean one: an optional power-off, and
// the trigger of a crash point. Only another active fault explains that, or a program that never stops on its signal.
func hungShutdowns(e record.Evidence, events []nemesis.Event, check rundir.CheckOptions) (reasons []record.Reason) {
	for _, f := range e.Faults {
		optional := func(p record.Plan) bool { return p.Fault == f.Name && progress.IsExcused(p, f) }
		inTrigger := f.Attempt == record.Installed && f.StepError == ""
		if !f.HungShutdown || !inTrigger && !slices.ContainsFunc(e.Plan, optional) {
			continue
		}
		if stopsCleanly(events, check) && len(record.ActiveDuring(e.Faults, record.Span{From: f.Begun, To: f.From})) <= 1 {
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun,
				Doubt: doubt.Unproven, Text: fmt.Sprintf("A shutdown hung during %s, injected at %s, although other "+
					"shutdowns were clean. If it was merely slow, raise stop.within.", f.Title(), inSeconds(f.Begun))})
		}
	}
	return reasons
}

// stopsCleanly reports whether a node has stopped cleanly in a run, or in an earlier window of its soak.
func stopsCleanly(events []nemesis.Event, check rundir.CheckOptions) bool {
	stops := func(fault string) bool {
		installed := nemesis.Event{Fault: fault, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled}}
		return catalogue.StoppedCleanly(installed)
	}
	return check.StoppedCleanly || slices.ContainsFunc(check.Proven, stops) ||
		slices.ContainsFunc(events, catalogue.StoppedCleanly)
}
