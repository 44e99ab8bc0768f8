package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// A refusal is a series of attempts at one fault type whose command failed.
type refusal struct {
	since    time.Duration
	attempts int
	last     nemesis.Event
}

// refusedFaults reports each fault type that had worked, and whose command then failed: until the end of the run, or
// for longer than an outage may last. Another active fault or a planned exit excuses an attempt.
func refusedFaults(e record.Evidence, events []nemesis.Event, check rundir.CheckOptions) (reasons []record.Reason) {
	proven, open := slices.Clone(check.Proven), map[string]refusal{}
	for _, event := range events {
		r := open[event.Fault]
		switch {
		case event.Phase != nemesis.Install:
		case event.Result == nemesis.ResultInstalled:
			proven = append(proven, event.Fault)
			if r.last.End-r.since < cmp.Or(check.MaxGap, checker.MaxGap) {
				delete(open, event.Fault)
			}
		case event.Refused && slices.Contains(proven, event.Fault) && !excusesRefusal(e, event, check):
			open[event.Fault] = refusal{since: cmp.Or(r.since, event.Start), attempts: r.attempts + 1, last: event}
		}
	}
	for _, fault := range slices.Sorted(maps.Keys(open)) {
		r := open[fault]
		reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun,
			Doubt: doubt.RefusedFault, Text: fmt.Sprintf("%s had worked before, but failed in %s from %s on: %s.", fault,
				format.Of(r.attempts, "attempt"), inSeconds(r.since), strings.TrimSuffix(r.last.Reason, "."))})
	}
	return reasons
}

func excusesRefusal(e record.Evidence, attempt nemesis.Event, check rundir.CheckOptions) bool {
	e.Stalls = nil // only a later success shows that a stall was the cause
	unproven := record.Fault{Attempt: record.Indeterminate, Begun: attempt.Start, From: attempt.End}
	return len(record.ActiveDuring(e.Faults, record.Span{From: attempt.Start, To: attempt.End})) > 0 ||
		excuses.Build(e, excuses.Limits{Members: check.Members, Start: check.Start}).Spoiled(unproven)
}
