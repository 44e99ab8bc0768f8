package progress

import (
	"fmt"
	"maps"
	"slices"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/internal/format"
)

// lastingFailure is the number of faults in a row from which an operation that was not retried has stopped working.
const lastingFailure = 3

// failedMaintenance reports each maintenance operation that worked, and then failed although it was repeated.
func (a *availability) failedMaintenance() {
	var reported []string
	failedFaults := map[string]int{} // since the last success, for each operation that has had one
	for _, f := range a.evidence.Faults {
		if len(f.Maintenance) == 0 || slices.Contains(reported, f.Maintenance[0].Operation) {
			continue
		}
		last, retries := f.Maintenance[len(f.Maintenance)-1], failedRetries(f)
		if slices.ContainsFunc(f.Maintenance, func(c record.MaintenanceCall) bool { return c.Succeeded }) {
			failedFaults[last.Operation] = 0
		} else if _, worked := failedFaults[last.Operation]; worked {
			failedFaults[last.Operation]++
		}
		if len(retries) == 0 && failedFaults[last.Operation] < lastingFailure {
			continue
		}
		var nodes []string
		span := last.Span
		for _, c := range retries {
			nodes, span.From = append(nodes, c.Node), min(span.From, c.From)
		}
		nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
		switch {
		case len(retries) > 1 && len(record.ActiveDuring(a.evidence.Faults, span)) <= 1 &&
			a.exceeds(span, a.options.MaxGap):
			a.accuse(record.Anomaly{Kind: record.AnomalyMaintenance, Operation: last.Operation, Nodes: nodes, At: f.Begun},
				record.StarvationExcuse(a.evidence, span, a.options.MaxGap),
				"The maintenance operation %s stopped working: %s on %s failed from %s to %s, while the cluster served. "+
					"The last error: %s", last.Operation, format.Of(len(retries), "call"), hist.List(nodes, 5),
				hist.Time(span.From), hist.Time(span.To), last.Error)
		case a.succeededAfter(last, nodes):
			continue
		default:
			record.AddDoubt(&a.found, doubt.RefusedMaintenance, fmt.Sprintf(
				"The maintenance operation %s may have stopped working: "+
					"it failed again on %s at %s, and did not succeed later. The last error: %s", last.Operation, last.Node,
				hist.Time(last.To), last.Error))
		}
		reported = append(reported, last.Operation)
	}
}

// lostEffects reports each required operation that had an effect, and that in the end only claimed to succeed.
func (a *availability) lostEffects() {
	worked, required, lost := map[string]bool{}, map[string]bool{}, map[string]record.MaintenanceCall{}
	for _, f := range a.evidence.Faults {
		named := slices.ContainsFunc(a.evidence.Plan, func(p record.Plan) bool { return p.Fault == f.Name && !p.Optional })
		for _, c := range f.Maintenance {
			switch required[c.Operation] = required[c.Operation] || named; {
			case c.NoEffect:
				lost[c.Operation] = c
			case c.Succeeded:
				worked[c.Operation] = true
				delete(lost, c.Operation)
			}
		}
	}
	for _, operation := range slices.Sorted(maps.Keys(lost)) {
		if c := lost[operation]; worked[operation] && required[operation] {
			record.AddDoubt(&a.found, doubt.LostEffect, fmt.Sprintf("The maintenance operation %s may have stopped "+
				"working: it succeeded on %s at %s, but no longer had a visible effect.", operation, c.Node, hist.Time(c.To)))
		}
	}
}

// failedRetries returns the retries with which a fault ended, none of which succeeded.
func failedRetries(f record.Fault) []record.MaintenanceCall {
	i := len(f.Maintenance)
	for i > 0 && f.Maintenance[i-1].Retry && !f.Maintenance[i-1].Succeeded {
		i--
	}
	return f.Maintenance[i:]
}

// succeededAfter reports whether the operation of a call succeeded later. If it was retried on only one node, it must
// have succeeded there.
func (a *availability) succeededAfter(failed record.MaintenanceCall, retriedOn []string) bool {
	return slices.ContainsFunc(a.evidence.Faults, func(f record.Fault) bool {
		return slices.ContainsFunc(f.Maintenance, func(c record.MaintenanceCall) bool {
			return c.Succeeded && c.Operation == failed.Operation && c.From >= failed.To &&
				(len(retriedOn) != 1 || c.Node == failed.Node)
		})
	})
}
