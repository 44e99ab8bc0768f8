package excuses

import (
	"slices"

	"coup/checker/record"
)

// blockingMaintenance excuses the node of each call that may block. It excuses the whole cluster unless the record
// shows that the others could do without that node.
func blockingMaintenance(t *Timeline) (all []record.Excuse) {
	faults := t.attempted()
	var calls []record.Excuse
	for _, f := range faults {
		for i, call := range f.Blocked {
			x := because(f, "", call.From, call.To)
			if i < len(f.BlockedNodes) {
				x.Node = f.BlockedNodes[i]
			}
			calls = append(calls, x)
		}
	}
	down := slices.Concat(calls, t.Starts(), t.grantsOf(rulePlanned))
	for _, call := range calls {
		var absent record.Fault
		for _, x := range down {
			if x.From <= call.To && x.To >= call.From && !slices.Contains(absent.Down, x.Node) {
				absent.Down = append(absent.Down, x.Node)
			}
		}
		if !t.follows(call.Node, call.Span) ||
			Serving(t.Limits.Members, append(record.ActiveDuring(faults, call.Span), absent)) == nil {
			call.Node = ""
		}
		all = append(all, call)
	}
	return all
}

// follows reports whether a node was a follower of the only leader throughout a span. Only a system with terms counts,
// because it commits with a majority. A primary with synchronous replicas may wait for each of them.
func (t *Timeline) follows(node string, during record.Span) bool {
	var last record.Observation
	var term uint64 // the highest so far
	for _, o := range t.Observations {
		switch {
		case len(o.Of) > 0:
			return false
		case o.Error != "" || o.Asked > during.To:
		case o.Node == node && o.Time <= during.From:
			last = o
			fallthrough
		default:
			term = max(term, o.Term)
		}
	}
	return last.Role == "follower" && last.Leader != "" && last.Term > 0 && last.Term == term
}
