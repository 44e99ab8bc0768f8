// Package actions flattens the faults of a run into one list of what coup did to which node. Its readers need not know
// whether an action was a single fault, or a part of a script, a reconfiguration or maintenance.
package actions

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// An Action is one thing that coup did.
type Action struct {
	Name    string // such as "split" or "remove"
	Within  string // the fault of which it is a part; empty if it is a fault by itself
	FaultID int
	Nodes   []string // those that it acted on; empty for the whole cluster
	Detail  string   // its effect or its outcome; may be empty
	// Begun and Cleared enclose it, and it was proven active from From to To. The ends are record.Never if it lasted.
	Begun, From, To, Cleared time.Duration
	Proven                   bool
	// Request means that it is an admin request, which has a response instead of a healing.
	Request bool
	Refused bool // it is a membership request that certainly had no effect
	// EndUnknown means that its healing was not recorded, so that To and Cleared are upper bounds.
	EndUnknown bool

	Killed, Paused []string
	Links          []record.Link // those that it disturbed
	Severs         bool          // they dropped every packet
	LinksAtTimes   []record.Link // others that it may have cut in one of its stages
	Caught         []record.Link // those on which it held or reset single connections
}

// Title returns text such as "split n1 n2".
func (a Action) Title() string { return strings.TrimSpace(a.Name + " " + strings.Join(a.Nodes, " ")) }

// Isolates reports whether it disturbed the links from a node to all others whose links it disturbed. Nodes that had
// left the cluster or had yet to join it are not among those.
func (a Action) Isolates(node string) bool {
	intact := func(to string) bool { return to != node && !slices.Contains(a.Links, record.Link{From: node, To: to}) }
	return len(a.Links) > 0 && !slices.ContainsFunc(ends(a.Links), intact)
}

// String returns the title with the details.
func (a Action) String() string {
	if a.Detail == "" {
		return a.Title()
	}
	return a.Title() + " (" + a.Detail + ")"
}

// Of returns the actions of a run in the order of their beginning. It refines the list from which excuses are derived.
func Of(e record.Evidence) (all []Action) {
	faults := slices.Concat(e.FirstStart, e.Faults)
	for _, f := range faults {
		for _, action := range f.Journal {
			all = append(all, whole(action))
		}
	}
	for _, f := range record.ByAction(faults) {
		if f.Attempt == record.Skipped {
			continue
		}
		for _, part := range f.Parts {
			all = append(all, whole(part))
		}
		var failures []Action
		if f.Parts == nil { // otherwise those include them
			failures = leaderFailures(f, e.Observations)
		}
		parts := slices.Concat(requests(f), failures, maintenance(f))
		for _, part := range slices.Concat(parts, quorumTest(f, e.Observations)) {
			part.FaultID = f.ID
			part.Within = f.Name
			all = append(all, part)
		}
		if f.Parts == nil && (len(parts) == 0 || (f.Membership == nil || holdsChange(f)) && !f.Routine) {
			all = append(all, whole(f))
		}
	}
	slices.SortStableFunc(all, func(a, b Action) int { return cmp.Compare(a.Begun, b.Begun) })
	return all
}

// holdsChange reports whether a fault with membership requests is more than those: a state that lasts between them.
func holdsChange(f record.Fault) bool {
	fault, known := catalogue.Find(f.Name)
	if !known { // the step of a recipe
		return f.Voters != nil
	}
	return !fault.Races && !player.RecordsActions(fault)
}

func whole(f record.Fault) Action {
	a := Action{Name: cmp.Or(f.Action, f.Name), FaultID: f.ID, Nodes: f.Targets, Begun: f.Begun,
		From: f.From, To: f.To, Cleared: f.Cleared, Proven: f.Attempt == record.Installed, Killed: f.Killed,
		Paused: nemesis.Without(f.Halted, f.Killed...), Links: f.Cut, Severs: f.Severs, Caught: f.Caught,
		LinksAtTimes: f.CutAtTimes}
	if len(a.Nodes) == 0 && f.Action != "" { // a script chooses links, and not always a side
		a.Nodes = hubs(f.Cut)
	}
	if f.Action != "" {
		a.Within = f.Name
	}
	if f.Action != "" && len(f.Caught) > 0 { // the script's target need not be among the receivers
		a.Nodes = receivers(f.Caught)
	}
	var details []string
	add := func(prefix, text string) {
		if text != "" {
			details = append(details, prefix+text)
		}
	}
	fault, _ := catalogue.Find(f.Name)
	if player.RecordsActions(fault) && !f.Custom && f.Action == "" && f.Healing == record.Unhealed {
		a.Nodes = nil
		add("", "a script, whose actions are recorded only when it ends")
	}
	if f.Did != "" {
		add("", f.Title())
	}
	add("shard ", f.Of)
	if f.Severs {
		add("cuts ", describeLinks(f.Cut))
	} else {
		add("disturbs ", describeLinks(f.Cut))
	}
	add("at times also ", describeLinks(f.CutAtTimes))
	add("some connections ", describeLinks(f.Caught))
	for _, hit := range f.CrashHits {
		add("at ", "`"+hit.Point+"`")
	}
	add("lost ", f.Lost)
	add("first restarts ", strings.Join(slices.Concat(f.TriggerKills, f.RestartedFirst), " "))
	add("restarts ", strings.Join(f.Restarted, " "))
	add("voters ", strings.Join(f.Voters, " "))
	add("", f.Missed)
	if !a.Proven {
		add("", "not proven active")
	}
	add("", f.Reason)
	a.Detail = strings.Join(details, "; ")
	return a
}

func receivers(links []record.Link) (nodes []string) {
	for _, l := range links {
		nodes = append(nodes, l.To)
	}
	slices.Sort(nodes)
	return nemesis.Without(slices.Compact(nodes), cluster.Clients)
}

func request(name, node, outcome string, during record.Span) Action {
	return Action{Name: name, Nodes: strings.Fields(node), Detail: outcome, Begun: during.From, From: during.From,
		To: during.To, Cleared: during.To, Proven: true, Request: true}
}

func requests(f record.Fault) (all []Action) {
	for _, r := range cmp.Or(f.Membership, new(membership.History)).Requests {
		if r.Op != membership.List {
			outcome := "sent to " + cmp.Or(r.Node, r.Member) + ": " + r.Outcome()
			a := request(string(r.Op), r.Member, outcome, record.Span{From: r.Invoke, To: r.Return})
			a.Refused = r.Result == membership.Refused
			all = append(all, a)
		}
	}
	return all
}

// maintenance returns the calls of a maintenance operation. Repeated calls with the same outcome are one action.
func maintenance(f record.Fault) (all []Action) {
	latest := map[string]int{}
	for _, c := range f.Maintenance {
		outcome := "ok"
		if !c.Succeeded {
			outcome = cmp.Or(c.Error, "failed")
		}
		if i, seen := latest[c.Node]; seen && all[i].Detail == outcome {
			all[i].To = c.To
			all[i].Cleared = c.To
			continue
		}
		latest[c.Node] = len(all)
		all = append(all, request(cmp.Or(c.Operation, f.Action), c.Node, outcome, c.Span))
	}
	return all
}

// QuorumTest is the name of the partition that tests whether a membership change had an effect.
const QuorumTest = "quorum-test"

// quorumTest returns the partition with which a fault has tested its membership change, if there was one.
func quorumTest(f record.Fault, observations []record.Observation) []Action {
	during := f.Isolation
	if during.Length() <= 0 {
		return nil
	}
	a := Action{Name: QuorumTest, Begun: during.From, From: during.From, To: during.To, Cleared: during.To,
		Proven: true, Detail: "isolates some nodes; which ones was not recorded"}
	if f.QuorumConnected != nil {
		a.Nodes = nemesis.Without(f.QuorumVoters, f.QuorumConnected...)
		a.Severs = true
		a.Detail = "isolates all but " + strings.Join(f.QuorumConnected, " ") + ", with the voters " +
			strings.Join(f.QuorumVoters, " ")
	}
	rest := observedBy(observations, during.To)
	for _, node := range nemesis.Without(rest, f.QuorumConnected...) {
		rest = nemesis.Without(rest, node)
		a.Links = append(a.Links, between([]string{node}, rest)...)
	}
	return []Action{a}
}

// leaderFailures returns the kills, pauses and partitions during a reconfiguration.
func leaderFailures(f record.Fault, observations []record.Observation) (all []Action) {
	for _, failure := range cmp.Or(f.Membership, new(membership.History)).Failures {
		a := Action{Name: failure.Kind, Nodes: strings.Fields(failure.Node + " " + failure.With), Detail: failure.Title(),
			Begun: failure.Start, From: failure.End, To: failure.Healing, Cleared: failure.Healed, Proven: true}
		switch failure.Kind {
		case "killed":
			a.Name = "kill"
			a.Killed = a.Nodes
		case "paused":
			a.Name = "pause"
			a.Paused = a.Nodes
		case "partitioned":
			a.Name = "partition"
			a.Severs = true
			a.Links = between(a.Nodes, observedBy(observations, f.Cleared))
		}
		if failure.Healed == 0 {
			a.EndUnknown = true
			a.To = min(f.Cleared, firstRecovery(a, failure.Node, observations))
			a.Cleared = a.To
		}
		all = append(all, a)
		if failure.Cut.Side != "" {
			all = append(all, partitionsAround(a, failure.Cut, observedBy(observations, f.Cleared))...)
		}
	}
	return all
}

// StarPartition is the name of a partition in which the other nodes can reach only the one that it names.
const StarPartition = "star-partition"

// partitionsAround returns the partition before a leader's failure, and the one that then lets only one node win.
func partitionsAround(failure Action, c membership.Cut, nodes []string) []Action {
	side := strings.Fields(c.Side)
	before := Action{Name: "partition", Nodes: side, Detail: "from all others, until the leader fails; not probed",
		Begun: c.Start, From: c.Start, To: c.End, Cleared: c.End, Severs: true, Links: between(side, nodes)}
	if c.Favored == "" {
		return []Action{before}
	}
	after := Action{Name: StarPartition, Nodes: []string{c.Favored},
		Detail: "all others can reach only this node, so only it can be elected",
		Begun:  c.End, From: c.End, To: failure.To, Cleared: failure.Cleared, EndUnknown: failure.EndUnknown,
		Proven: true, Severs: true}
	others := nemesis.Without(nodes, c.Favored)
	for i := range others {
		after.Links = append(after.Links, between(others[i:i+1], others[i+1:])...)
	}
	return []Action{before, after}
}

// firstRecovery returns when a node first showed that an action on it was over, or record.Never.
func firstRecovery(a Action, node string, observations []record.Observation) time.Duration {
	first := record.Never
	for _, o := range observations {
		reconnected := o.Leader != "" && !slices.Contains(a.Nodes, o.Leader)
		if o.Node == node && o.Asked > a.From && o.Error == "" && (!a.Severs || reconnected) {
			first = min(first, o.Time)
		}
	}
	return first
}

// observedBy returns the nodes that were asked for their status until a time.
func observedBy(observations []record.Observation, until time.Duration) (nodes []string) {
	for _, o := range observations {
		if o.Asked <= until && !slices.Contains(nodes, o.Node) {
			nodes = append(nodes, o.Node)
		}
	}
	return nodes
}
