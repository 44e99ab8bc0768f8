package proof

import (
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// combined checks the conditions that a combination claims to have observed. The fault acts only in its steps, so its
// heal event has all the evidence.
func (v *verifier) combined() {
	c := v.Combination
	if c == nil {
		v.missing("its conditions were not recorded")
		return
	}
	// The other checks apply to the peak as to the injection of a simple fault.
	peak := verifier{Event: v.Event, history: v.history}
	peak.Outcome = nemesis.Outcome{Links: c.Links, Probes: c.Probes, Processes: c.Killed,
		Connections: &nemesis.Connections{Catches: c.Catches}}
	peak.linksCut()
	for _, condition := range c.Reached() {
		switch condition {
		case nemesis.Lagging, nemesis.MidElection:
			peak.needs(nemesis.OfLinks)
		case nemesis.Restarted:
			peak.needs(nemesis.OfDeath)
		case nemesis.HeldRequest:
			peak.needs(nemesis.OfConnections)
			peak.intercepted(nil)
		case nemesis.Reconfigured:
			if len(c.Voters) == 0 || c.Removed == "" || slices.Contains(c.Voters, c.Removed) {
				v.contradict("the member %q is recorded as removed, but the voters are %v", c.Removed, c.Voters)
			}
		case nemesis.InMaintenance:
			v.needs(nemesis.OfMaintenance)
		}
		if !slices.Contains(c.Set().Conditions, condition) {
			v.contradict("it observed the condition %s, but asked for %s", condition, c.Requested)
		}
	}
	if c.Removed != "" {
		v.restored(nemesis.ClassMembership)
	}
	for node, state := range c.Killed {
		if state.State != "dead" {
			v.contradict("%s is recorded as killed, but its process is %s with pid %d", node, state.State, state.PID)
		}
	}
	v.discrepancies = append(v.discrepancies, peak.discrepancies...)
	for _, a := range v.Actions() {
		v.acted(a, v.installed[v.ID].Start)
	}
}

// acted checks an action of a round, which began at start, like the single fault whose events it has.
func (v *verifier) acted(a nemesis.RoundAction, start time.Duration) {
	if a.Install.Start < start || a.Heal.End < a.Install.Start || a.Heal.End > v.End {
		v.contradict("an action from %s to %s is outside its round", at(a.Install.Start), at(a.Heal.End))
	}
	if a.Install.Result != nemesis.ResultInstalled {
		return // it earns no coverage, and the round's own evidence shows that it is over
	}
	done, undone := verifier{Event: a.Install, history: v.history}, verifier{Event: a.Heal, history: v.history}
	switch {
	case !done.fault().Combines():
		done.install()
		if len(a.Heal.Links) > 0 { // other actions may have kept all of its links cut
			undone.needs(nemesis.OfLinks)
		}
		undone.linksRestored()
		undone.alive(a.Install)
	case a.Install.Connections != nil:
		done.needs(nemesis.OfConnections)
		done.intercepted(nil)
		undone.released(a.Install)
	case a.Install.Members != nil:
		done.membersChanged(nemesis.ClassMembership)
		undone.restored(nemesis.ClassMembership)
	default:
		done.needs(nemesis.OfMaintenance)
	}
	for _, d := range append(done.discrepancies, undone.discrepancies...) {
		v.addDiscrepancy(d.Missing, "in its action at %s, %s", at(a.Install.Start), d.Text)
	}
}

// atPeak returns the install event of a combination with the evidence of its peak, from which healing must return.
func atPeak(installed nemesis.Event, c *nemesis.Combination) nemesis.Event {
	if c != nil {
		installed.Links, installed.Processes = c.Links, c.Killed
		installed.Connections = &nemesis.Connections{Catches: append([]cluster.Catch{}, c.Catches...)}
	}
	return installed
}
