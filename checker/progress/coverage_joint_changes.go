package progress

import (
	"fmt"

	"coup/checker/record"
)

// jointChanges sums the counts of one fault type. It returns nil if that type makes no joint changes.
func jointChanges(plan record.Plan, faults []record.Fault) *record.JointChanges {
	if !plan.Joint {
		return nil
	}
	sum := &record.JointChanges{}
	for _, f := range faults {
		if f.Name == plan.Fault && f.Joint != nil {
			sum.Add(*f.Joint)
		}
	}
	return sum
}

// jointGap returns a coverage gap if the plan required a leader to be killed or partitioned during a joint change, and
// none was. Otherwise it returns "".
func jointGap(plan record.Plan, j *record.JointChanges) string {
	if !plan.Joint || j != nil && j.Killed+j.Cut > 0 {
		return ""
	}
	if j == nil {
		j = &record.JointChanges{}
	}
	return fmt.Sprintf("No leader was killed or partitioned during a joint change while %s was active; %d joint changes were started.",
		plan.Fault, j.Entered)
}
