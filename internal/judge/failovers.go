package judge

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/judge/actions"
)

// failovers times the failovers that the actions of a run have caused.
type failovers struct {
	record.Evidence
	actions   []actions.Action     // those that were proven, without requests
	elections []record.Observation // the first status of each new leader
}

// lengths returns how long clients waited after each action that took the leader away. It omits the failovers during
// which other actions left no majority, since those say nothing about the system. impacts covers the whole run.
func (f failovers) lengths(impacts []stats.Impact) (all []time.Duration) {
	var waits *stats.Waits
	var covered time.Duration // the end of the last failover
	for _, a := range f.actions {
		if a.Begun < covered || !f.takesLeader(a) {
			continue
		}
		var length time.Duration
		if i := slices.IndexFunc(impacts, func(i stats.Impact) bool { return i.At == a.Begun }); i >= 0 && a.Within == "" {
			length = impacts[i].Recovery
		} else {
			if waits == nil {
				waits = stats.NewWaits(f.Ops)
			}
			if length = waits.Longest(a.Begun, a.From); a.Begun+length > record.LoadPhase(f.Evidence).To {
				continue // the clients had stopped
			}
		}
		if during := (record.Span{From: a.From, To: max(a.From, a.Begun+length)}); f.keepsMajority(a, during) {
			all = append(all, length)
			covered = a.Begun + length
		}
	}
	return all
}

// takesLeader reports whether an action killed, paused or isolated the leader, or disturbed it in another way until
// another node was elected.
func (f failovers) takesLeader(a actions.Action) bool {
	return slices.ContainsFunc(f.responding(a.Begun), func(node string) bool {
		isOther := func(o record.Observation) bool { return o.Node != node }
		if !slices.ContainsFunc(f.Observations, isOther) || !lastSeenLeading(f.Observations, node, a.Begun, a.Begun) {
			return false
		}
		if victim, ok := onlyVictim(a); ok && victim == node || halts(a, node) {
			return true
		}
		hit := slices.Contains(a.Nodes, node) ||
			slices.ContainsFunc(a.Links, func(l record.Link) bool { return l.From == node || l.To == node })
		return hit && len(a.Killed) == 0 && slices.ContainsFunc(f.elections, func(o record.Observation) bool {
			return o.Node != node && a.Begun < o.Time && o.Time <= a.To
		})
	})
}

// keepsMajority reports whether some node could reach a majority throughout the failover that an action caused. The
// loss of a single node always counts, because a system with two nodes may fail over without a majority.
func (f failovers) keepsMajority(cause actions.Action, during record.Span) bool {
	nodes := f.responding(cause.Begun)
	var active []actions.Action
	for i := range f.actions {
		a := &f.actions[i]
		disturbs := len(a.Killed)+len(a.Paused)+len(a.LinksAtTimes) > 0 || a.Severs
		if disturbs && a.Begun <= during.To && (a.To > during.From || a.Begun == cause.Begun) {
			active = append(active, *a)
		}
	}
	if _, single := onlyVictim(cause); single && len(active) == 1 {
		return true
	}
	return slices.ContainsFunc(nodes, func(hub string) bool {
		reached := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
			return slices.ContainsFunc(active, func(a actions.Action) bool { return separates(a, hub, node) })
		})
		return 2*len(reached) > len(nodes)
	})
}

// responding returns the nodes whose last status request before a time had succeeded.
func (f failovers) responding(at time.Duration) (nodes []string) {
	var seen []string
	for i := len(f.Observations) - 1; i >= 0; i-- {
		o := &f.Observations[i]
		if o.Time >= at || slices.Contains(seen, o.Node) {
			continue
		}
		seen = append(seen, o.Node)
		if o.Error == "" {
			nodes = append(nodes, o.Node)
		}
	}
	return nodes
}

func halts(a actions.Action, node string) bool {
	return slices.Contains(a.Killed, node) || slices.Contains(a.Paused, node)
}

// separates reports whether an action may have kept two nodes from exchanging messages.
func separates(a actions.Action, x, y string) bool {
	joins := func(l record.Link) bool { return l == record.Link{From: x, To: y} || l == record.Link{From: y, To: x} }
	cut := a.Severs && slices.ContainsFunc(a.Links, joins) || slices.ContainsFunc(a.LinksAtTimes, joins)
	return halts(a, x) || halts(a, y) || cut
}

// onlyVictim returns the one node that an action killed, paused or isolated.
func onlyVictim(a actions.Action) (node string, ok bool) {
	halted := slices.Concat(a.Killed, a.Paused)
	switch {
	case len(halted) == 1:
		return halted[0], true
	case len(halted) == 0 && len(a.Nodes) == 1:
		return a.Nodes[0], a.Severs && a.Isolates(a.Nodes[0])
	}
	return "", false
}
