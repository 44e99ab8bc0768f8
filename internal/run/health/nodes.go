package health

import (
	"slices"
	"time"

	"coup/checker/requests"
)

// nodeFor returns the node for the nth try: the one that refused, and then the others that serve, in turn.
func (p *Probe) nodeFor(s *requests.Streak, n int, now time.Duration) string {
	if s.Node != "" {
		return s.Node
	}
	nodes := p.candidates(s, now)
	return nodes[(max(0, slices.Index(nodes, s.Request.Asked))+n)%len(nodes)]
}

// secondOpinion returns another node to ask if a single one has refused a request so often that it counts as an outage
// of the whole cluster. Otherwise it returns "".
func (p *Probe) secondOpinion(s *requests.Streak, now time.Duration) string {
	if s.Node != "" || len(s.Tries) < requests.MinTries {
		return ""
	}
	refuser := s.Tries[0].Node
	if slices.ContainsFunc(s.Tries, func(try requests.Try) bool { return try.Node != refuser }) {
		return ""
	}
	nodes := p.candidates(s, now)
	next := nodes[(slices.Index(nodes, refuser)+1)%len(nodes)]
	if next == refuser || !p.ledger.Serves(next, s.Changes, now) {
		return ""
	}
	return next
}

// candidates returns the nodes at which a streak of the whole cluster can be tried. A node that is stopped or removed
// may seem to serve, if clients retry their requests elsewhere.
func (p *Probe) candidates(s *requests.Streak, now time.Duration) []string {
	running := preferred(p.nodes, p.runs)
	return preferred(running, func(node string) bool { return p.ledger.Serves(node, s.Changes, now) })
}

// runs reports whether a node is a member, and has not exited.
func (p *Probe) runs(node string) bool {
	_, exited := p.excuses.exits[node]
	return !exited && (p.ledger.Members == nil || slices.Contains(p.ledger.Members, node))
}

// preferred returns the nodes that satisfy a condition, or all if none does.
func preferred(nodes []string, fits func(node string) bool) []string {
	found := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !fits(node) })
	if len(found) == 0 {
		return nodes
	}
	return found
}
