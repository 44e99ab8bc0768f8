package progress

import (
	"coup/checker/excuses"
	"coup/checker/record"
)

// Serving returns the members that can still make progress while all the given faults are active. They are healthy, can
// all reach each other in both directions, and form a majority both of members and of any voter set that a fault has
// installed. Serving returns nil if the faults' records do not prove that such a group exists.
//
// members is the membership without any fault, and may have at most 64 nodes.
func Serving(members []string, together []record.Fault) []string {
	return excuses.Serving(members, together)
}

// healthySpans returns, in order, the parts of the workload phase in which the cluster had to make progress.
func healthySpans(t *excuses.Timeline) []record.Span {
	return t.Owed(record.LoadPhase(t.Evidence), excuses.Serve)
}
