package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
)

// roleOfNode says what the node that showed an anomaly was at that moment, and who led.
func roleOfNode(r Record, s Symptom) string {
	if len(s.Nodes) == 0 || s.Kind == record.AnomalyCannotRestart || s.Kind == record.AnomalyTwoLeaders {
		return ""
	}
	node := s.Nodes[0]
	own := r.lastStatus(node, s.At)
	newest, found := r.newestLeader(s.At + pollDelay)
	if !found || own.Role == "" {
		return ""
	}
	leads := describeLeadership(newest, s.At)
	switch {
	case newest.first.Node == node && newest.until > s.At:
		return leads + "."
	case r.restartedBetween(node, own.Time, s.At): // its status is that of an earlier process
		return ""
	case newest.first.Node == node && own.Role == roleLeader:
		return fmt.Sprintf("%s had last reported that it led %s.", node, termName(own.Term))
	case own.Role == roleLeader:
		return fmt.Sprintf("%s had last reported that it led %s, but %s.", node, termName(own.Term), leads)
	}
	text := fmt.Sprintf("%s was a %s%s", node, own.Role, inTerm(own.Term))
	for _, l := range slices.Backward(r.leaderships()) {
		if l.first.Node == node && l.until <= s.At && s.At-l.until < recent {
			text += fmt.Sprintf(", and had led %s until %s earlier", termName(l.first.Term), format.Latency(s.At-l.until))
			break
		}
	}
	if newest.until <= s.At {
		return text + "; no node was known to lead."
	}
	return text + "; " + leads + "."
}

// describeLeadership returns a clause on the age of a leadership at a time.
func describeLeadership(l leadership, at time.Duration) string {
	o := l.first
	if o.Time > at {
		return fmt.Sprintf("%s was just taking over: it was first seen to lead %s %s later", o.Node, termName(o.Term),
			format.Latency(o.Time-at))
	}
	return fmt.Sprintf("%s had led %s for %s", o.Node, termName(o.Term), format.Latency(min(at, l.until)-o.Time))
}

// returnOfNode says how recently the node that showed an anomaly had come back to the cluster. That it was reconnected
// would mislead if it had been partitioned again.
func returnOfNode(r Record, s Symptom) string {
	if len(s.Nodes) == 0 || s.Kind == record.AnomalyCannotRestart || s.Kind == record.AnomalyTwoLeaders {
		return ""
	}
	node := s.Nodes[0]
	var how string
	var when time.Duration
	partitioned := slices.ContainsFunc(r.Actions, func(a actions.Action) bool {
		return a.Proven && a.Begun <= s.At && s.At < a.To && a.Severs && a.Isolates(node)
	})
	for _, a := range r.Actions {
		if !a.Proven || a.EndUnknown || a.To > s.At || a.To < when || s.At-a.To >= recent {
			continue
		}
		switch {
		case slices.Contains(a.Killed, node):
			how, when = "restarted", a.To
		case slices.Contains(a.Paused, node):
			how, when = "resumed", a.To
		case a.Severs && a.Isolates(node) && !partitioned:
			how, when = "reconnected", a.To
		}
	}
	if how == "" {
		return ""
	}
	return fmt.Sprintf("%s had been %s %s earlier.", node, how, format.Latency(s.At-when))
}

// missesWrite reports whether a symptom is a response that lacks a write which was acknowledged at a known time.
func missesWrite(s Symptom) bool {
	return (s.Kind == record.AnomalyMissedWrite || s.Kind == record.AnomalyLostWrite) && 0 < s.Since && s.Since < s.At
}

// datesWrite is like missesWrite, but false if Since is when a read returned the write, which may be much older.
func (r Record) datesWrite(s Symptom) bool {
	for i := range r.Ops {
		if op := &r.Ops[i]; op.Return == s.Since && op.Key == s.Key && !op.F.Changes() {
			return false
		}
	}
	return missesWrite(s)
}

// termOfWrite says whether the leader changed between a write and the response that missed it.
func termOfWrite(r Record, s Symptom) string {
	then, found := r.newestLeader(s.Since)
	now, _ := r.newestLeader(s.At + pollDelay)
	switch {
	case !r.datesWrite(s) || !found:
		return ""
	case now.first.Time == then.first.Time:
		return fmt.Sprintf("The missed write dates from when %s led %s, and no election followed.", then.first.Node,
			termName(then.first.Term))
	case slices.ContainsFunc(r.Elections(), func(o record.Observation) bool {
		return s.Since < o.Time && o.Time <= s.Since+pollDelay // either leader may have committed it
	}):
		return ""
	}
	return fmt.Sprintf("The missed write dates from when %s led %s.", then.first.Node, termName(then.first.Term))
}

// writeAtDeposedLeader says that the node which acknowledged or returned a missed write had just lost its leadership.
func writeAtDeposedLeader(r Record, s Symptom) string {
	if !missesWrite(s) || len(s.Nodes) < 2 {
		return ""
	}
	newest, _ := r.newestLeader(s.Since)
	for _, l := range slices.Backward(r.leaderships()) {
		if o := l.first; o.Node == s.Nodes[1] && o.Node != newest.first.Node && o.Time < newest.first.Time &&
			o.Term <= newest.first.Term && l.until > s.Since-pollDelay {
			return fmt.Sprintf("The newer value came from %s, which had just led %s, when %s already led %s.", o.Node,
				termName(o.Term), newest.first.Node, termName(newest.first.Term))
		}
	}
	return ""
}

// electionWithOlderLog names a leader that was elected before an anomaly although its log lacked an applied entry.
func electionWithOlderLog(r Record, s Symptom) string {
	for _, winner := range r.Elections() {
		if winner.LastIndex == 0 || winner.Time < min(s.Since, s.At-recent) || winner.Time > s.At+pollDelay {
			continue
		}
		var ahead record.Observation
		for _, o := range r.Observations {
			if o.Time < winner.Asked && o.Term <= winner.Term && o.Applied > ahead.Applied {
				ahead = o
			}
		}
		if ahead.Applied > winner.LastIndex {
			return fmt.Sprintf("%s won %s with a log that ended at %s, although %s had applied index %s.", winner.Node,
				termName(winner.Term), lastEntry(winner), ahead.Node, index(ahead.Applied))
		}
	}
	return ""
}

// restartsBetweenLeaders names the nodes that may have forgotten their vote before a term got its second leader.
func restartsBetweenLeaders(r Record, s Symptom) string {
	if s.Kind != record.AnomalyTwoLeaders {
		return ""
	}
	second, _ := r.newestLeader(s.At)
	var first time.Duration
	for _, l := range r.leaderships() {
		if l.first.Term == second.first.Term {
			first = cmp.Or(first, l.first.Time)
		}
	}
	restarted := nodesOf(r.Observations, func(o record.Observation) bool {
		return r.restartedBetween(o.Node, first, s.At)
	})
	if len(restarted) == 0 {
		return ""
	}
	return fmt.Sprintf("%s restarted between the two elections.", format.List(restarted))
}
