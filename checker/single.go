package checker

import (
	"context"

	"coup/checker/progress"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/checker/register"
)

// This file runs single checkers with the Options of a run.

// availability checks that the cluster made progress whenever it had a healthy quorum. It reports:
//
//   - a period of Options.MaxGap in which the active faults left a quorum and clients sent requests, but no operation
//     succeeded, or none of one type;
//   - a final read that never succeeded;
//   - an operation type or a node that never worked again after all faults were healed;
//   - watchers that were notified too late, and sessions or locks that did not expire.
//
// If coup itself was stalled for much of such a period, the result is unknown, because the nodes were probably stalled
// with it.
func availability(evidence record.Evidence, options Options) record.Finding {
	return progress.Availability(evidence, options.forProgress())
}

// cover counts the operations during and after each fault type, and reports these coverage gaps:
//
//   - Too few operations succeeded before the first fault.
//   - A planned fault type was never verified to be active, or one of its injections could not be verified. The latter
//     is excused if the machine was stalled.
//   - Fewer than Options.MinOps operations of some type worked during a fault type that leaves a quorum.
//   - Fewer than MinOps operations of some type were invoked during a fault type that leaves no quorum. This weaker
//     rule also applies if other faults removed the quorum in all of the type's windows.
//   - Fewer than MinOps operations of some type worked after a fault type was healed.
func cover(evidence record.Evidence, options Options) progress.Coverage {
	return progress.Cover(evidence, options.forProgress())
}

// Gaps returns the coverage gaps of one fault type over several runs, given the sum of their rows.
func Gaps(plan record.Plan, row progress.CoverageRow, options Options) []string {
	return progress.Gaps(plan, row, options.forProgress())
}

// Unmet reports whether clients have done too little work while a fault type was active.
func Unmet(plan record.Plan, row progress.CoverageRow, options Options) bool {
	return progress.Unmet(plan, row, options.forProgress())
}

// indexes checks the commit and applied indexes that nodes report (invariant I8):
//
//   - A node's applied index never exceeds its commit index.
//   - A node's commit index does not decrease unless its process restarts.
//   - After all faults are healed, every node has committed all entries that any node ever knew to be committed, and
//     has applied all acknowledged writes.
//
// Only raftnode reports indexes that are comparable in this way, so other systems are not checked.
func indexes(evidence record.Evidence, options Options) record.Finding {
	return raftstate.Indexes(evidence, options.forRaftState())
}

// Linearizability checks each register separately, which is equivalent to checking all of them together (Herlihy and
// Wing, Locality).
func Linearizability(ctx context.Context, evidence record.Evidence, options Options) register.LinearizabilityResult {
	return register.Linearizability(ctx, evidence, options.forRegister())
}
