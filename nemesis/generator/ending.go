package generator

import (
	"cmp"
	"slices"
	"time"

	"coup/nemesis/liveness"
	"coup/nemesis/script"
)

const (
	// A long absence before the tests lets terms grow, and connections time out.
	longAbsence, longestAbsence = 8 * time.Second, 15 * time.Second
	// testsTime is about how long the tests and the healing take.
	testsTime = 5 * time.Second
)

// An ending holds the last steps of an episode.
type ending []script.Step

func (steps *ending) add(form script.Form, nodes ...string) {
	*steps = append(*steps, script.Step{Form: form, Nodes: nodes})
}

// ending tests the cluster as the faults have left it, because any further change could cure it. It then tests a
// smallest majority, which usually needs the victim, and finally all nodes.
func (e *episode) ending() (steps ending) {
	if !e.Has(script.RequireCatchUp) {
		return ending{{Form: script.AwaitCatchUp, Nodes: script.Selector{script.All}, Within: 3 * e.Failover}}
	}
	if e.slowed != "" { // it may have been down at the first attempt
		steps.add(script.Repair, e.slowed)
	}
	if e.lastLoad() != "light" {
		steps = append(steps, script.Step{Form: script.SetLoad, Load: "light"})
	}
	// A node that does not know that it has lost its vote keeps campaigning, and may disrupt the others when it returns.
	campaigns := e.lasting == script.Heal && slices.Contains(e.members.Ousted(), victim)
	if e.lasting != "" && e.chance(3) || campaigns && e.chance(50) {
		steps = append(steps, e.prolongAbsence()...)
	}
	steps.add(script.RequireWrite)
	returned := e.testMajority(&steps)
	steps.add(script.HealAll)
	if e.lasting != "" && e.lasting != script.Heal && !returned {
		steps.add(e.lasting, victim)
	}
	steps.add(script.RequireCatchUp)
	// It has just learned of the changes, perhaps from a snapshot. Restoring the members would repair what it has saved.
	if e.members.changed && e.Has(script.Crash) && e.chance(40) {
		steps.add(script.Crash, victim)
		steps.add(script.Start, victim)
		steps.add(script.RequireCatchUp)
	}
	return steps
}

// prolongAbsence returns a long wait, unless the run would then end before the tests.
func (e *episode) prolongAbsence() []script.Step {
	wait := e.time(longAbsence, longestAbsence)
	if e.Left > 0 && e.length+wait+testsTime > e.Left {
		return nil
	}
	return []script.Step{{Form: script.Wait, Time: wait}}
}

// testMajority partitions all but a smallest majority, and tests that. It reports whether the victim has returned from
// a lasting absence.
func (e *episode) testMajority(steps *ending) (returned bool) {
	m := &e.members
	out := script.Step{Form: script.Partition}
	for _, node := range m.Ousted() { // nodes may still disagree on whether it votes
		out.Nodes = append(out.Nodes, m.name(node))
	}
	losesLeader := m.Margin() > 0 && e.Has(script.Elect)
	switch returned = e.lasting != "" && losesLeader && e.chance(80); {
	case returned: // the leader must not bring the victim up to date before its vote is needed
		out.Nodes = append(out.Nodes, script.Leader)
		out.Except = script.Selector{victim}
	case e.lasting != "" && !slices.Contains(out.Nodes, victim):
		out.Nodes = append(out.Nodes, victim)
	case e.lasting == "" && losesLeader && (e.chance(25) || m.changed && e.chance(40)):
		out.Nodes = append(out.Nodes, script.Leader)
	}
	if m.learner != "" && m.learner != victim && !m.MayVote(m.learner) && e.chance(60) { // it must not count
		out.Nodes = append(out.Nodes, m.learner)
	}
	out.Nodes = append(out.Nodes, script.Minority)
	*steps = append(*steps, out)
	if returned {
		steps.add(e.lasting, victim)
	}
	steps.add(script.RequireCatchUp)
	if e.Spares > 0 && e.chance(20) {
		*steps = append(*steps, script.Step{After: liveness.SilenceTime, Form: script.RequireWrite})
	}
	if e.Spares > 0 && e.Has(script.RequireRemoval) && !e.traps && e.chance(60) {
		steps.add(script.RequireRemoval)
	}
	return returned
}

// lastLoad returns the load that the body leaves, or "" if it sets none.
func (e *episode) lastLoad() (load string) {
	for _, entry := range e.entries {
		load = cmp.Or(entry.Load, load)
	}
	return load
}
