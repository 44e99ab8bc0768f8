package nemesis

import "strings"

// noWayBack introduces the part of a healed upgrade's Reason that explains why it was not rolled back.
const noWayBack = "the upgrade cannot be rolled back, so all nodes keep the second program: "

// noWayBackFormerly is the wording of noWayBack in run directories that earlier releases wrote.
const noWayBackFormerly = "there is no way back, so all nodes stay with the second program: "

// StepError takes the outcome of healing a periodic fault and returns the error of a step that failed while the fault
// was active. It returns "" if no step failed, or if the fault is not healed.
func (o Outcome) StepError() string {
	if o.Result != ResultHealed {
		return ""
	}
	step, _, _ := strings.Cut(o.Reason, noWayBack)
	step, _, _ = strings.Cut(step, noWayBackFormerly)
	return strings.TrimSuffix(step, "; ")
}
