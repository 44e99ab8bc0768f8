package progress

import (
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
)

// optionalGaps returns the coverage gaps of a fault type that an adaptive schedule was free to omit. Such a fault
// leaves no gap by being skipped or brief. A window that was held until clients made progress is checked as usual.
func optionalGaps(plan record.Plan, row CoverageRow, faults []record.Fault, options Options) []string {
	faults = slices.DeleteFunc(slices.Clone(faults), func(f record.Fault) bool { return IsExcused(plan, f) })
	unproven := slices.ContainsFunc(faults, func(f record.Fault) bool {
		return f.Name == plan.Fault && f.Attempt == record.Indeterminate
	})
	if !unproven && heldWindows(plan, faults) == 0 {
		return nil
	}
	return coverageGaps(required(plan), row, faults, options)
}

// heldWindows counts the proven injections of a fault type that were not brief.
func heldWindows(plan record.Plan, faults []record.Fault) (count int) {
	for _, f := range faults {
		if f.Name == plan.Fault && f.Attempt == record.Installed && !f.Brief && f.Missed == "" {
			count++
		}
	}
	return count
}

// required returns the requirements that apply to an optional fault type once it has been held.
func required(plan record.Plan) record.Plan {
	plan.Count, plan.Optional, plan.Joint = 1, false, false
	return plan
}

// IsExcused reports whether an attempt that could not be proven leaves no gap. A disk or clock fault takes effect only
// if the program syncs its files or reads that clock. The default run tries such faults on every program, and does not
// count them as tested where they had no effect. The same holds for a fault whose proof is uncertain by nature.
func IsExcused(p record.Plan, f record.Fault) bool {
	return p.Optional && f.Attempt == record.Indeterminate && (f.Class == "disk" || f.Class == "clock" || f.MayNotTakeEffect)
}

// HasUnprovenAttempt reports whether an injection of a fault type was not proven, and nothing excuses that.
func HasUnprovenAttempt(plan record.Plan, evidence record.Evidence, options Options) bool {
	return len(unprovenAttempts(plan, evidence, options)) > 0
}

func unprovenAttempts(plan record.Plan, evidence record.Evidence, options Options) (texts []string) {
	for _, f := range evidence.Faults {
		if f.Name == plan.Fault && f.Attempt == record.Indeterminate && !IsExcused(plan, f) && !f.Abandoned &&
			!options.excuses(evidence).Spoiled(f) {
			texts = append(texts, describeUnproven(f))
		}
	}
	return texts
}

func describeUnproven(f record.Fault) string {
	return fmt.Sprintf("%s, injected at %s, was not proven active: %s.", f.Name, hist.Time(f.Begun),
		f.Reason)
}

// UnprovenInjections returns the coverage gaps for the injections that failed without an excuse. The system may have
// hung, so no other injection makes up for them.
func UnprovenInjections(evidence record.Evidence, options Options) (texts []string) {
	evidence = WithUntestedFaults(evidence, options)
	for _, plan := range evidence.Plan {
		texts = append(texts, unprovenAttempts(plan, evidence, options)...)
	}
	return texts
}

// IneffectiveOperations returns the coverage gaps for the operation types that never had their effect. That they have
// one in another run does not make up for them.
func IneffectiveOperations(evidence record.Evidence, options Options) []string {
	return ineffectiveTypes(evidence.Ops, options)
}
