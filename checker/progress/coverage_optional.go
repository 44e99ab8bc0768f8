package progress

import (
	"slices"

	"coup/checker/record"
)

// optionalGaps returns the coverage gaps of a fault type that an adaptive schedule was free to omit. Such a fault
// leaves no gap by being skipped or brief. A window that was held until clients made progress is checked as usual.
func optionalGaps(plan record.Plan, row CoverageRow, faults []record.Fault, options Options) []string {
	faults = slices.DeleteFunc(slices.Clone(faults), func(f record.Fault) bool { return IsExcused(plan, f) })
	held := slices.ContainsFunc(faults, func(f record.Fault) bool {
		return f.Name == plan.Fault && (f.Attempt == record.Indeterminate || f.Attempt == record.Installed && !f.Brief &&
			f.Missed == "")
	})
	if !held {
		return nil
	}
	plan.Count, plan.Optional, plan.Joint = 1, false, false
	return coverageGaps(plan, row, faults, options)
}

// IsExcused reports whether an attempt that could not be proven leaves no gap. A disk or clock fault takes effect only
// if the program syncs its files or reads that clock. The default run tries such faults on every program, and does not
// count them as tested where they had no effect. Likewise, concurrent-reconfig is proven only if it wins a race.
func IsExcused(p record.Plan, f record.Fault) bool {
	return p.Optional && f.Attempt == record.Indeterminate &&
		(f.Class == "disk" || f.Class == "clock" || f.Name == "concurrent-reconfig")
}
