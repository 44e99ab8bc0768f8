package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/nemesis"
)

// aim finds out whether the faults that are for a leader, or for a follower, hit one: by whom the nodes named when the
// fault chose its targets, and by what they said of themselves.
func aim(faults []checker.Fault, events []nemesis.Event, observations []checker.Observation) {
	for i := range faults {
		f := &faults[i]
		at := slices.IndexFunc(events, func(e nemesis.Event) bool { return e.ID == f.ID && e.Phase == nemesis.Install })
		if c := events[at].CrashPoint; c != nil {
			f.Missed = c.Missed
		}
		role := nemesis.RoleOf(events[at])
		if role.Is == "" || f.Attempt == checker.Skipped || len(f.Targets) == 0 {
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

// Missed reports whether a fault hit another node than it should, by the event of its beginning and what the nodes have
// said since the run began.
func Missed(install nemesis.Event, observations []checker.Observation) bool {
	faults := []checker.Fault{Installed(install)}
	aim(faults, []nemesis.Event{install}, observations)
	return faults[0].Missed != ""
}

// leadership is a time in which a node said that it led.
type leadership struct {
	node     string
	term     uint64 // 0 where the system has none
	from, to time.Duration
}

// leadersAt are the leaderships within a time.
func leadersAt(observations []checker.Observation, from, to time.Duration) (all []leadership) {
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

// settled is how long after a fault a leader must go on, and no later term be heard of, to be surely the one who led
// before it.
const settled = time.Second

// alone is the node that led before a fault and went on to, so that nobody else can have led then; empty for none.
func alone(all []leadership, observations []checker.Observation, installed time.Duration) string {
	until := installed + settled
	for _, l := range all {
		later := func(o checker.Observation) bool { return o.Asked < until && o.Term > l.term }
		if len(all) == 1 && l.to > until && !slices.ContainsFunc(observations, later) {
			return l.node
		}
	}
	return ""
}
