package judge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// aim sets Missed on each fault that was meant for a leader or a follower and hit a node in the other role. It uses the
// leaders that the nodes reported when the fault chose its targets, and the recorded status observations. It also sets
// Missed on each fault that reports itself as untested.
func aim(faults []record.Fault, events []nemesis.Event, observations []record.Observation) {
	untestedAtHealing := map[int]string{} // by ID
	for _, e := range events {
		if e.Phase == nemesis.Heal && e.Untested != "" {
			untestedAtHealing[e.ID] = e.Untested
		}
	}
	for i := range faults {
		f := &faults[i]
		at := slices.IndexFunc(events, func(e nemesis.Event) bool { return e.ID == f.ID && e.Phase == nemesis.Install })
		f.Missed = events[at].Untested
		if c := events[at].CrashPoint; c != nil {
			f.Missed = c.Missed
		}
		f.Missed = cmp.Or(f.Missed, untestedAtHealing[f.ID])
		role := catalogue.RoleOf(events[at])
		if role.Is == "" || f.Attempt == record.Skipped || len(f.Targets) == 0 {
			continue
		}
		leaders := events[at].Led()
		if all := leadersAt(observations, f.Begun, f.From); len(all) > 0 {
			f.Did = ""
			if sure := alone(all, observations, f.From); sure != "" {
				leaders = []string{sure}
			}
		}
		if len(leaders) == 0 {
			continue
		}
		leader := leaders[len(leaders)-1]
		if hit := slices.Contains(f.Targets, leader); hit != (role.Is == "leader") {
			f.Missed = fmt.Sprintf("%s %s, while %s led", role.Did, strings.Join(f.Targets, " "), leader)
		}
	}
}

// Missed reports whether a fault missed its intended target, given its install event and all observations since the run
// began.
func Missed(install nemesis.Event, observations []record.Observation) bool {
	faults := []record.Fault{Installed(install)}
	aim(faults, []nemesis.Event{install}, observations)
	return faults[0].Missed != ""
}

// A leadership is a period in which a node claimed to be the leader.
type leadership struct {
	node     string
	term     uint64 // 0 if the system has no terms
	from, to time.Duration
}

// leadersAt returns the leaderships that overlap the period from from to to.
func leadersAt(observations []record.Observation, from, to time.Duration) (all []leadership) {
	latest := map[string]int{} // by node
	for _, o := range observations {
		if i, leads := latest[o.Node]; leads {
			if o.Role == "leader" && o.Term == all[i].term {
				continue
			}
			all[i].to = o.Asked
			delete(latest, o.Node)
		}
		if o.Role == "leader" {
			latest[o.Node] = len(all)
			all = append(all, leadership{o.Node, o.Term, o.Time, math.MaxInt64})
		}
	}
	return slices.DeleteFunc(all, func(l leadership) bool { return l.from > to || l.to < from })
}

// settled is how long after a fault a leader must keep leading, with no higher term observed, to prove that it was also
// the leader before the fault.
const settled = time.Second

// alone returns the only node that led before a fault and kept leading afterwards, so that no other node can have been
// the leader. It returns "" if there is no such node.
func alone(all []leadership, observations []record.Observation, installed time.Duration) string {
	until := installed + settled
	for _, l := range all {
		later := func(o record.Observation) bool { return o.Asked < until && o.Term > l.term }
		if len(all) == 1 && l.to > until && !slices.ContainsFunc(observations, later) {
			return l.node
		}
	}
	return ""
}
