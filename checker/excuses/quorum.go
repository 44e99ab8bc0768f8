package excuses

import (
	"math/bits"
	"slices"
	"time"

	"coup/checker/record"
)

// Serving returns the members that can still make progress while all the given faults are active. They are healthy, can
// all reach each other in both directions, and form a majority both of members and of any voter set that a fault has
// installed. Serving returns nil if the faults' records do not prove that such a group exists.
//
// members is the membership without any fault, and may have at most 64 nodes.
func Serving(members []string, together []record.Fault) []string {
	if len(members) == 0 || len(members) > 64 ||
		slices.ContainsFunc(together, func(f record.Fault) bool { return f.Unclear }) {
		return nil
	}
	index := make(map[string]int, len(members))
	for i, id := range members {
		index[id] = i
	}
	healthy := uint64(1)<<len(members) - 1
	connected := slices.Repeat([]uint64{healthy}, len(members)) // bit sets of the peers reachable in both directions
	for _, f := range together {
		for _, id := range f.Down {
			if i, known := index[id]; known {
				healthy &^= 1 << i
			}
		}
		for _, l := range f.Cut {
			from, known := index[l.From]
			if to, also := index[l.To]; known && also {
				connected[from] &^= 1 << to
				connected[to] &^= 1 << from
			}
		}
	}
	var serving []string
	for i, best := 0, largest(connected, 0, healthy); i < len(members); i++ {
		if best&(1<<i) != 0 {
			serving = append(serving, members[i])
		}
	}
	if !majority(serving, members) {
		return nil
	}
	for _, f := range together {
		if f.Voters != nil && !majority(serving, f.Voters) {
			return nil
		}
	}
	return serving
}

// largest returns the largest clique that consists of chosen and a subset of others. Every node in others must be
// connected to all nodes in chosen.
func largest(connected []uint64, chosen, others uint64) uint64 {
	best := chosen
	for others != 0 && bits.OnesCount64(chosen)+bits.OnesCount64(others) > bits.OnesCount64(best) {
		i := bits.TrailingZeros64(others)
		others &^= 1 << i
		if found := largest(connected, chosen|1<<i, others&connected[i]); bits.OnesCount64(found) > bits.OnesCount64(best) {
			best = found
		}
	}
	return best
}

// majority reports whether more than half of the voters are among these nodes.
func majority(nodes, voters []string) bool {
	with := 0
	for _, v := range voters {
		if slices.Contains(nodes, v) {
			with++
		}
	}
	return 2*with > len(voters)
}

// KeepsQuorum reports whether the run planned for the cluster to serve during a fault. Unlike the fault's effect, the
// plan accounts for the size of the cluster and for what the system declares.
func (t *Timeline) KeepsQuorum(f record.Fault) bool {
	if f.SparesLeader { // an action of a script has no plan
		return !t.Limits.Background &&
			Serving(t.Limits.Members, record.ActiveDuring(t.Faults, record.Span{From: f.Begun, To: f.Cleared})) != nil
	}
	return slices.ContainsFunc(t.Plan, func(p record.Plan) bool { return p.Fault == f.Name && p.KeepsQuorum })
}

// lostQuorums returns the periods for which the record does not show a healthy quorum. Each names a fault that may stop
// the cluster by itself, or else the latest one.
func lostQuorums(t *Timeline) (all []record.Excuse) {
	faults, down := t.attempted(), slices.Concat(t.Starts(), t.grantsOf(rulePlanned))
	var times []time.Duration
	for _, f := range faults {
		times = append(times, f.Begun, f.Cleared)
	}
	for _, x := range down {
		times = append(times, x.From, x.To)
	}
	slices.Sort(times)
	times = slices.Compact(times)
	for i := 1; i < len(times); i++ {
		part := record.Span{From: times[i-1], To: times[i]}
		var absent, cause record.Fault
		for _, x := range down {
			if x.From < part.To && x.To > part.From {
				absent.Down = append(absent.Down, x.Node)
			}
		}
		active := record.ActiveDuring(faults, part)
		switch stops := slices.IndexFunc(active, func(f record.Fault) bool { return !t.KeepsQuorum(f) }); {
		case stops >= 0:
			cause = active[stops]
		case len(active) <= 1 && absent.Down == nil, Serving(t.Limits.Members, append(active, absent)) != nil:
			continue
		case len(active) > 0:
			cause = active[len(active)-1]
		}
		if n := len(all); n > 0 && all[n-1].To == part.From && all[n-1].FaultID == cause.ID {
			all[n-1].To = part.To
		} else {
			all = append(all, because(cause, "", part.From, part.To))
		}
	}
	return all
}

// MayLackQuorum reports whether the faults shortly before an incident may have cut its node off from a quorum.
func (t *Timeline) MayLackQuorum(i record.Incident) bool {
	recent := record.ActiveDuring(t.Faults, record.Span{From: i.At - reactionTime, To: i.At + 1})
	return len(recent) > 0 && len(t.Limits.Members) > 1 && !slices.Contains(Serving(t.Limits.Members, recent), i.Node)
}
