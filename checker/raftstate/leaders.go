package raftstate

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

// A claim is evidence that a node was the leader of a term.
type claim struct {
	at          time.Duration
	node        string
	incarnation string // the node's incarnation; see record.Observation.Incarnation
	term        uint64
	how         string
	kept        bool // the term is durable, so the node must not forget it
}

// Leaders checks that no term has two leaders (Raft paper, figure 3: Election Safety), and that a node never returns to
// a term lower than one that it has led.
//
// A node claims a term by reporting that it is or was its leader. Responding to an operation is not a claim: a deposed
// leader may acknowledge an entry that its successor committed, and report the successor's term.
func Leaders(evidence record.Evidence) record.Finding {
	claims := leaderClaims(evidence.Observations)
	finding := record.Finding{}
	first := make(map[uint64]claim) // by term
	highest := make(map[string]claim)
	conflicts := make(map[string]bool)
	for _, c := range claims {
		holder, taken := first[c.term]
		switch pair := fmt.Sprint(c.term, c.node); {
		case !taken:
			first[c.term] = c
		case holder.node != c.node && !conflicts[pair]:
			conflicts[pair] = true
			finding.Add(contradiction(record.AnomalyTwoLeaders, holder.at, c.at, holder.node, c.node),
				"Term %d had two leaders: %s %s at %s, and %s %s at %s.", c.term, holder.node, holder.how,
				hist.Time(holder.at), c.node, c.how, hist.Time(c.at))
		}
	}
	// A response reflects some moment after its request, so only a request sent after a claim can contradict it.
	next := 0
	reported := make(map[string]bool)
	for s := range reportedTerms(evidence) {
		for ; next < len(claims) && claims[next].at < s.asked; next++ {
			if c := claims[next]; c.kept && c.term > highest[c.incarnation].term {
				highest[c.incarnation] = c
			}
		}
		if was := highest[s.incarnation]; s.term < was.term && !reported[s.incarnation] {
			reported[s.incarnation] = true
			finding.Add(contradiction(record.AnomalyTermWentBack, was.at, s.at, s.node),
				"%s went back to an earlier term: it %s of term %d at %s, and was in term %d at %s.", s.node, was.how,
				was.term, hist.Time(was.at), s.term, hist.Time(s.at))
		}
	}
	finding.Skipped = len(first) == 0
	finding.Summary = fmt.Sprintf("saw %s with a leader; %s.", format.Of(len(first), "term"),
		format.Of(len(finding.Broken), "contradiction"))
	if record.LacksTerms(evidence.Observations) {
		finding.Summary = record.NoTermsSummary
	}
	return finding
}

// leaderClaims returns all claims, in time order.
func leaderClaims(observations []record.Observation) []claim {
	var claims []claim
	for _, o := range observations {
		if o.Role == "leader" && o.Term > 0 { // not every system reports terms
			claims = append(claims, claim{o.Time, o.Node, o.Incarnation(), o.Term, "reported that it was the leader",
				!o.Unsaved})
		}
		for _, led := range o.Reigns {
			claims = append(claims, claim{o.Time, o.Node, o.Incarnation(), led.Term, "reported that it had been the leader",
				true})
		}
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(a.at, b.at) })
	return claims
}

// A termReport is a node's own term at some moment between asked and at.
type termReport struct {
	asked, at   time.Duration
	node        string
	incarnation string // the node's incarnation; always the first for a response to an operation
	term        uint64
}

// reportedTerms yields the terms that nodes reported in observations and responses, in order of request time.
func reportedTerms(evidence record.Evidence) iter.Seq[termReport] {
	var observed []termReport
	for _, o := range evidence.Observations {
		if o.HasTerm() {
			observed = append(observed, termReport{o.Asked, o.Time, o.Node, o.Incarnation(), o.Term})
		}
	}
	slices.SortStableFunc(observed, func(a, b termReport) int { return cmp.Compare(a.asked, b.asked) })
	return func(yield func(termReport) bool) {
		rest := observed
		for i := range evidence.Ops {
			op := &evidence.Ops[i]
			for ; len(rest) > 0 && rest[0].asked <= op.Invoke; rest = rest[1:] {
				if !yield(rest[0]) {
					return
				}
			}
			reported := op.Outcome == history.OK && op.Term > 0
			if reported && !yield(termReport{op.Invoke, op.Return, op.Node, op.Node, op.Term}) {
				return
			}
		}
		slices.Values(rest)(yield)
	}
}
