package runner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/diagnosis"
)

// roleLeader is a leader's Role.
const roleLeader = "leader"

// A monitor keeps the latest status of each node, and detects changes in later ones.
type monitor struct {
	roles     []record.Observation // as recorded; nil unless the guarantee allows a loss
	last      map[string]record.Observation
	followed  map[string]time.Duration // when each node last reported not being leader (request time)
	led       map[uint64]bool          // terms in which a leader was seen
	hashed    map[string]bool          // nodes that have reported a hash
	diverged  map[string]bool          // nodes that have been recorded with a hash that another node contradicts
	reset     bool                     // treat every response of the next round as a change
	committed uint64                   // the highest commit index that a node has reported
	snapshots diagnosis.SnapshotWatch
}

func newMonitor() *monitor {
	return &monitor{last: map[string]record.Observation{}, followed: map[string]time.Duration{},
		led: map[uint64]bool{}, hashed: map[string]bool{}, diverged: map[string]bool{}}
}

// saw records a round of status responses. It returns the responses that report a change, and the newly seen leaders in
// term order.
func (m *monitor) saw(round []record.Observation) (news []record.Observation, leaders []Leadership) {
	maps.DeleteFunc(m.last, func(node string, _ record.Observation) bool {
		return !slices.ContainsFunc(round, func(o record.Observation) bool { return o.Node == node })
	})
	m.snapshots.Observe(round)
	diverging := m.newlyDiverged(round)
	for _, o := range round {
		before, known := m.last[o.Node]
		m.last[o.Node], m.committed = o, max(m.committed, o.Commit)
		if o.Error == "" && o.Role != "" && o.Role != roleLeader {
			m.followed[o.Node] = o.Asked
		}
		if o.HashPosition() > 0 {
			m.hashed[o.Node] = true
		}
		if known && !m.reset && !diverging && !o.Restored && same(before, o) {
			continue
		}
		news = append(news, o)
		for _, term := range claimed(o) {
			if !m.led[term] {
				m.led[term] = true
				leaders = append(leaders, Leadership{At: o.Time, Node: o.Node, Term: term})
			}
		}
	}
	m.reset = false
	slices.SortStableFunc(leaders, func(a, b Leadership) int { return cmp.Compare(a.Term, b.Term) })
	return news, leaders
}

// newlyDiverged reports whether two nodes of a round have different hashes at the same position, and that is news for
// one of them. The round must then be recorded, since a snapshot or a later write may erase the difference.
func (m *monitor) newlyDiverged(round []record.Observation) (news bool) {
	for _, o := range round {
		position := o.HashPosition()
		contradicts := func(other record.Observation) bool {
			return other.HashPosition() == position && other.State != o.State
		}
		if position > 0 && !m.diverged[o.Node] && slices.ContainsFunc(round, contradicts) {
			m.diverged[o.Node], news = true, true
		}
	}
	return news
}

// forget makes every response of the next round count as a change.
func (m *monitor) forget() { m.reset = true }

// same reports whether two responses of a node describe the same state, ignoring log indexes.
func same(a, b record.Observation) bool {
	if a.Error != "" || b.Error != "" {
		return a.Error != "" && b.Error != "" &&
			strings.HasPrefix(a.Error, history.ErrorImpossible) == strings.HasPrefix(b.Error, history.ErrorImpossible)
	}
	return a.Role == b.Role && a.Term == b.Term && a.Leader == b.Leader && a.Vote == b.Vote && a.Unsaved == b.Unsaved &&
		a.Wiped == b.Wiped && slices.Equal(a.Reigns, b.Reigns) && slices.Equal(a.Of, b.Of) && a.Address == b.Address &&
		a.Server == b.Server && a.Rival == b.Rival
}

// claimed returns the terms in which a node reports that it is or was the leader.
func claimed(o record.Observation) []uint64 {
	var terms []uint64
	for _, led := range o.Reigns {
		terms = append(terms, led.Term)
	}
	if o.Role == roleLeader && o.Term > 0 && !slices.Contains(terms, o.Term) {
		terms = append(terms, o.Term)
	}
	return terms
}

// leaders returns the nodes that claim to be leader, with the highest term last.
func leaders(round []record.Observation) (names []string) {
	leading := slices.DeleteFunc(slices.Clone(round), func(o record.Observation) bool { return o.Role != roleLeader })
	slices.SortStableFunc(leading, func(a, b record.Observation) int { return cmp.Compare(a.Term, b.Term) })
	for _, o := range leading {
		names = append(names, o.Node)
	}
	return names
}

// leader returns the leader with the highest term in the latest responses.
func (m *monitor) leader() (node string, term uint64) {
	for _, o := range m.last {
		if o.Role == roleLeader && (o.Term > term || node == "") {
			node, term = o.Node, o.Term
		}
	}
	return node, term
}

// unresponsive returns a message about a node that did not respond. It is the only check for systems
// whose nodes do not report a leader.
func unresponsive(round []record.Observation) shortfall {
	if len(round) == 0 {
		return shortfall{text: "no node has been queried yet"}
	}
	for _, o := range round {
		if o.Error != "" {
			return shortfall{fmt.Sprintf("%s does not respond: %s", o.Node, o.Error), []string{o.Node}}
		}
	}
	return shortfall{}
}

// disagreement returns why the nodes do not agree on a leader yet. All nodes, including the leader,
// must name the same leader in the same term.
func disagreement(round []record.Observation) shortfall {
	if why := unresponsive(round); !why.none() {
		return why
	}
	if shards := ledShards(round); len(shards) > 0 {
		return shardDisagreement(round, shards)
	}
	first := round[0]
	for _, o := range round {
		switch {
		case o.Leader == "":
			return shortfall{fmt.Sprintf("%s knows no leader in term %d", o.Node, o.Term), []string{o.Node}}
		case o.Leader != first.Leader || o.Term != first.Term:
			return shortfall{fmt.Sprintf("%s follows %s in term %d, but %s follows %s in term %d",
				first.Node, first.Leader, first.Term, o.Node, o.Leader, o.Term),
				[]string{first.Node, first.Leader, o.Node, o.Leader}}
		}
	}
	if !slices.Contains(leaders(round), first.Leader) {
		return shortfall{fmt.Sprintf("all nodes follow %s, which is not the leader", first.Leader), []string{first.Leader}}
	}
	return shortfall{}
}
