package proof

import (
	"slices"
	"time"

	"coup/nemesis"
)

// combined checks the actions of a script. The fault acts only in its steps, so its heal event has all the evidence.
func (v *verifier) combined() {
	if v.Combination == nil {
		v.missing("its actions were not recorded")
		return
	}
	for _, a := range v.Actions() {
		v.acted(a, v.installed[v.ID].Start)
	}
}

// partsActed checks the actions of a built-in script, and those in the journal. A fault that has overlapped them may
// have seen their new processes.
func (v *verifier) partsActed() {
	all, earlier := v.history, *v.history
	earlier.pids = v.pidsAt[v.ID]
	v.history = &earlier
	for _, a := range v.PartActions() {
		v.acted(a, v.installed[v.ID].Start)
	}
	for _, a := range v.JournalActions() {
		v.journaled(a)
	}
	v.history = all
}

// journaled checks an action in the journal of a fault. The fault's own evidence shows that it is over.
func (v *verifier) journaled(a nemesis.ScriptAction) {
	if a.Install.Result != nemesis.ResultInstalled {
		return
	}
	done, undone := verifier{Event: a.Install, history: v.history}, verifier{Event: a.Heal, history: v.history}
	done.install()
	undone.linksRestored()
	// Another fault may have seen the process that a skipped attempt started.
	if len(a.Heal.Processes) > 0 && a.Install.Start >= v.installed[v.ID].Start {
		undone.alive(a.Install)
	}
	v.addFromAction(a, done, undone)
}

// addFromAction adds what two verifiers have found in the events of an action.
func (v *verifier) addFromAction(a nemesis.ScriptAction, done, undone verifier) {
	for _, d := range append(done.discrepancies, undone.discrepancies...) {
		v.addDiscrepancy(d.Missing, "in its action at %s, %s", at(a.Install.Start), d.Text)
	}
}

// acted checks an action of a script, which began at start, like the single fault whose events it has.
func (v *verifier) acted(a nemesis.ScriptAction, start time.Duration) {
	if a.Install.Start < start || a.Heal.End < a.Install.Start || a.Heal.End > v.End {
		v.contradict("an action from %s to %s is outside its script", at(a.Install.Start), at(a.Heal.End))
	}
	if a.Install.Result != nemesis.ResultInstalled {
		return // it earns no coverage, and the script's own evidence shows that it is over
	}
	done, undone := verifier{Event: a.Install, history: v.history}, verifier{Event: a.Heal, history: v.history}
	switch {
	case a.Operation != "":
		done.needs(nemesis.OfMaintenance)
	case a.Name == nemesis.HoldMessages:
		done.needs(nemesis.OfConnections)
		done.intercepted(nil)
		undone.released(a.Install)
	case a.Name == nemesis.StartSpare:
		done.needs(nemesis.OfDeath)
	case a.ChangesMembers():
		done.rolesChanged(a.Name)
		undone.restored(nemesis.ClassMembership)
	case a.Name == nemesis.TransferLeadership:
		if len(a.Heal.Leaders) == 0 || !slices.Equal(a.Heal.Leaders, a.Install.Targets) {
			done.missing("its target was not seen to lead")
		}
	default:
		done.install()
		if len(a.Heal.Links) > 0 { // other actions may have kept all of its links cut
			undone.needs(nemesis.OfLinks)
		}
		undone.linksRestored()
		undone.alive(a.Install)
		if len(a.Install.Failpoints) > 0 {
			undone.failpointsCleared(undone.fault().Class, a.Install)
		}
	}
	v.addFromAction(a, done, undone)
}

// rolesChanged checks that the listed members are as a script's request, which has a name, leaves them.
func (v *verifier) rolesChanged(name string) {
	if v.Members == nil || len(v.Targets) == 0 {
		v.needs(nemesis.OfMembers)
		return
	}
	votes := func(node string) bool { return slices.Contains(v.Members.Voters, node) }
	first, last := v.Targets[0], v.Targets[len(v.Targets)-1]
	learns := slices.Contains(v.Members.Learners, first)
	shown := votes(last)
	switch name {
	case nemesis.RemoveMember:
		shown = !votes(first) && !learns
	case nemesis.AddLearner, nemesis.DemoteMember:
		shown = learns
	case nemesis.ReplaceMember:
		shown = votes(last) && !votes(first)
	}
	if !shown {
		v.contradict("%s is recorded as changed, but the voters are %v", first, v.Members.Voters)
	}
}
