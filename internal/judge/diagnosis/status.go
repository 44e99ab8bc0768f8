package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/format"
)

const roleLeader = "leader"

// A leadership is the period in which a node reported that it led one term. The term is 0 if the system has none.
type leadership struct {
	first record.Observation
	until time.Duration // when the node first reported something else or did not respond; record.Never if it did not
}

// leaderships returns the leaderships in the order of their beginning. One that a missed poll interrupts counts once,
// unless the system has no terms that would tell that from a restart. A single server has none.
func (r Record) leaderships() (all []leadership) {
	if r.hasOneNode() {
		return nil
	}
	latest := map[string]int{} // by node, until it reports another role or term
	for _, o := range r.Observations {
		i, led := latest[o.Node]
		switch {
		case led && o.Role == roleLeader && o.Term == all[i].first.Term && (o.Term > 0 || all[i].until == record.Never):
			all[i].until = record.Never
			continue
		case led:
			all[i].until = min(all[i].until, o.Time)
		}
		if o.Error == "" {
			delete(latest, o.Node)
		}
		if o.Role == roleLeader {
			latest[o.Node] = len(all)
			all = append(all, leadership{first: o, until: record.Never})
		}
	}
	return all
}

func (r Record) hasOneNode() bool {
	isOther := func(o record.Observation) bool { return o.Node != r.Observations[0].Node }
	return !slices.ContainsFunc(r.Observations, isOther)
}

// newestLeader returns the leadership with the highest term among those that had begun by a time. It may have ended.
func (r Record) newestLeader(at time.Duration) (newest leadership, found bool) {
	for _, l := range r.leaderships() {
		if l.first.Time <= at && l.first.Term >= newest.first.Term {
			newest, found = l, true
		}
	}
	return newest, found
}

// Elections returns the first status of each leader after the first one.
func (r Record) Elections() (won []record.Observation) {
	all := r.withoutShards().leaderships()
	for i, l := range all {
		if i > 0 && (l.first.Term > 0 || l.first.Node != all[i-1].first.Node) {
			won = append(won, l.first)
		}
	}
	return won
}

// electionsDuring returns those of [Record.Elections] that were first seen within a span.
func (r Record) electionsDuring(span record.Span) []record.Observation {
	return slices.DeleteFunc(r.Elections(), func(o record.Observation) bool {
		return o.Time < span.From || o.Time > span.To
	})
}

// lastStatus returns the last status with which a node had responded by a time. It is zero if there is none.
func (r Record) lastStatus(node string, at time.Duration) record.Observation {
	for _, o := range slices.Backward(r.Observations) {
		if o.Node == node && o.Time <= at && o.Error == "" {
			return o
		}
	}
	return record.Observation{}
}

// during returns the observations that were valid at some time within a span: each node's last one before it, and all
// within it.
func (r Record) during(span record.Span) (valid []record.Observation) {
	for _, o := range r.Observations {
		if o.Time <= span.From {
			valid = slices.DeleteFunc(valid, func(earlier record.Observation) bool { return earlier.Node == o.Node })
		}
		if o.Time <= span.To {
			valid = append(valid, o)
		}
	}
	return valid
}

// nodesOf returns the sorted names of the nodes with an observation that satisfies a condition.
func nodesOf(observations []record.Observation, satisfies func(record.Observation) bool) (nodes []string) {
	for _, o := range observations {
		if satisfies(o) {
			nodes = append(nodes, o.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func responds(o record.Observation) bool { return o.Error == "" }

// termName returns the object of "led".
func termName(term uint64) string {
	if term == 0 {
		return "the cluster"
	}
	return fmt.Sprint("term ", term)
}

// inTerm returns text such as " in term 4", or "" if the system has no terms.
func inTerm(term uint64) string {
	if term == 0 {
		return ""
	}
	return fmt.Sprint(" in term ", term)
}

func index(i uint64) string { return format.Count(int(i)) }

// lastEntry returns text such as "index 812 of term 4".
func lastEntry(o record.Observation) string {
	if o.LastTerm == 0 {
		return "index " + index(o.LastIndex)
	}
	return fmt.Sprintf("index %s of term %d", index(o.LastIndex), o.LastTerm)
}
