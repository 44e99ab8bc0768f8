package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/nemesis"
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

// wipeOfNode says that a node of the symptom had been removed and had lost its data, if that was recent or the node was
// still no member.
func wipeOfNode(r Record, s Symptom) string {
	moment := s.Moment()
	for _, node := range s.Nodes {
		removed, wiped, found := r.lastWipe(node, moment)
		if !found {
			continue
		}
		text := fmt.Sprintf("%s had been removed at %s and restarted with an empty disk", node, format.Time(removed))
		if _, isMember := r.membershipOf(node, moment); !isMember {
			return text + ", and had not been added again."
		}
		if moment-wiped < recent {
			return text + "."
		}
	}
	return ""
}

// lastWipe returns when a node was last removed in order to empty its disk, and when it was first seen afterward.
func (r Record) lastWipe(node string, before time.Duration) (removed, wiped time.Duration, found bool) {
	var count int
	var previous time.Duration
	for _, o := range r.Observations {
		if o.Node == node && o.Wiped > count && o.Asked <= before+pollDelay {
			count = o.Wiped
			previous = wiped
			wiped = o.Time
		}
	}
	// The count also grows if a fault copies the disk or repeats the first start, but no removal precedes that.
	var fault int
	for _, a := range slices.Backward(r.Actions) {
		if a.Begun > wiped || a.Begun < previous || a.Refused || !slices.Contains(a.Nodes, node) {
			continue
		}
		if fault != 0 && a.FaultID != fault {
			break
		}
		fault = a.FaultID
		if slices.Contains([]string{string(membership.Remove), nemesis.RemoveMember, replaceFault}, a.Name) {
			return a.Begun, wiped, count > 0
		}
	}
	return 0, 0, false
}

// replaceFault removes a voter and empties its disk. Older records have neither its requests nor its actions.
const replaceFault = "replace"
