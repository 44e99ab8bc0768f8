package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"coup/history/membership"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/nemesis"
)

// mostChanges is the maximum number of requests that changesBefore lists.
const mostChanges = 3

// changesBefore lists the admin requests that shortly preceded an outage and were not refused, and says which nodes
// missed them. The outage itself usually begins with a later fault, which only makes the cluster depend on those nodes.
func changesBefore(r Record, s Symptom) string {
	var changes []string
	for _, a := range r.Actions {
		window := recent
		if len(s.Nodes) > 0 && slices.Contains(a.Nodes, s.Nodes[0]) { // one stuck node is noticed later than an outage
			window = 4 * recent
		}
		if !r.isRequest(a) || a.Refused || a.Begun > s.Since || max(a.Begun, a.Cleared) < s.Since-window {
			continue
		}
		text := fmt.Sprintf("`%s` at %s", a.Title(), format.Time(a.Begun))
		if a.Begun < s.Since-window { // it was slow, or was repeated
			text = fmt.Sprintf("`%s` from %s to %s", a.Title(), format.Time(a.Begun), format.Time(min(a.Cleared, s.Since)))
		}
		if !a.Proven {
			text += ", which was not seen to succeed"
		}
		if absent := r.absences(a.Begun); len(absent) > 0 {
			text += " (while " + format.List(absent) + ")"
		}
		changes = append(changes, text)
	}
	switch len(changes) {
	case 0:
		return ""
	case 1:
		return "The last request before it was " + changes[0] + "."
	}
	return "The last requests before it were " + format.List(changes[max(0, len(changes)-mostChanges):]) + "."
}

// isRequest reports whether an action is an admin request. A script that changes no member has no membership history,
// so its transfers are recorded only as its steps.
func (r Record) isRequest(a actions.Action) bool {
	inHistory := func(other actions.Action) bool {
		return other.Request && other.FaultID == a.FaultID && other.Name == string(membership.Transfer)
	}
	return a.Request || a.Name == nemesis.TransferLeadership && !slices.ContainsFunc(r.Actions, inHistory)
}

// absences returns a clause for each node that a proven action kept from its peers at a time.
func (r Record) absences(at time.Duration) (clauses []string) {
	for _, a := range r.Actions {
		for _, node := range a.Nodes {
			if how := absence(a, node, at); how != "" {
				clauses = append(clauses, node+" was "+how)
			}
		}
	}
	slices.Sort(clauses)
	return slices.Compact(clauses)
}

// absence returns how an action was proven to keep a node from its peers at a time, or "" if it was not.
func absence(a actions.Action, node string, at time.Duration) string {
	switch {
	case !a.Proven || a.EndUnknown || at < a.From || at > a.To:
	case slices.Contains(a.Killed, node):
		return "down"
	case slices.Contains(a.Paused, node):
		return "paused"
	case a.Severs && a.Isolates(node):
		return "partitioned"
	}
	return ""
}
