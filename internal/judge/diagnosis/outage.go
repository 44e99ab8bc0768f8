package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/format"
)

// The mechanisms of an outage. Users store them in known failures, so they never change.
const (
	Unresponsive    = "nodes do not respond"
	FailedElections = "elections fail"
	NoLeader        = "no leader"
	UnstableLeader  = "leaders keep changing"
	StuckLeader     = "leader does not serve"
)

// Mechanisms lists the results of [Record.Mechanism].
var Mechanisms = []string{Unresponsive, FailedElections, NoLeader, UnstableLeader, StuckLeader}

// Mechanism returns how the whole cluster failed to serve, or "" if the symptom is another one or the roles do not show
// it. Outages with different mechanisms are different failures.
func (r Record) Mechanism(s Symptom) string {
	if s.Kind != record.AnomalyOutage || s.Since == record.Never {
		return ""
	}
	mechanism, _ := r.withoutShards().classify(s)
	return mechanism
}

// leadershipInOutage says who led during an outage, or why nobody did.
func leadershipInOutage(r Record, s Symptom) string {
	_, fact := r.classify(s)
	return fact
}

// settled returns the part of an outage that shows its mechanism. It omits the first quarter, in which the nodes still
// react to the cause, and the last, in which they may recover.
func (r Record) settled(s Symptom) record.Span {
	end := s.At
	if end == record.Never {
		end = s.Since
		for _, o := range r.Observations {
			end = max(end, o.Time)
		}
		for i := range r.Ops {
			end = max(end, r.Ops[i].Invoke)
		}
	}
	quarter := (end - s.Since) / 4
	return record.Span{From: s.Since + quarter, To: end - quarter}
}

// manyElections is the number of elections from which they keep failing, or leaders keep changing.
const manyElections = 3

// classify returns the mechanism of an outage, and a sentence on its evidence. Either may be empty.
func (r Record) classify(s Symptom) (mechanism, fact string) {
	span := r.settled(s)
	all, seen := r.leaderships(), r.during(span)
	active := slices.DeleteFunc(slices.Clone(all), func(l leadership) bool {
		return l.until <= span.From || l.first.Time > span.To
	})
	responding := nodesOf(seen, responds)
	// Spare nodes and former members had stopped responding long before.
	silent := slices.DeleteFunc(nodesOf(r.during(record.Span{From: s.Since - 2*recent, To: s.Since}), responds),
		func(node string) bool { return slices.Contains(responding, node) })
	switch {
	case len(seen) > 0 && len(responding) == 0:
		return Unresponsive, "No node responded to status requests."
	case len(active) == 0 && len(silent) >= len(responding) && len(silent) > 0:
		return Unresponsive, format.List(silent) + " did not respond to status requests."
	case r.hasOneNode() || len(all) == 0 && record.LacksTerms(seen): // no election is needed, or no role is reported
		return "", ""
	case len(active) == 0:
		return r.withoutLeader(s, span)
	case len(active) > manyElections:
		return UnstableLeader, fmt.Sprintf("The leader changed %s in %s.", format.Of(len(active)-1, "time"),
			format.Time(span.Length()))
	}
	newest, _ := r.newestLeader(span.To)
	if newest.first.Time > span.From || newest.until <= span.To {
		return "", ""
	}
	return StuckLeader, r.describeStuckLeader(newest.first, span)
}

// withoutLeader is the part of classify for an outage in which no node led.
func (r Record) withoutLeader(s Symptom, span record.Span) (mechanism, fact string) {
	last, _ := r.newestLeader(span.From)
	before, after := r.highestTerm(span.From), r.highestTerm(span.To)
	if after-before >= manyElections-1 {
		return FailedElections, fmt.Sprintf("%s passed without a leader, up to term %d.",
			format.Of(int(after-last.first.Term), "term"), after)
	}
	if followers := r.followersOf(last.first, span); len(followers) > 0 && after == last.first.Term {
		return StuckLeader, fmt.Sprintf("%s did not respond to status requests, but %s kept following it%s.",
			last.first.Node, format.List(followers), inTerm(after))
	}
	if after == 0 {
		return NoLeader, "No node reported that it led."
	}
	if after == r.highestTerm(s.Since) {
		return NoLeader, fmt.Sprintf("No node led, and none went beyond term %d.", after)
	}
	return NoLeader, fmt.Sprintf("No node led, and the term rose only to %d.", after)
}

// followersOf returns the nodes that responded during a span, if all of them named a leader throughout it. It returns
// none if coup kept any node away, because they may then merely not have noticed that their leader was gone.
func (r Record) followersOf(leader record.Observation, span record.Span) []string {
	seen := r.during(span)
	dissents := func(o record.Observation) bool { return responds(o) && o.Leader != leader.Node }
	if leader.Node == "" || slices.ContainsFunc(seen, dissents) || len(r.absences(span.From)) > 0 {
		return nil
	}
	return nodesOf(seen, responds)
}

func (r Record) highestTerm(at time.Duration) (term uint64) {
	for _, o := range r.Observations {
		if o.Time <= at {
			term = max(term, o.Term)
		}
	}
	return term
}

func (r Record) describeStuckLeader(leader record.Observation, span record.Span) string {
	text := fmt.Sprintf("%s kept leading %s", leader.Node, termName(leader.Term))
	if leader.Term > 0 && r.highestTerm(span.To) == leader.Term {
		text += ", and no node began a later term"
	}
	if last := r.lastStatus(leader.Node, span.To); last.Time >= span.From && last.LastIndex > last.Applied &&
		last.Applied > 0 {
		text += fmt.Sprintf("; its log reached index %s, but it had applied only %s", index(last.LastIndex),
			index(last.Applied))
	}
	return text + "."
}

// nodeInOutage says what the one node that an outage concerns reported meanwhile.
func nodeInOutage(r Record, s Symptom) string {
	if len(s.Nodes) == 0 {
		return ""
	}
	node, span := s.Nodes[0], r.settled(s)
	seen := slices.DeleteFunc(r.during(span), func(o record.Observation) bool { return o.Node != node })
	own := r.lastStatus(node, span.To)
	newest, found := r.newestLeader(span.From)
	switch {
	case len(seen) == 0:
	case !slices.ContainsFunc(seen, responds):
		return node + " did not respond to status requests."
	case !found || own.Term == 0 || newest.until <= span.To:
	case own.Term < newest.first.Term:
		return fmt.Sprintf("%s stayed a %s in term %d.", node, own.Role, own.Term)
	case own.Term > newest.first.Term && own.Role != roleLeader:
		return fmt.Sprintf("%s went on to term %d.", node, own.Term)
	}
	return ""
}

// laggingNode names a node that applied nothing during an outage, although the leader was ahead of it.
func laggingNode(r Record, s Symptom) string {
	until := s.At
	if until != record.Never {
		until += recent // the indexes are recorded when coup stops waiting
	}
	for _, node := range slices.Concat(s.Nodes, nodesOf(r.Observations, responds)) {
		last := r.lastStatus(node, until)
		newest, found := r.newestLeader(last.Time)
		leader := r.lastStatus(newest.first.Node, last.Time+pollDelay)
		if !found || last.Time < s.Since || last.Applied == 0 || leader.Applied <= last.Applied {
			continue
		}
		stayed := slices.ContainsFunc(r.Observations, func(o record.Observation) bool {
			return o.Node == node && o.Applied == last.Applied && o.Time < last.Time-time.Second
		})
		var text string
		switch {
		case stayed:
			text = fmt.Sprintf("%s stayed at index %s while the leader reached %s", node, index(last.Applied),
				index(leader.Applied))
		case slices.Contains(s.Nodes, node): // any other may just be a moment behind
			text = fmt.Sprintf("%s was at index %s when the leader had reached %s", node, index(last.Applied),
				index(leader.Applied))
		default:
			continue
		}
		if last.LastIndex > 0 {
			text += "; its log ended at " + lastEntry(last)
		}
		if last.LastIndex > 0 && leader.FirstIndex > last.LastIndex+1 {
			text += ", so it needed a snapshot"
		}
		return text + "."
	}
	return ""
}

// logsWithoutLeader lists the ends of the logs while no node leads, since they decide who can be elected.
func logsWithoutLeader(r Record, s Symptom) string {
	if mechanism, _ := r.classify(s); mechanism != FailedElections && mechanism != NoLeader {
		return ""
	}
	span := r.settled(s)
	var ends []string
	for _, node := range nodesOf(r.during(span), responds) {
		if o := r.lastStatus(node, span.To); o.LastIndex > 0 {
			ends = append(ends, fmt.Sprintf("%s at %s", node, lastEntry(o)))
		}
	}
	if len(ends) == 0 {
		return ""
	}
	return "The logs ended: " + strings.Join(ends, ", ") + "."
}
