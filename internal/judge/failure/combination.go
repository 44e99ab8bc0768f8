package failure

import (
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/format"
	"coup/nemesis"
)

// addCombination adds what a combination has done, which only its heal event records.
func (f *fault) addCombination(heal *nemesis.Event) {
	c := heal.Combination
	f.Combination, f.Links, f.Crashes, f.killedLater = c, heal.Links, heal.Crashes, false
	heal.Processes = c.Killed
	if heal.Connections != nil {
		f.catches = heal.Connections.Catches
	}
}

// scriptedActions returns the actions in the heal event of a round as faults of their own, so that a failure has the
// same cause in a round as after a single fault. The steering's actions are left to its conditions.
func scriptedActions(heal nemesis.Event) (all []*fault) {
	for _, a := range heal.Actions() {
		if a.Actor == nemesis.SteeringActor || len(a.Install.Targets) == 0 {
			continue
		}
		if a.Operation != "" {
			a.Install.Fault = nemesis.UnderLoad.Of(a.Operation)
		}
		for _, f := range joinFaults([]nemesis.Event{a.Install, a.Heal}) {
			if f.Members != nil {
				f.class, f.cause = nemesis.ClassMembership, membershipChange
			}
			all = append(all, f)
		}
	}
	return all
}

// removed returns the member that the fault may have removed as a part of a combination, or "".
func (f *fault) removed() string {
	if f.Combination == nil {
		return ""
	}
	return f.Combination.Removed
}

// operation returns the name of the maintenance operation that the fault performs, or "".
func (f *fault) operation() string {
	if f.Combination != nil {
		return f.Combination.Set().Operation
	}
	return nemesis.Recorded(f.Event).Maintenance()
}

// combinationAction describes a combination, without the final period. The failure itself may have kept coup from
// observing a condition, so it also names the actions that no observation covers.
func (f *fault) combinationAction(s *symptom) string {
	c := f.Combination
	if c.Requested == "" {
		return fmt.Sprintf("A round of concurrent faults began at %s (%s)", format.Time(f.begun), f.Fault)
	}
	name := fmt.Sprintf("(%s=%s)", f.Fault, c.Requested)
	if s.at < c.Peak || len(c.Observed) == 0 {
		text := fmt.Sprintf("%s was the target of a combination from %s", f.names(f.Targets), format.Time(f.begun))
		if actions := f.unobservedActions(nil); len(actions) > 0 {
			text += ", which " + enumerate(actions)
		}
		return text + " " + name
	}
	var clauses []string
	for _, o := range c.Observed {
		clauses = append(clauses, o.Evidence)
	}
	text := fmt.Sprintf("At %s, %s %s", format.Time(c.Peak), enumerate(clauses), name)
	if actions := f.unobservedActions(c.Reached()); len(actions) > 0 {
		text += ". The fault also " + enumerate(actions)
	}
	return text
}

// unobservedActions returns what a combination has done to cause conditions other than the observed ones.
func (f *fault) unobservedActions(observed []nemesis.Condition) (actions []string) {
	requested := f.Combination.Set().Conditions
	add := func(c nemesis.Condition, done bool, action string) {
		if done && slices.Contains(requested, c) && !slices.Contains(observed, c) {
			actions = append(actions, action)
		}
	}
	sparesTarget := func(l cluster.Link) bool {
		return !slices.Contains(f.Targets, l.From) && !slices.Contains(f.Targets, l.To)
	}
	add(nemesis.Lagging, len(f.Links) > 0, "partitioned "+strings.Join(f.Targets, ", "))
	add(nemesis.Reconfigured, f.removed() != "", "asked to remove the member "+f.removed())
	add(nemesis.MidElection, slices.ContainsFunc(f.Links, sparesTarget), "partitioned all nodes to force an election")
	add(nemesis.Restarted, len(f.killed) > 0, "restarted "+strings.Join(f.killed, ", "))
	add(nemesis.InMaintenance, len(f.maintained()) > 0, "ran "+f.operation()+" on "+strings.Join(f.maintained(), ", "))
	return actions
}

// enumerate joins clauses, as in "a, b, and c".
func enumerate(clauses []string) string {
	last := len(clauses) - 1
	if last == 0 {
		return clauses[0]
	}
	return strings.Join(clauses[:last], ", ") + ", and " + clauses[last]
}
