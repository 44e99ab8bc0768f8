package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
)

// withUntestedFaults returns the evidence in which faults that were injected, but tested less than their name says, no
// longer count as proven. Background faults make both steps and nodes fail at any time, so runs with them are exempt.
func (e Evidence) withUntestedFaults(options Options) Evidence {
	if options.Troubled {
		return e
	}
	faults := slices.Clone(e.Faults)
	for i, f := range e.Faults {
		if f.Attempt != Installed || f.Missed != "" {
			continue
		}
		active := Span{f.Begun, min(f.Cleared, max(e.Timeline.End, f.From))}
		switch {
		case f.StepError != "" && len(during(e.Faults, active)) <= 1 && e.excuse(active) == "":
			faults[i].Attempt, faults[i].Reason = Indeterminate, "a later step failed: "+f.StepError
		case f.StepError != "": // another fault or the machine may be the cause, so a repetition can make up for it
			faults[i].Missed = "was incomplete, because a step failed: " + f.StepError
		case !f.Brief && e.KilledIdle(f): // a brief kill may be meant to interrupt a recovery
			faults[i].Missed = fmt.Sprintf("killed %s with no change acknowledged since the previous restart",
				strings.Join(f.Killed, " "))
		}
	}
	e.Faults = faults
	return e
}

// KilledIdle reports whether f killed only nodes that had not served since an earlier fault of e killed them. Such a
// kill cannot lose anything that the earlier one did not. A node has served once it has responded, to a client or to a
// status request, and the cluster has acknowledged a change since then.
func (e Evidence) KilledIdle(f Fault) bool {
	for _, node := range f.Killed {
		restarted := time.Duration(-1)
		for _, earlier := range e.Faults {
			if earlier.To <= f.Begun && earlier.ID != f.ID && slices.Contains(earlier.Killed, node) {
				restarted = max(restarted, earlier.To)
			}
		}
		if restarted < 0 || e.served(node, Span{restarted, f.From}) {
			return false
		}
	}
	return len(f.Killed) > 0
}

// served reports whether a node responded within a span, and the cluster acknowledged a change then or later in it.
func (e Evidence) served(node string, within Span) bool {
	responded, changed := Never, time.Duration(-1)
	for _, o := range e.Observations {
		switch {
		case o.Node != node:
		case o.Time < within.From && o.Error != "":
			responded = Never
		case o.Error == "": // only changes are recorded, so a node that was never seen down counts as up
			responded = min(responded, max(o.Time, within.From))
		}
	}
	for i := range e.Ops {
		op := &e.Ops[i]
		if op.Outcome != history.OK || op.Return < within.From || op.Return > within.To {
			continue
		}
		if op.Node == node || op.Asked == node {
			responded = min(responded, op.Return)
		}
		if isChange(op) {
			changed = max(changed, op.Return)
		}
	}
	return responded <= changed
}

// isChange reports whether an operation changes the store if it succeeds.
func isChange(op *history.Op) bool { return op.F.Changes() && kindOf(op) != readOnly }
