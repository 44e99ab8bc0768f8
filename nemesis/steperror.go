package nemesis

import "coup/internal/faultspec"

// NoRollback introduces the part of a healed upgrade's Reason that explains why it was not rolled back.
const NoRollback = "the upgrade cannot be rolled back, so all nodes keep the second program: "

// StepError takes the outcome of healing a periodic fault and returns the error of a step that failed while the fault
// was active. It returns "" if no step failed, or if the fault is not healed.
func (o Outcome) StepError() string {
	if o.Result != ResultHealed {
		return ""
	}
	if o.FailedStep != nil {
		return *o.FailedStep
	}
	return o.Reason
}

// ShutdownHung reports whether a node was killed because it did not stop within its grace period.
func (o Outcome) ShutdownHung() bool {
	if o.HungShutdown != nil {
		return *o.HungShutdown
	}
	return faultspec.IsHungShutdown(o.Reason)
}
