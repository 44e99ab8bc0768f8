package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/format"
	"coup/internal/judge/actions"
)

// A state is a period in which one aspect of a node did not change.
type state struct {
	Node     string
	Class    string // selects its style
	Text     string
	From, To time.Duration
}

// A stateLog builds the states of one aspect from changes in time order.
type stateLog struct {
	all    []state
	latest map[string]int
}

func (l *stateLog) set(node string, at time.Duration, class, text string) {
	if i, seen := l.latest[node]; seen {
		if l.all[i].Text == text {
			return
		}
		l.all[i].To = at
	}
	l.latest[node] = len(l.all)
	l.all = append(l.all, state{node, class, text, at, record.Never})
}

// roleStates returns the roles that the nodes reported.
func roleStates(observations []record.Observation) []state {
	log := stateLog{latest: map[string]int{}}
	for _, o := range observations {
		switch {
		case o.Error != "":
			log.set(o.Node, o.Time, "silent", "no response")
		case o.Role == "leader" && o.Term > 0:
			log.set(o.Node, o.Time, "leader", fmt.Sprint("leads term ", o.Term))
		case o.Role == "leader":
			log.set(o.Node, o.Time, "leader", "leader")
		case o.Role != "" && o.Term > 0: // for most systems, o.Leader is only coup's guess
			log.set(o.Node, o.Time, "role", fmt.Sprint(o.Role, " in term ", o.Term))
		default:
			log.set(o.Node, o.Time, "role", cmp.Or(o.Role, "responds"))
		}
	}
	return log.all
}

// downtimes returns the periods in which nodes were killed or paused, or had exited and not yet responded again.
func downtimes(evidence record.Evidence, done []actions.Action) (all []state) {
	for _, i := range evidence.Incidents {
		if i.Exit == nil {
			continue
		}
		back := respondsAgain(evidence, i.Node, i.At)
		switch {
		case slices.ContainsFunc(all, func(s state) bool { return s.Node == i.Node && s.To == back }):
		case i.Exit.Planned:
			all = append(all, state{i.Node, "down", "planned exit", i.At, back})
		default:
			all = append(all, state{i.Node, "exited", "exited (" + format.Readable(i.Exit.Status) + ")", i.At, back})
		}
	}
	for _, a := range done {
		for _, node := range a.Killed {
			all = append(all, state{node, "down", "down", a.From, min(a.Cleared, respondsAgain(evidence, node, a.To))})
		}
		for _, node := range a.Paused {
			all = append(all, state{node, "down", "paused", a.From, a.To})
		}
	}
	return all
}

// respondsAgain returns when a node first responded to a status request that was sent after a time, or record.Never.
func respondsAgain(evidence record.Evidence, node string, after time.Duration) time.Duration {
	for _, o := range evidence.Observations {
		if o.Node == node && o.Asked > after && o.Error == "" {
			return o.Time
		}
	}
	return record.Never
}

// absent begins the state of a node that is not even a learner.
const absent = "not a member"

// memberStates returns the membership of the nodes, as it was last listed or acknowledged. It is empty if no fault
// changed the membership.
func memberStates(faults []record.Fault, nodes []string) []state {
	const voter, learner = "voter", "learner"
	const joining, leaving = "to become a voter", "to be removed" // after a deferred change
	type change struct {
		Node, Text string
		From       time.Duration
		By         string // the node that listed or acknowledged it; may be empty
	}
	var changes []change
	list := func(at time.Duration, c membership.Config, by string) {
		for _, node := range nodes {
			change := change{Node: node, From: at, Text: absent, By: by}
			if slices.Contains(c.Voters, node) {
				change.Text = voter
			} else if c.Contains(node) {
				change.Text = learner
			}
			changes = append(changes, change)
		}
	}
	results := map[membership.Op]string{membership.Add: voter, membership.Promote: voter, membership.AddLearner: learner,
		membership.Demote: learner, membership.Remove: absent}
	promises := map[membership.Op]string{membership.Add: joining, membership.Remove: leaving}
	for _, f := range record.ByAction(faults) {
		if f.Membership == nil {
			if f.Voters != nil {
				list(f.From, membership.Config{Voters: f.Voters}, "")
			}
		} else {
			list(f.Begun, f.Membership.Initial, "")
			for _, r := range f.Membership.Requests {
				if r.Listed != nil && r.Consistency != membership.Stale {
					list(r.Return, *r.Listed, r.Node)
				} else if r.Result == membership.OK && r.Deferred {
					changes = append(changes, change{Node: r.Member, From: r.Return, Text: promises[r.Op], By: r.Node})
				} else if r.Result == membership.OK && results[r.Op] != "" {
					changes = append(changes, change{Node: r.Member, From: r.Return, Text: results[r.Op], By: r.Node})
				}
			}
		}
		if f.QuorumVoters != nil && f.Membership == nil && f.Isolation.Length() > 0 { // the test may add a member
			list(f.Isolation.From, membership.Config{Voters: f.QuorumVoters}, "")
		}
		if f.HealedVoters != nil {
			list(f.Cleared, membership.Config{Voters: f.HealedVoters}, "")
		} else if f.Membership == nil && f.Voters != nil && f.Healing == record.Healed {
			for _, node := range nodes { // no listing shows the result
				changes = append(changes, change{Node: node, From: f.Cleared})
			}
		}
	}
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Compare(a.From, b.From) })
	log := stateLog{latest: map[string]int{}}
	current := map[string]string{}
	for _, c := range changes {
		if current[c.Node] == c.Text {
			continue
		}
		current[c.Node] = c.Text
		class := "outsider"
		if c.Text == voter || c.Text == leaving {
			class = "voter"
		}
		if c.By != "" {
			c.Text += ", as listed by " + c.By
		}
		log.set(c.Node, c.From, class, c.Text)
	}
	return slices.DeleteFunc(log.all, func(s state) bool { return s.Text == "" })
}

// clusterStates is what the lanes and the selected moment show.
type clusterStates struct {
	Nodes                []string
	Roles, Down, Members []state
	Actions              []actions.Action
}

func statesOf(evidence record.Evidence) clusterStates {
	c := clusterStates{Nodes: nodesOf(evidence.Observations), Actions: actions.Of(evidence)}
	c.Roles = roleStates(evidence.Observations)
	c.Down = downtimes(evidence, c.Actions)
	for _, a := range c.Actions {
		c.Nodes = append(c.Nodes, a.Nodes...)
	}
	for _, s := range c.Down {
		c.Nodes = append(c.Nodes, format.Readable(s.Node))
	}
	slices.SortFunc(c.Nodes, shortFirst)
	c.Nodes = slices.Compact(c.Nodes)
	c.Members = memberStates(evidence.Faults, c.Nodes)
	c.Roles = withStoppedSpares(c.Roles, c.Members)
	return c
}

// withStoppedSpares marks the periods in which a node did not respond while it was no member. coup stops such nodes.
func withStoppedSpares(roles, members []state) (all []state) {
	for _, role := range roles {
		for _, m := range members {
			from, to := max(role.From, m.From), min(role.To, m.To)
			if role.Class != "silent" || m.Node != role.Node || !strings.HasPrefix(m.Text, absent) || from >= to {
				continue
			}
			if role.From < from {
				all = append(all, state{role.Node, role.Class, role.Text, role.From, from})
			}
			all = append(all, state{role.Node, "outsider", "not in use", from, to})
			role.From = to
		}
		if role.From < role.To || role.Class != "silent" {
			all = append(all, role)
		}
	}
	return all
}
