package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// addMaintenance adds the maintenance calls of an event, and the periods in which they were allowed to block a node.
func addMaintenance(f *record.Fault, e nemesis.Event) {
	for _, c := range e.Maintenance {
		if !c.Unsent && e.Combination == nil { // the faults of a combination explain a refusal
			f.Maintenance = append(f.Maintenance, record.MaintenanceCall{From: c.Start, To: c.End,
				Operation: catalogue.Recorded(e).Maintenance, Node: c.Node, Succeeded: c.Outcome == history.OK,
				Error: c.Error, Retry: c.Retry, NoEffect: c.NoEffect})
		}
		if c.MayBlock > 0 {
			f.Blocked = append(f.Blocked, record.Span{From: c.Start, To: min(c.End, c.Start+c.MayBlock)})
			f.BlockedNodes = append(f.BlockedNodes, c.Node)
		}
	}
}

// untestedMaintenance returns a warning for each maintenance operation that never succeeded, or had no visible effect.
func untestedMaintenance(events []nemesis.Event) (notes []string) {
	calls := map[string][]nemesis.MaintenanceCall{}
	for _, e := range events {
		if len(e.Maintenance) > 0 && e.Combination == nil {
			operation := catalogue.Recorded(e).Maintenance
			calls[operation] = append(calls[operation], e.Maintenance...)
		}
	}
	for _, operation := range slices.Sorted(maps.Keys(calls)) {
		switch all := calls[operation]; {
		case !nemesis.AnySucceeded(all):
			notes = append(notes, fmt.Sprintf("The maintenance operation %s was not tested, because it never succeeded "+
				"in %s. The first error: %s", operation, format.Of(len(all), "call"), cmp.Or(all[0].Error, "none was given")))
		case slices.ContainsFunc(all, func(c nemesis.MaintenanceCall) bool { return c.Effect != "" }):
			succeeded := slices.DeleteFunc(all, func(c nemesis.MaintenanceCall) bool { return c.Outcome != history.OK })
			if succeeded[len(succeeded)-1].NoEffect {
				notes = append(notes, fmt.Sprintf("The maintenance operation %s was not tested to the end, because its "+
					"later calls succeeded with no visible effect. Check that the server still carries it out.", operation))
			}
		case slices.ContainsFunc(all, func(c nemesis.MaintenanceCall) bool { return c.NoEffect }):
			notes = append(notes, fmt.Sprintf("The maintenance operation %s was not tested, because it had no visible "+
				"effect: no file operation, log line or new leader. Check that the server carries it out.", operation))
		}
	}
	return notes
}
