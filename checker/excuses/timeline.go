package excuses

import (
	"slices"
	"time"

	"coup/checker/record"
)

// A Timeline holds the excuses of one run. It evaluates a rule when that is first needed, so it is not safe for
// concurrent use.
type Timeline struct {
	record.Evidence
	Limits Limits

	end     time.Duration
	rules   []Rule
	granted map[string][]record.Excuse // by rule
}

// Build returns the timeline of a record, which may be that of a run in progress.
func Build(e record.Evidence, limits Limits) *Timeline {
	e.Faults = record.ByAction(e.Faults)
	t := &Timeline{Evidence: e, Limits: limits, end: record.Never, rules: Rules(), granted: map[string][]record.Excuse{}}
	if e.Timeline.End > 0 {
		t.end = e.Timeline.End
	}
	return t
}

// Excuses returns the excuses from a duty that hold for a node, or for the whole cluster, at some time within a span.
// They are in the order of the table. Both ends of a span count, so it may be an instant.
func (t *Timeline) Excuses(d Duty, node string, within record.Span) (found []record.Excuse) {
	for _, rule := range t.rules {
		if !slices.Contains(rule.Duties, d) {
			continue
		}
		for _, x := range t.grants(rule) {
			if (x.Node == "" || x.Node == node) && x.From <= within.To && x.To >= within.From {
				x.To = min(x.To, max(t.end, x.From, within.From))
				found = append(found, x)
			}
		}
	}
	return found
}

func (t *Timeline) grants(rule Rule) []record.Excuse {
	all, known := t.granted[rule.ID]
	if !known && rule.Grants != nil {
		all = rule.Grants(t)
		for i := range all {
			all[i].Rule = rule.ID
		}
		t.granted[rule.ID] = all
	}
	return all
}

// because returns an excuse that follows from a fault. An empty node stands for the whole cluster.
func because(f record.Fault, node string, from, to time.Duration) record.Excuse {
	return record.Excuse{Node: node, Fault: f.Name, FaultID: f.ID, Span: record.Span{From: from, To: to}}
}
