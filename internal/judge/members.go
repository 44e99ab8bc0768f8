package judge

import (
	"fmt"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/internal/format"
	"coup/nemesis"
)

// membershipDoubts reports the acknowledged changes that were dropped, and the first learners that never caught up. A
// learner is excused by another active fault. Nothing excuses a dropped change, since its listing had a majority.
func membershipDoubts(e record.Evidence, events []nemesis.Event) (reasons []record.Reason) {
	add := func(rule, format string, arguments ...any) {
		reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun, Doubt: rule,
			Text: fmt.Sprintf(format, arguments...)})
	}
	var dropped []string
	lagged := false
	for _, event := range events {
		name := event.Fault
		for _, change := range event.DroppedChanges {
			dropped = append(dropped, fmt.Sprintf("During %s, %s", name, change))
		}
		if event.LaggingLearners != "" && !lagged && actedAlone(e.Faults, event.ID) {
			lagged = true
			add(doubt.LaggingLearner, "Learners never caught up during %s, although all nodes were connected: %s.", name,
				event.LaggingLearners)
		}
	}
	if len(dropped) > 0 {
		add(doubt.DroppedChange, "The system dropped %s. %s.", format.Of(len(dropped), "acknowledged membership change"),
			dropped[0])
	}
	return reasons
}

// actedAlone reports whether no other fault was active during the one with an ID.
func actedAlone(faults []record.Fault, id int) bool {
	for _, f := range faults {
		if f.ID == id {
			return len(record.ActiveDuring(faults, record.Span{From: f.Begun, To: f.To})) <= 1
		}
	}
	return true
}
