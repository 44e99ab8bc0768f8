package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
)

// restartedBetween reports whether coup started a node that it had killed between two times.
func (r Record) restartedBetween(node string, from, to time.Duration) bool {
	for _, a := range r.Actions {
		if slices.Contains(a.Killed, node) && from < a.To && a.To <= to {
			return true
		}
	}
	return false
}

// keptRunning reports whether a node responded to every status request between two times, and was not killed.
func (r Record) keptRunning(node string, from, to time.Duration) bool {
	seen := r.during(record.Span{From: from, To: to})
	silent := nodesOf(seen, func(o record.Observation) bool { return !responds(o) })
	return slices.Contains(nodesOf(seen, responds), node) && !slices.Contains(silent, node) &&
		!r.restartedBetween(node, from, to)
}

// restartsAfterWrite says that all nodes, or most, were down at once after a write was last seen, and before the
// response that missed it. The write could then survive only on disk.
func restartsAfterWrite(r Record, s Symptom) string {
	if !r.datesWrite(s) {
		return ""
	}
	survived := s.Since // the write still existed then
	m, _ := r.missOf(s)
	for _, op := range m.witnesses {
		survived = max(survived, op.Return)
	}
	// Spare nodes and former members had stopped responding long before.
	running := nodesOf(r.during(record.Span{From: s.Since - 2*recent, To: s.Since}), responds)
	var most []string
	var when time.Duration
	for _, kill := range r.Actions {
		if len(kill.Killed) == 0 || kill.From < survived || kill.From > s.At {
			continue
		}
		down := slices.DeleteFunc(slices.Clone(running), func(node string) bool {
			return !slices.ContainsFunc(r.Actions, func(a actions.Action) bool { return absence(a, node, kill.From) == "down" })
		})
		if len(down) > len(most) {
			most, when = down, kill.From
		}
	}
	if 2*len(most) <= len(running) {
		return ""
	}
	who := fmt.Sprintf("%d of %d nodes were", len(most), len(running))
	switch len(running) {
	case 1:
		who = most[0] + " was"
	case len(most):
		who = "All nodes were"
	}
	return fmt.Sprintf("%s down %s after the missed write.", who, format.Latency(when-s.Since))
}
