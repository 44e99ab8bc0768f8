package consistency

import (
	"slices"
	"time"

	"coup/checker/record"
)

// endpointFailovers is like failovers for a run on endpoints. There the server behind one node may change, and several
// nodes may be primaries at once without any failover.
func endpointFailovers(e record.Evidence, faults []record.Fault, stepDown time.Duration) (all []Window) {
	leads := func(o record.Observation) bool { return o.Error == "" && o.Role == "leader" }
	for _, c := range e.PrimaryChanges() {
		at := slices.IndexFunc(e.Observations,
			func(o record.Observation) bool { return o.Node == c.New.Node && o.Time == c.New.Time })
		last, led := map[string]record.Observation{}, map[string]bool{}
		for _, o := range e.Observations[:at+1] {
			if last[o.Node] = o; o.Error == "" {
				led[o.Node] = leads(o)
			}
		}
		span := record.Span{From: max(0, min(c.From, c.New.Asked-noticeTime)),
			To: uncontested(e.Observations[at:], last, led, leads, faults, stepDown)}
		if c.Old.Node == c.New.Node { // the former primary may still finish its requests
			span.To = c.To + noticeTime
		}
		all = append(all, Window{Span: span, Failover: true, Assumed: c.New.Role == "",
			OldLeader: c.Old.Node, NewLeader: c.New.Node})
	}
	return all
}
