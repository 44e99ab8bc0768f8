package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// earlierReadOfNode says that the node which missed a write had once had it, and whether it restarted in between.
func earlierReadOfNode(r Record, s Symptom) string {
	m, found := r.missOf(s)
	if !found {
		return ""
	}
	node := m.wrong.Node
	earlier := m.lastWitnessAt(node)
	if earlier == nil {
		return ""
	}
	text := fmt.Sprintf("%s went back: it had returned the newer state at %s", node, format.Time(earlier.Return))
	switch {
	case r.restartedBetween(node, earlier.Return, s.At):
		return text + ", before its restart."
	case r.keptRunning(node, earlier.Return, s.At):
		return text + ", and did not restart."
	}
	return text + "."
}

// otherReads says whether the old value that a node returned was its own state or that of several, and whether it
// lasted.
func otherReads(r Record, s Symptom) string {
	if text := laterReads(r, s); text != "" {
		return text
	}
	m, found := r.missOf(s)
	if !found {
		return ""
	}
	if len(m.sharing) > 1 {
		return fmt.Sprintf("%s returned the old value.", format.List(m.sharing))
	}
	var others []string
	for _, op := range m.witnesses {
		isCurrent := op.Invoke < s.At && op.Return > max(s.At-recent, r.lastUpset(op.Node, s.At))
		if op.Node != m.wrong.Node && isCurrent {
			others = withNode(others, op.Node)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return format.List(others) + " had the newer state."
}

// unseenWrite says that an acknowledged write may never have been applied. That it was not read means little if the
// node which missed it may just be behind, so that node must be the leader, or the one that acknowledged it.
func unseenWrite(r Record, s Symptom) string {
	m, found := r.missOf(s)
	if !found || len(m.witnesses) > 0 || !m.missed.F.Changes() {
		return ""
	}
	newest, _ := r.newestLeader(s.At + pollDelay)
	switch m.wrong.Node {
	case m.missed.Node:
		return fmt.Sprintf("%s had acknowledged the missed %s itself, but no read ever showed it.", m.wrong.Node,
			m.missed.F)
	case newest.first.Node:
		return fmt.Sprintf("No read ever showed the missed %s.", m.missed.F)
	}
	return ""
}

// unacknowledgedWrite says that the newer value may never have been committed, so that the node which returned it may
// be the wrong one.
func unacknowledgedWrite(r Record, s Symptom) string {
	m, found := r.missOf(s)
	if !found || m.missed.F != history.Read {
		return ""
	}
	value, _ := m.missed.RegisterValues()
	write := onlyWriteOf(r.register(s.Key), value)
	if write == nil || write.Outcome != history.Info {
		return ""
	}
	var nodes []string
	for _, op := range m.witnesses {
		if held, _ := op.RegisterValues(); held == value {
			nodes = withNode(nodes, op.Node)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	text := "The newer value is that of an unacknowledged write from " + format.Time(write.Invoke)
	if then, led := r.newestLeader(write.Invoke); led {
		text += inTerm(then.first.Term)
	}
	text += ", which only " + format.List(nodes) + " returned"
	if len(nodes) == 1 && r.restartedBetween(nodes[0], write.Invoke, m.witnesses[0].Return) {
		text += ", after its restart"
	}
	return text + "."
}

// laterReads is the part of otherReads that looks at the reads after the wrong one.
func laterReads(r Record, s Symptom) string {
	stale, found := register.FindStaleRead(r.Ops, s.Key, s.At)
	if !found || s.Kind != record.AnomalyMissedWrite && s.Kind != record.AnomalyLostWrite {
		return ""
	}
	node := stale.Read.Node
	switch {
	case slices.Contains(stale.Same, node) && len(stale.Newer) > 0 && !slices.Contains(stale.Newer, node):
		return fmt.Sprintf("Afterward, %s kept returning the old value, and %s returned a newer one.", node,
			format.List(stale.Newer))
	case len(stale.Newer) > 0:
		return fmt.Sprintf("A newer value still existed: %s returned it afterward.", format.List(stale.Newer))
	case stale.Shared():
		return fmt.Sprintf("Afterward, %s returned the old value too, and no node the newer one.", format.List(stale.Same))
	}
	return ""
}

// laterWriteAtNode tells a replica that lacks one write from one that lacks the end of the log. Without a leader, there
// need not be one log.
func laterWriteAtNode(r Record, s Symptom) string {
	m, found := r.missOf(s)
	if _, led := r.newestLeader(s.At); !found || !led || r.laterWrite(m) == nil {
		return ""
	}
	return fmt.Sprintf("Lag does not explain it: %s had returned a later write to another key.", m.wrong.Node)
}

// absenceDuringWrite says that the node which missed a write had been away when it took place, or that such a node was
// elected before it can have had much time to catch up.
func absenceDuringWrite(r Record, s Symptom) string {
	if !r.datesWrite(s) || len(s.Nodes) == 0 {
		return ""
	}
	var text string
	for _, a := range r.Actions {
		if s.Since < a.From || s.Since > a.To {
			continue
		}
		until := min(a.To, s.At) + time.Second
		for _, won := range r.electionsDuring(record.Span{From: s.Since + pollDelay, To: min(until, s.At+pollDelay)}) {
			if how := absence(a, won.Node, s.Since); how != "" {
				return fmt.Sprintf("%s was %s during the missed write, and then won %s.", won.Node, how, termName(won.Term))
			}
		}
		if how := absence(a, s.Nodes[0], s.Since); how != "" {
			text = fmt.Sprintf("%s was %s during the missed write.", s.Nodes[0], how)
		}
	}
	return text
}
