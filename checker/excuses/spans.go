package excuses

import (
	"slices"

	"coup/checker/record"
)

// Owed returns, in order, the parts of a span in which the cluster has no excuse from any of the duties.
func (t *Timeline) Owed(within record.Span, duties ...Duty) []record.Span {
	owed, _ := t.subtract(within, duties)
	return owed
}

// OwedBy is like Owed, but also leaves out the parts in which the node has an excuse of its own.
func (t *Timeline) OwedBy(node string, within record.Span, duties ...Duty) []record.Span {
	owed := t.Owed(within, duties...)
	for _, x := range t.OwnExcuses(node, within) {
		owed = Without(owed, x.Span)
	}
	return owed
}

// Covering returns the excuses that take time out of [Timeline.Owed]. It omits those that add nothing to earlier ones.
func (t *Timeline) Covering(within record.Span, duties ...Duty) []record.Excuse {
	_, used := t.subtract(within, duties)
	return used
}

// subtract removes the cluster's excuses from a span. A cluster must serve without one of its nodes, but may be slow
// because of it, so the excuse of a node counts for every duty except Serve.
func (t *Timeline) subtract(within record.Span, duties []Duty) (left []record.Span, used []record.Excuse) {
	if within.Length() > 0 {
		left = append(left, within)
	}
	for _, d := range duties {
		for _, rule := range t.rules {
			if !slices.Contains(rule.Duties, d) {
				continue
			}
			for _, x := range t.grants(rule) {
				overlaps := func(s record.Span) bool { return max(s.From, x.From) < min(s.To, x.To) }
				if (x.Node == "" || d != Serve) && slices.ContainsFunc(left, overlaps) {
					left = Without(left, x.Span)
					x.To = min(x.To, max(t.end, within.To))
					used = append(used, x)
				}
			}
		}
	}
	return left, used
}

// Without returns the parts of some spans that lie outside another.
func Without(spans []record.Span, cut record.Span) (left []record.Span) {
	for _, s := range spans {
		for _, part := range []record.Span{{From: s.From, To: min(s.To, cut.From)}, {From: max(s.From, cut.To), To: s.To}} {
			if part.To > part.From {
				left = append(left, part)
			}
		}
	}
	return left
}

// OwnExcuses returns the excuses that allow this node not to serve within a span. It omits cluster-wide excuses.
func (t *Timeline) OwnExcuses(node string, within record.Span) []record.Excuse {
	return slices.DeleteFunc(t.Excuses(Serve, node, within), func(x record.Excuse) bool { return x.Node == "" })
}

func (t *Timeline) grantsOf(id string) []record.Excuse {
	return t.grants(t.rules[slices.IndexFunc(t.rules, func(r Rule) bool { return r.ID == id })])
}
