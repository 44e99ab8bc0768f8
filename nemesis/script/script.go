// Package script defines fault scripts and their text form, which has one step a line:
//
//	# A deposed leader must not serve stale reads.
//	isolate leader as old
//	wait until leader other than old
//	wait until 10 writes
//	heal
//	require write
//
// A [Script] is plain data. Package nemesis plays it, and docs/guides/scripts.md teaches the language.
package script

import (
	"slices"
	"strings"
	"time"
)

// A Script is a sequence of steps. A step that changes the cluster returns at once, and its change lasts until another
// step or the end of the script undoes it, so changes overlap.
type Script struct {
	Steps []Step
}

// A Step is one line of a script. Its [Form] says which of the other fields it has.
type Step struct {
	Form   Form
	Nodes  Selector
	Others Selector
	Name   string        // the name that "as" gives to the step's nodes; may be empty
	Time   time.Duration // how long to wait; for At, since the start of the script
	Within time.Duration // the limit of a wait for an event; 0 leaves it to the player
	Count  int           // of writes
	Load   string        // one of Loads
}

// A Form is a kind of step, written as the pattern of its line. Words in capitals stand for the fields of a [Step].
// NODE is a selector of one node.
type Form string

// The forms of steps.
const (
	Choose    Form = "choose NODES"
	Isolate   Form = "isolate NODES"
	Partition Form = "partition NODES"
	Cut       Form = "cut NODES from OTHERS"
	Drop      Form = "drop from NODES to OTHERS"
	HealAll   Form = "heal"
	Heal      Form = "heal NODES"

	StopClients  Form = "stop clients"
	StartClients Form = "start clients"
	SetLoad      Form = "load LOAD"
	Flood        Form = "flood NODE"
	Fill         Form = "fill NODE"

	Crash  Form = "crash NODES"
	Start  Form = "start NODES"
	Pause  Form = "pause NODES"
	Resume Form = "resume NODES"

	Remove  Form = "remove NODE"
	Add     Form = "add NODE"
	Hold    Form = "hold NODE"
	Release Form = "release"

	Wait         Form = "wait TIME"
	At           Form = "at TIME"
	AwaitLeader  Form = "wait until leader other than NODES"
	AwaitLeads   Form = "wait until NODES leads"
	AwaitCatchUp Form = "wait until NODES caught up"
	AwaitWrites  Form = "wait until COUNT writes"

	RequireWrite   Form = "require write"
	RequireCatchUp Form = "require catch-up"
)

// Forms lists all forms. A line has the first one that matches it.
var Forms = []Form{Choose, Isolate, Partition, Cut, Drop, HealAll, Heal, StopClients, StartClients, SetLoad, Flood,
	Fill, Crash, Start, Pause, Resume, Remove, Add, Hold, Release, Wait, At, AwaitLeader, AwaitLeads,
	AwaitCatchUp, AwaitWrites, RequireWrite, RequireCatchUp}

// Loads lists the values of [Step.Load].
var Loads = []string{"steady", "burst", "lull", "focus"}

func (f Form) words() []string { return strings.Fields(string(f)) }

func (f Form) verb() string { return f.words()[0] }

func (f Form) selects() bool { return strings.Contains(string(f), "NODE") }

func (f Form) awaitsEvent() bool { return strings.HasPrefix(string(f), "wait until ") }

// Has reports whether some step has one of the forms.
func (s Script) Has(forms ...Form) bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return slices.Contains(forms, step.Form) })
}

// Length returns how long the script takes if it waits for all the times and limits that it states.
func (s Script) Length() (length time.Duration) {
	for _, step := range s.Steps {
		if step.Form == At {
			length = max(length, step.Time)
		} else {
			length += step.Time + step.Within
		}
	}
	return length
}

// Size returns the number of steps that do more than choose nodes.
func (s Script) Size() (size int) {
	for _, step := range s.Steps {
		if step.Form != Choose {
			size++
		}
	}
	return size
}

// Without returns a valid script that lacks the steps from index from up to to. A removed step whose name is still in
// use leaves a choice of nodes behind.
func (s Script) Without(from, to int) Script {
	var kept []Step // in reverse
	for i, step := range slices.Backward(s.Steps) {
		used := slices.ContainsFunc(kept, func(later Step) bool { return later.uses(step.Name) })
		if !used {
			step.Name = ""
		}
		if from <= i && i < to {
			step = step.choice()
		}
		if step.Form != Choose || used {
			kept = append(kept, step)
		}
	}
	slices.Reverse(kept)
	return Script{kept}
}

func (s Step) uses(name string) bool {
	return slices.Contains(s.Nodes, name) || slices.Contains(s.Others, name)
}

// choice returns the step that only gives the name that s gives.
func (s Step) choice() Step {
	if s.Form == AwaitLeader || s.Form == AwaitLeads {
		return Step{Form: Choose, Nodes: Selector{Leader}, Name: s.Name}
	}
	return Step{Form: Choose, Nodes: s.Nodes, Name: s.Name}
}
