package generator

import (
	"fmt"
	"slices"
	"time"

	"coup/history/membership"
	"coup/nemesis/internal/roles"
	"coup/nemesis/script"
)

// This file writes the steps that change the members.

// other stands in the model for a voter besides the victim. It gets its name when a step first changes its role.
const other = "other"

// changeForms holds the step for each request.
var changeForms = map[membership.Op]script.Form{
	membership.Remove: script.Remove, membership.Add: script.Add, membership.AddLearner: script.AddLearner,
	membership.Promote: script.Promote, membership.Demote: script.Demote, roles.Replace: script.Replace,
}

// members is what an episode assumes about the roles of its nodes. The player checks each step against the real ones.
type members struct {
	roles.Model
	movable []string // the names of the nodes whose roles may change
	learner string   // the name of a spare learner; empty if there is none
	other   string   // the name that other has been given; empty until then
	changed bool     // some step changes a role
}

// name returns the name in the script of a node of the model.
func (m *members) name(node string) string {
	if node == other {
		return m.other
	}
	return node
}

// chooseSpares returns the steps that make new nodes.
func (e *episode) chooseSpares() (forms []script.Form) {
	learns, starts := e.Has(script.AddSpareLearner), e.Has(script.StartSpare)
	switch roll := e.IntN(100); {
	case e.Spares == 0:
		return nil
	case e.Nodes%2 == 0 && roll < 50, !learns && !starts: // an odd number leaves the largest minority no vote to spare
		return slices.Repeat([]script.Form{script.AddSpareVoter}, 1+(e.Spares-1)*(e.Nodes%2))
	case e.Spares > 1 && roll >= 80:
		return []script.Form{script.AddSpareVoter, script.AddSpareVoter}
	case !learns || starts && roll < 25:
		return []script.Form{script.StartSpare}
	case e.Spares > 1 && starts && (e.chance(20) || e.Has(script.Replace) && e.chance(60)):
		return []script.Form{script.AddSpareLearner, script.StartSpare}
	}
	return []script.Form{script.AddSpareLearner}
}

// chooseCast makes the spare nodes, and chooses the victim. A new node is often the victim, since it is the first to be
// wrong about its role.
func (e *episode) chooseCast() {
	spares := e.chooseSpares()
	isSpare := len(spares) > 0 && e.chance(45)
	config := membership.Config{Voters: []string{other}}
	e.members.movable = []string{victim, other}
	if !isSpare {
		config.Voters = append(config.Voters, victim)
	}
	for len(config.Voters) < e.Nodes {
		config.Voters = append(config.Voters, fmt.Sprint("voter ", len(config.Voters)))
	}
	nodes := slices.Clone(config.Voters)
	for i, form := range spares {
		name := victim
		if i > 0 || !isSpare {
			name = e.newName("new")
			e.members.movable = append(e.members.movable, name)
		}
		nodes = append(nodes, name)
		e.add(0, script.Step{Form: form, Name: name})
		switch form {
		case script.AddSpareVoter:
			config.Voters = append(config.Voters, name)
		case script.AddSpareLearner:
			config.Learners = append(config.Learners, name)
			e.members.learner = name
		}
	}
	e.members.Model = roles.New(nodes, config)
	if len(spares) > 0 && e.Has(script.Move) && e.chance(12) {
		e.on(0, script.Move, script.Follower)
	}
	if !isSpare {
		e.chooseVictim()
	}
}

// absences holds the faults that keep a node from hearing of a change.
var absences = []kind{
	{form: script.Isolate, weight: 12, add: (*episode).partition},
	{form: script.Crash, weight: 4, add: (*episode).crash},
	{form: script.Pause, weight: 2, add: (*episode).pause},
	{form: script.SlowSyncs, weight: 3, add: (*episode).slowDisk},
}

// changeBehindVictim begins an episode with changes of the members or of the leader, of which the victim usually cannot
// hear. It returns the number of its faults.
func (e *episode) changeBehindVictim() (faults int) {
	possible := slices.DeleteFunc(slices.Clone(absences), func(k kind) bool { return !e.Has(k.form) })
	if len(possible) > 0 && e.chance(85) {
		e.pick(possible).add(e, 0, victim)
		faults++
	}
	at := e.time(time.Millisecond, reactionTime)
	transfers := e.Has(script.Transfer) && e.chance(45)
	if !transfers || e.chance(50) {
		e.changeMembers(at, victim)
		e.kinds = slices.DeleteFunc(e.kinds, func(k kind) bool { return k.form == script.Remove })
		at += e.failovers(0.01, 1)
		faults++
	}
	if transfers {
		e.transfer(at, []string{victim, e.otherFollower(at)}[e.IntN(2)])
		faults++
	}
	return faults
}

// changeMembers adds a few changes, most of which concern a node. Each may be repeated, as by a client that has lost
// the response.
func (e *episode) changeMembers(at time.Duration, node string) {
	m := &e.members
	choice := roles.Choice{Nodes: m.movable, Preferred: victim}
	if e.lasting != "" {
		choice.Away = []string{victim}
	} else if !slices.Contains(m.movable, node) && m.other == "" {
		m.other = node
		choice.Preferred = other
	}
	for op, form := range changeForms {
		if e.Has(form) {
			choice.Ops = append(choice.Ops, op)
		}
	}
	for range e.number(1, 3) {
		next, possible := m.Next(e.Rand, choice)
		if !possible {
			return
		}
		m.Model = m.After(next, membership.OK)
		m.changed = true
		e.change(at, next)
		if next.Op != roles.Replace && e.chance(33) {
			e.change(at, next)
		}
		at += e.failovers(0.01, 1.5)
	}
}

// change adds one request. The leader's part in it is an event too.
func (e *episode) change(at time.Duration, c roles.Step) {
	m := &e.members
	if slices.Contains(c.Nodes(), other) && m.other == "" {
		m.other = e.choose(at, []string{script.Leader, script.Leader, script.Follower}[e.IntN(3)])
	}
	step := script.Step{Form: changeForms[c.Op], Nodes: script.Selector{m.name(c.Nodes()[0])}}
	leader := e.choose(at, script.Leader)
	if c.Op == roles.Replace {
		step.Others = script.Selector{m.name(c.Node)}
	}
	// The moments between the entries of a change are otherwise too short to hit.
	if e.uses(script.SlowSyncs) && e.slowed == "" && !e.excludes(script.SlowSyncs) && e.chance(40) {
		e.slowDisk(at, leader)
	}
	e.add(at, step)
	e.announce(at, m.name(c.Node))
	e.announce(at, leader)
}
