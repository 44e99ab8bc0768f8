package checker

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/history"
	"coup/internal/format"
)

// claim is evidence that a node led a term.
type claim struct {
	at   time.Duration
	node string
	life string // of the node
	term uint64
	how  string
	kept bool // the node must remember the term
}

// Leaders checks that no term has two leaders (Raft paper, figure 3: Election Safety), and that a
// node that has led a term is never again in a lower one. A node claims a term when it says that it
// leads or has led it. Answering an operation claims nothing: a deposed leader answers for an entry
// that its successor committed, from the successor's term.
func Leaders(evidence Evidence) Finding {
	claims := leaderClaims(evidence.Observations)
	finding := Finding{}
	first := make(map[uint64]claim) // by term
	highest := make(map[string]claim)
	accused := make(map[string]bool)
	for _, c := range claims {
		holder, taken := first[c.term]
		switch pair := fmt.Sprint(c.term, c.node); {
		case !taken:
			first[c.term] = c
		case holder.node != c.node && !accused[pair]:
			accused[pair] = true
			finding.accuse(c.at, "Term %d had two leaders: %s %s at %s, and %s %s at %s.",
				c.term, holder.node, holder.how, clock(holder.at), c.node, c.how, clock(c.at))
		}
	}
	// A node speaks at some moment between question and answer, so that only what was asked after a
	// claim was made can contradict it.
	next := 0
	told := make(map[string]bool)
	for _, s := range spokenTerms(evidence) {
		for ; next < len(claims) && claims[next].at < s.asked; next++ {
			if c := claims[next]; c.kept && c.term > highest[c.life].term {
				highest[c.life] = c
			}
		}
		if was := highest[s.life]; s.term < was.term && !told[s.life] {
			told[s.life] = true
			finding.accuse(s.at, "%s fell back: it %s of term %d at %s, and was in term %d at %s.",
				s.node, was.how, was.term, clock(was.at), s.term, clock(s.at))
		}
	}
	finding.Skipped = len(first) == 0
	finding.Summary = fmt.Sprintf("saw %s with a leader; %s.", format.Of(len(first), "term"),
		format.Of(len(finding.Broken), "contradiction"))
	if termless(evidence.Observations) {
		finding.Summary = noTerms
	}
	return finding
}

// leaderClaims are in the order of time.
func leaderClaims(observations []Observation) []claim {
	var claims []claim
	for _, o := range observations {
		if o.Role == "leader" && o.Term > 0 { // not every system says in which term
			claims = append(claims, claim{o.Time, o.Node, o.life(), o.Term, "said that it was the leader", !o.Unsaved})
		}
		for _, led := range o.Reigns {
			claims = append(claims, claim{o.Time, o.Node, o.life(), led.Term, "said that it had been the leader", true})
		}
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(a.at, b.at) })
	return claims
}

// LeaderSpan is a time in which a node did not change: it led one term, followed, or did not answer.
type LeaderSpan struct {
	Node   string
	Leads  uint64 // the term that it leads; 0 for none
	Silent bool   // it does not answer
	Span
}

// LeaderSpans returns the spans of all nodes in the order of their beginning. The last one of a node never ends,
// because an observation is recorded only when it is news.
func LeaderSpans(observations []Observation) (all []LeaderSpan) {
	latest := make(map[string]int)
	for _, o := range observations {
		s := LeaderSpan{Node: o.Node, Silent: o.Error != "", Span: Span{o.Time, Never}}
		if o.Role == "leader" {
			s.Leads = o.Term
		}
		if i, seen := latest[o.Node]; seen {
			if all[i].Leads == s.Leads && all[i].Silent == s.Silent {
				continue
			}
			all[i].To = o.Time
		}
		latest[o.Node] = len(all)
		all = append(all, s)
	}
	return all
}

// Standing is LeaderSpan under its old name.
//
// Deprecated: use LeaderSpan.
type Standing = LeaderSpan

// Standings is LeaderSpans under its old name.
//
// Deprecated: use LeaderSpans.
func Standings(observations []Observation) []LeaderSpan { return LeaderSpans(observations) }

// termReport is a node telling its own term of some moment between asked and at.
type termReport struct {
	asked, at time.Duration
	node      string
	life      string // of the node; of one that answers an operation, its first
	term      uint64
}

// spokenTerms are what nodes said of their own term, in the order in which they were asked.
func spokenTerms(evidence Evidence) []termReport {
	var spoken []termReport
	for _, o := range evidence.Observations {
		if o.tellsTerm() {
			spoken = append(spoken, termReport{o.Asked, o.Time, o.Node, o.life(), o.Term})
		}
	}
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && op.Term > 0 {
			spoken = append(spoken, termReport{op.Invoke, op.Return, op.Node, op.Node, op.Term})
		}
	}
	slices.SortStableFunc(spoken, func(a, b termReport) int { return cmp.Compare(a.asked, b.asked) })
	return spoken
}
