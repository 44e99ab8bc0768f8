package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/format"
)

// MissingMember returns a sentence on a member that had exited by itself and stayed down during an outage, or "". A
// rule may have excused that exit, as it does for a node that was once removed. The outage then begins with a later
// fault, which only makes the cluster depend on that node.
func (r Record) MissingMember(s Symptom) string {
	if !s.Outage || s.Since == record.Never {
		return ""
	}
	span := r.settled(s)
	for _, in := range slices.Backward(r.Incidents) {
		concerned := len(s.Nodes) == 0 || slices.Contains(s.Nodes, in.Node)
		if in.Kind != record.IncidentExit || in.Exit == nil || in.At > span.From || !concerned {
			continue
		}
		request, isMember := r.membershipOf(in.Node, span.From)
		if !isMember || r.respondedDuring(in.Node, record.Span{From: in.At, To: span.To}) {
			continue
		}
		text := fmt.Sprintf("%s exited by itself at %s (%s) and stayed down", in.Node, format.Time(in.At), in.Exit.Status)
		if request != "" {
			text += ", although " + request
		}
		return text + "."
	}
	return ""
}

// membershipOf reports whether a node was last requested to be a voter by a time, or was one from the start. It also
// returns a clause on that request, if there was one.
func (r Record) membershipOf(node string, at time.Duration) (request string, isMember bool) {
	for _, a := range slices.Backward(r.Actions) {
		if a.Refused || a.Begun > at || !slices.Contains(a.Nodes, node) {
			continue
		}
		switch membership.Op(a.Name) {
		case membership.Remove, membership.Demote, membership.AddLearner:
			return "", false
		case membership.Add, membership.Promote, membership.Join:
			return fmt.Sprintf("`%s` was requested at %s", a.Title(), format.Time(a.Begun)), true
		}
	}
	return "", slices.Contains(r.Members, node)
}

// respondedDuring reports whether a node responded to a request that was sent within a span.
func (r Record) respondedDuring(node string, span record.Span) bool {
	within := func(sent time.Duration) bool { return span.From < sent && sent <= span.To }
	served := func(in record.Incident) bool {
		return in.Kind == record.IncidentServed && in.Node == node && within(in.Since)
	}
	responded := func(o record.Observation) bool { return o.Node == node && responds(o) && within(o.Asked) }
	return slices.ContainsFunc(r.Incidents, served) || slices.ContainsFunc(r.Observations, responded)
}
