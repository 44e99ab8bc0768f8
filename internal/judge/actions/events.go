package actions

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"coup/checker/record"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// An Injection holds the recorded events of an action, for readers that need more evidence than an [Action] has.
type Injection struct {
	Name, Within string // as in Action
	Class        string // see nemesis.Fault
	Operation    string // the maintenance that it ran; may be empty
	// Heal is zero if it was not recorded.
	Install, Heal nemesis.Event
	// Opaque means that it stands for several actions, of which only the sum is known.
	Opaque bool
	// Observed holds clauses on the state of the cluster that it helped to cause, which was seen at ObservedAt.
	Observed   []string
	ObservedAt time.Duration
	// Former is the sum of this action and others that has its former cause, or nil. Users have stored that cause.
	Former *Injection
}

// Injections returns the actions in a run's events, in the order of their beginning. A reconfiguration is one of
// them; see [Injection.Steps].
func Injections(events []nemesis.Event) (all []Injection) {
	for _, whole := range pair(events) {
		played := whole.Heal.Combination
		if played == nil {
			all = append(all, whole)
			continue
		}
		sum := sumOf(whole)
		if whole.Heal.Opaque {
			all = append(all, sum)
		}
		var former *Injection
		if whole.Class == nemesis.ClassMembership { // it was one cause before it was a script
			former = &Injection{Name: whole.Name, Class: whole.Class, Install: whole.Install,
				Heal: nemesis.Event{Phase: nemesis.Heal, Start: whole.Heal.Start, End: whole.Heal.End}}
		}
		for _, part := range whole.Heal.Actions() {
			in := InScript(part)
			in.Within = whole.Name
			in.Former = former
			if part.Summarized {
				in.Former = &sum
				in.Observed = sum.Observed
				in.ObservedAt = sum.ObservedAt
			}
			all = append(all, in)
		}
	}
	slices.SortStableFunc(all, func(a, b Injection) int { return cmp.Compare(a.Install.Start, b.Install.Start) })
	return all
}

// pair joins the events of each fault that was not skipped.
func pair(events []nemesis.Event) (all []Injection) {
	index := map[int]int{} // by ID
	for _, e := range events {
		switch i, known := index[e.ID]; {
		case e.Result == nemesis.ResultSkipped:
		case e.Phase == nemesis.Install:
			fault := catalogue.Recorded(e)
			index[e.ID] = len(all)
			all = append(all, Injection{Name: e.Fault, Class: fault.Class,
				Operation: fault.Maintenance, Install: e, Opaque: e.Combination != nil})
		case known:
			all[i].Heal = e
		}
	}
	return all
}

// InScript returns an action of a script.
func InScript(a nemesis.ScriptAction) Injection {
	in := Injection{Name: cmp.Or(a.Operation, a.Name, a.Install.Fault), Operation: a.Operation, Install: a.Install,
		Heal: a.Heal}
	if a.Operation != "" {
		in.Install.Fault = nemesis.UnderLoad.Of(a.Operation)
	}
	if a.ChangesMembers() || a.Name == nemesis.TransferLeadership || a.Name == nemesis.StartSpare {
		in.Class = nemesis.ClassMembership
	}
	in.Class = cmp.Or(in.Class, catalogue.Recorded(in.Install).Class)
	return in
}

// sumOf gives a script the events of a single fault with its gravest effect.
func sumOf(in Injection) Injection {
	summary := cmp.Or(in.Heal.Combination.Summary, new(nemesis.ActionSummary))
	killed := slices.Sorted(maps.Keys(summary.Killed))
	in.Opaque = true
	in.Observed = summary.Observed
	in.ObservedAt = summary.ObservedAt
	in.Operation = summary.Operation
	in.Install.Links = in.Heal.Links
	in.Install.Targets = slices.Concat(in.Install.Targets, nemesis.Without(killed, in.Install.Targets...))
	in.Heal.Processes = summary.Killed
	switch {
	case len(killed) > 0 && in.Heal.Crashes <= 1: // maintenance begins after the first kill
		in.Heal.Maintenance = nil
	case len(killed) > 0:
	case in.Heal.Connections != nil && len(in.Heal.Connections.Catches) > 0:
		in.Install.Connections = in.Heal.Connections
	case summary.Removed != "":
		in.Class = nemesis.ClassMembership
		in.Heal.Untested = ""
	case len(in.Heal.Links) > 0:
		in.Class = nemesis.ClassNetwork
	}
	in.Heal.Crashes = 0
	return in
}

// Label returns text such as "split, in combination".
func (in Injection) Label() string {
	if in.Within == "" {
		return in.Name
	}
	return in.Name + ", in " + in.Within
}

// Steps returns the requests and leader failures of a reconfiguration, in the order of their beginning.
func (in Injection) Steps() []Action {
	f := record.Fault{Membership: in.Install.Membership.Append(in.Heal.Membership), Cleared: record.Never}
	steps := slices.Concat(requests(f), leaderFailures(f, nil))
	slices.SortStableFunc(steps, func(a, b Action) int { return cmp.Compare(a.Begun, b.Begun) })
	return steps
}
