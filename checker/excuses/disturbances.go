package excuses

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
)

const (
	// disturbanceMargin is how long before and after its signs somebody else's fault may be active.
	disturbanceMargin = 5 * time.Second
	// shortestOutage is how long all writes must fail to be such a sign.
	shortestOutage = time.Second
)

// outsideDisturbances grants the periods in which coup measured signs of a fault that somebody else injected.
func outsideDisturbances(t *Timeline) (all []record.Excuse) {
	if len(outsideFaults(t)) == 0 {
		return nil
	}
	signs := slices.Concat(statusChanges(t.Observations), disturbedRequests(t.Ops))
	slices.SortFunc(signs, func(a, b record.Span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range signs {
		s.From, s.To = max(0, s.From-disturbanceMargin), s.To+disturbanceMargin
		if n := len(all); n > 0 && s.From <= all[n-1].To {
			all[n-1].To = max(all[n-1].To, s.To)
		} else {
			all = append(all, record.Excuse{Span: s})
		}
	}
	return all
}

// statusChanges returns when a node stopped or began to respond, or reported another role, term or server.
func statusChanges(observations []record.Observation) (all []record.Span) {
	last := map[string]record.Observation{}
	for _, o := range observations {
		if requests.IsInternal(o.Error) {
			continue
		}
		if was, seen := last[o.Node]; seen &&
			((was.Error == "") != (o.Error == "") || was.Role != o.Role || was.Term != o.Term || was.Server != o.Server) {
			all = append(all, record.Span{From: o.Asked, To: o.Time})
		}
		last[o.Node] = o
	}
	return all
}

// disturbedRequests returns when a request got no proper response, and when all writes failed for shortestOutage.
func disturbedRequests(ops []history.Op) (all []record.Span) {
	failingSince := record.Never
	for i := range ops {
		op := &ops[i]
		if op.Outcome == history.Info && !requests.IsInternal(op.Error) {
			all = append(all, record.Span{From: op.Invoke, To: op.Invoke})
		}
		if !requests.Changes(op) {
			continue
		}
		if !requests.Refused(op) {
			failingSince = record.Never
		} else if failingSince = min(failingSince, op.Invoke); op.Invoke-failingSince >= shortestOutage {
			all = append(all, record.Span{From: failingSince, To: op.Invoke})
		}
	}
	return all
}
