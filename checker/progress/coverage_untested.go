package progress

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker/record"
)

// WithUntestedFaults returns the evidence in which faults that were injected, but tested less than their name says, no
// longer count as proven. Background faults make both steps and nodes fail at any time, so runs with them are exempt.
func WithUntestedFaults(e record.Evidence, options Options) record.Evidence {
	if options.Troubled {
		return e
	}
	faults := slices.Clone(e.Faults)
	for i, f := range e.Faults {
		if f.Attempt != record.Installed || f.Missed != "" {
			continue
		}
		active := record.Span{From: f.Begun, To: min(f.Cleared, max(e.Timeline.End, f.From))}
		switch {
		case f.StepError != "" && len(record.ActiveDuring(e.Faults, active)) <= 1 &&
			(f.HungShutdown || record.StallExcuse(e, active) == ""):
			faults[i].Attempt, faults[i].Reason = record.Indeterminate, "a later step failed: "+f.StepError
		case f.StepError != "": // another fault or the machine may be the cause, so a repetition can make up for it
			faults[i].Missed = "was incomplete, because a step failed: " + f.StepError
		case !f.Brief && e.KilledIdle(f): // a brief kill may be meant to interrupt a recovery
			faults[i].Missed = fmt.Sprintf("killed %s again before any write had succeeded since its restart, so it "+
				"tested nothing new; leave more time between faults, with a longer --interval or --duration",
				strings.Join(f.Killed, " "))
		}
	}
	e.Faults = faults
	return e
}
