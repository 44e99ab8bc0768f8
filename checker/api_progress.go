package checker

import (
	"time"

	"coup/checker/progress"
)

// Availability checks that the cluster made progress whenever it had a healthy quorum. It reports:
//
//   - a period of Options.MaxGap in which the active faults left a quorum and clients sent requests, but no operation
//     succeeded, or none of one type;
//   - a final read that never succeeded;
//   - an operation type or a node that never worked again after all faults were healed;
//   - watchers that were notified too late, and sessions or locks that did not expire.
//
// If coup itself was stalled for much of such a period, the result is unknown, because the nodes were probably stalled
// with it.
func Availability(evidence Evidence, options Options) Finding {
	return progress.Availability(evidence, options.forProgress())
}

// Tried counts how many operations of one type were invoked, and how many of them worked.
//
// See [progress.Tried] for details.
type Tried = progress.Tried

// Tries holds the counts for each operation type.
type Tries = progress.Tries

// Work counts the operations that were invoked and that worked during one period of a run. The zero value is ready for
// use.
//
// See [progress.Work] for details.
type Work = progress.Work

// A Lack is an operation type that has not worked as often as required.
//
// See [progress.Lack] for details.
type Lack = progress.Lack

// Lacks returns the progress that is still required at the end of a run. before is the work before the first fault, and
// since is the work after the last one.
//
// Each operation type must have worked Options.MinOps times, and each class of work once. If several nodes served a
// type concurrently before the first fault, each of them must also serve it again. Nothing is therefore required of
// followers that reject requests, or of individual nodes in a run with background faults, whose membership may change
// at any time.
func Lacks(before, since *Work, nodes []string, options Options) (all []Lack) {
	return progress.Lacks(before, since, nodes, options.forProgress())
}

// Serving returns the members that can still make progress while all the given faults are active. They are healthy, can
// all reach each other in both directions, and form a majority both of members and of any voter set that a fault has
// installed. Serving returns nil if the faults' records do not prove that such a group exists.
//
// members is the membership without any fault, and may have at most 64 nodes.
func Serving(members []string, together []Fault) []string {
	return progress.Serving(members, together)
}

// A Recipe describes how the steps of a fixed schedule affected clients. If a step causes an outage longer than its
// bound, the verdict is Unavailable.
//
// See [progress.Recipe] for details.
type Recipe = progress.Recipe

// A Step holds the measurements for one step of a recipe. They cover the time until the next step begins or the
// workload ends, and so include the step's aftereffects.
//
// See [progress.Step] for details.
type Step = progress.Step

// Steps measures the steps of a recipe, each of which is a fault.
func Steps(evidence Evidence) []Step { return progress.Steps(evidence) }

// Idle returns the time before the first successful operation and the time after the last one. Both exclude stalls of
// coup or the machine.
func Idle(e Evidence) (before, after time.Duration) { return progress.Idle(e) }

// Coverage describes how much work clients did while faults were active.
//
// See [progress.Coverage] for details.
type Coverage = progress.Coverage

// A CoverageRow counts the operations within the windows of one fault type. A window starts when the fault is verified
// to be active, and ends when its healing begins.
//
// See [progress.CoverageRow] for details.
type CoverageRow = progress.CoverageRow

// A Count holds the number of operations invoked within a window, and how many of them also completed successfully
// within it.
//
// See [progress.Count] for details.
type Count = progress.Count

// Cover counts the operations during and after each fault type, and reports these coverage gaps:
//
//   - Too few operations succeeded before the first fault.
//   - A planned fault type was never verified to be active, or one of its injections could not be verified. The latter
//     is excused if the machine was stalled.
//   - Fewer than Options.MinOps operations of some type worked during a fault type that leaves a quorum.
//   - Fewer than MinOps operations of some type were invoked during a fault type that leaves no quorum. This weaker
//     rule also applies if other faults removed the quorum in all of the type's windows.
//   - Fewer than MinOps operations of some type worked after a fault type was healed.
func Cover(evidence Evidence, options Options) Coverage {
	return progress.Cover(evidence, options.forProgress())
}

// Gaps returns the coverage gaps of one fault type over several runs, given the sum of their rows.
func Gaps(plan Plan, row CoverageRow, options Options) []string {
	return progress.Gaps(plan, row, options.forProgress())
}

// Unmet reports whether clients have done too little work while a fault type was active.
func Unmet(plan Plan, row CoverageRow, options Options) bool {
	return progress.Unmet(plan, row, options.forProgress())
}

// WindowProgress counts the operations that began during one injection of a fault. Coverage adds up all injections of a
// fault type; this is what keeps a good injection from hiding one under which the cluster stopped. The zero value is
// ready for use.
//
// See [progress.WindowProgress] for details.
type WindowProgress = progress.WindowProgress
