package raftstate

import (
	"cmp"
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/internal/format"
)

// Votes checks that a node's term never decreases and that it votes at most once per term, even across restarts (Raft
// paper, 5.2 and figure 2). A reported term and vote are durable unless the observation is marked Unsaved. So a node
// that later reports a different vote or no vote in the same term has lost durable state.
func Votes(observations []record.Observation) record.Finding {
	finding := record.Finding{}
	latest := map[string]record.Observation{} // latest durable observation of each incarnation
	cast := map[[3]string]bool{}              // by incarnation, term and candidate
	nodes := map[string]bool{}                // by incarnation
	for _, o := range observations {
		if !o.HasTerm() {
			continue
		}
		nodes[o.Incarnation()] = true
		was, known := latest[o.Incarnation()]
		if known && o.Asked < was.Time {
			// The requests overlap, so their order is unknown.
			continue
		}
		switch {
		case !known || o.Term > was.Term:
		case o.Term < was.Term:
			finding.Add(contradiction(record.AnomalyTermWentBack, was.Time, o.Time, o.Node),
				"%s was in term %d at %s, but in the earlier term %d at %s.", o.Node, was.Term, hist.Time(was.Time),
				o.Term, hist.Time(o.Time))
		case was.Vote != "" && o.Vote != was.Vote:
			finding.Add(contradiction(record.AnomalyVoteChanged, was.Time, o.Time, o.Node, was.Vote, o.Vote),
				"%s had voted for %s in term %d at %s, but at %s it reported a vote for %s.", o.Node, was.Vote, o.Term,
				hist.Time(was.Time), hist.Time(o.Time), cmp.Or(o.Vote, "no candidate"))
		}
		if o.Vote != "" {
			cast[[3]string{o.Incarnation(), fmt.Sprint(o.Term), o.Vote}] = true
		}
		if !o.Unsaved {
			latest[o.Incarnation()] = o
		}
	}
	finding.Skipped = len(cast) == 0
	finding.Summary = fmt.Sprintf("saw %s by %s; %s.", format.Of(len(cast), "vote"), format.Of(len(nodes), "node"),
		format.Of(len(finding.Broken), "contradiction"))
	if record.LacksTerms(observations) {
		finding.Summary = record.NoTermsSummary
	}
	return finding
}

// CheckElections checks that each leader can have received the votes of a majority (I1). A node votes once per term, so
// it did not vote for the leader if it ever had a durable vote for another node, or if it still had not voted after the
// election.
func CheckElections(finding *record.Finding, evidence record.Evidence, options Options) {
	first := map[uint64]claim{} // first claim of each term
	for _, c := range leaderClaims(evidence.Observations) {
		if _, known := first[c.term]; !known {
			first[c.term] = c
		}
	}
	fixed := !options.Troubled && len(options.Members) > 0
	for _, f := range evidence.Faults {
		// Any other fault may have changed the voters.
		fixed = fixed && (f.Attempt == record.Skipped || f.Voters == nil && !f.Unclear)
	}
	against := map[uint64]map[string]bool{}
	reported := map[uint64]bool{}
	for _, o := range evidence.Observations {
		leader, led := first[o.Term]
		final := o.Vote != "" && !o.Unsaved || o.Asked >= leader.at || o.Node == leader.node && o.Role == "leader"
		if !led || o.Error != "" || o.Wiped > 0 || !final || o.Vote == leader.node || reported[o.Term] {
			continue
		}
		if o.Node == leader.node && o.Role == "leader" {
			reported[o.Term] = true
			finding.Add(invariant("I1", 0, o.Time, o.Node, o.Vote),
				"I1: %s was the leader of term %d at %s, although it had voted for %s.", o.Node, o.Term,
				hist.Time(o.Time), cmp.Or(o.Vote, "no candidate"))
			continue
		}
		if !fixed || !slices.Contains(options.Members, o.Node) {
			continue
		}
		if against[o.Term] == nil {
			against[o.Term] = map[string]bool{}
		}
		against[o.Term][o.Node] = true
		if n := len(against[o.Term]); 2*(len(options.Members)-n) <= len(options.Members) {
			reported[o.Term] = true
			finding.Add(invariant("I1", 0, o.Time, leader.node),
				"I1: %s was the leader of term %d, although %d of %d nodes reported another vote or none.", leader.node, o.Term,
				n, len(options.Members))
		}
	}
}
