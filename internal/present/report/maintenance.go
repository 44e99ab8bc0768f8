package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"coup/checker"
	"coup/history"
	"coup/internal/format"
	"coup/nemesis"
)

// addBlocked adds the periods in which the maintenance of an event was allowed to block its node.
func addBlocked(f *checker.Fault, e nemesis.Event) {
	for _, c := range e.Maintenance {
		if c.MayBlock > 0 && c.Outcome != history.Fail {
			f.Blocked = append(f.Blocked, checker.Span{From: c.Start, To: min(c.End, c.Start+c.MayBlock)})
			f.BlockedNodes = append(f.BlockedNodes, c.Node)
		}
	}
}

// failedMaintenance returns a sentence for each maintenance operation that was tried and never succeeded.
func failedMaintenance(events []nemesis.Event) (notes []string) {
	calls := map[string][]nemesis.MaintenanceCall{}
	for _, e := range events {
		if len(e.Maintenance) > 0 {
			operation := nemesis.Recorded(e).Maintenance()
			calls[operation] = append(calls[operation], e.Maintenance...)
		}
	}
	for _, operation := range slices.Sorted(maps.Keys(calls)) {
		if all := calls[operation]; !nemesis.AnySucceeded(all) {
			notes = append(notes, fmt.Sprintf("The maintenance operation %s was not tested, because it never succeeded "+
				"in %s. The first error: %s", operation, format.Of(len(all), "call"), cmp.Or(all[0].Error, "none was given")))
		}
	}
	return notes
}
