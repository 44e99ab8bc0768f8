// Package script defines fault scripts and their text form, which has one step a line:
//
//	# A deposed leader must not serve stale reads.
//	isolate leader as old
//	wait until leader other than old
//	wait until 10 writes
//	after 300ms: heal
//	require write
//
// A [Script] is plain data. Package nemesis plays it, and docs/guides/scripts.md teaches the language.
package script

import (
	"slices"
	"strings"
	"time"

	"coup/cluster/crashpoint"
)

// A Script is a sequence of steps. A step that changes the cluster returns at once, and its change lasts until another
// step or the end of the script undoes it, so changes overlap.
type Script struct {
	Steps []Step
}

// A Step is one line of a script. Its [Form] says which of the other fields it has.
type Step struct {
	After  time.Duration // the delay between the previous step and this one
	Form   Form
	Nodes  Selector
	Others Selector
	Except Selector      // what Nodes must not select; may be empty
	Name   string        // the name that "as" gives to the step's nodes; may be empty
	Time   time.Duration // how long to wait or to stall; for At, since the start of the script
	Latest time.Duration // the end of a range that begins with Time
	Within time.Duration // the limit of a wait for an event; 0 leaves it to the player
	Count  int           // of writes or snapshots, or a percentage
	Load   string        // one of Loads

	Offset time.Duration // of a clock, or the delay of each fsync
	Rate   float64       // of a clock

	Operation string          // of maintenance
	Point     string          // AnyCall, RareCall, or the name of a crash point
	Mode      crashpoint.Mode // of a crash at that point; empty leaves it to the player
	Skip      int             // how many armed calls pass first
}

// A Form is a kind of step, written as the pattern of its line. Words in capitals stand for the fields of a [Step].
// NODE and OTHER are selectors of one node.
type Form string

// The forms of steps.
const (
	Choose    Form = "choose NODES"
	Isolate   Form = "isolate NODES"
	Partition Form = "partition NODES"
	Cut       Form = "cut NODES from OTHERS"
	Drop      Form = "drop from NODES to OTHERS"
	DropTo    Form = "drop to NODES from OTHERS"
	Separate  Form = "separate NODES"
	Elect     Form = "elect NODE"
	HealAll   Form = "heal"
	Heal      Form = "heal NODES"

	StopClients  Form = "stop clients"
	StartClients Form = "start clients"
	SetLoad      Form = "load LOAD"
	Flood        Form = "flood NODE"
	Fill         Form = "fill NODE"
	WriteLarge   Form = "write COUNT large values to NODE"

	Crash       Form = "crash NODES"
	Terminate   Form = "terminate NODES"
	Start       Form = "start NODES"
	Pause       Form = "pause NODES"
	Resume      Form = "resume NODES"
	CrashAt     Form = "crash NODE at POINT"
	CrashAgain  Form = "then crash at POINT"
	CrashSynced Form = "crash NODES after fsync"
	CrashTorn   Form = "crash NODE during fsync"
	StallAt     Form = "stall NODE at POINT for TIME"

	ShiftClock Form = "shift clock of NODE by OFFSET"
	ScaleClock Form = "scale clock of NODE by RATE"
	SlowSyncs  Form = "delay fsyncs of NODES by DELAY"
	Repair     Form = "repair NODES"

	StartSpare      Form = "start spare node"
	AddSpareVoter   Form = "add spare voter"
	AddSpareLearner Form = "add spare learner"
	Move            Form = "move NODE"

	Remove     Form = "remove NODE"
	Add        Form = "add NODE"
	AddLearner Form = "add NODE without vote"
	Promote    Form = "promote NODE"
	Demote     Form = "demote NODE"
	Replace    Form = "replace NODE with OTHER"
	Race       Form = "race changes of NODES"
	Transfer   Form = "transfer to NODE"

	Expel       Form = "expel NODES"
	Readmit     Form = "readmit"
	Wipe        Form = "wipe NODE"
	CopyFiles   Form = "copy files of NODE"
	RevertFiles Form = "revert files of NODE"

	Hold          Form = "hold NODE"
	HoldTransfer  Form = "hold transfer to NODE"
	LoseResponses Form = "lose responses of NODE"
	Release       Form = "release"

	Maintain        Form = "run OPERATION on NODE"
	MaintainEvery   Form = "run OPERATION on NODES every TIME"
	Queue           Form = "queue OPERATION on NODE"
	StopMaintenance Form = "stop maintenance"
	Call            Form = "call OPERATION on NODES"
	BeginCall       Form = "begin OPERATION on NODES"
	WaitInCall      Form = "wait for COUNT percent of the call"
	WaitForWork     Form = "wait for background work"
	WaitForQuiet    Form = "wait for TIME of quiet disk"

	Wait           Form = "wait TIME"
	WaitBetween    Form = "wait TIME to LATEST"
	At             Form = "at TIME"
	AwaitLeader    Form = "wait until leader other than NODES"
	AwaitLeads     Form = "wait until NODES leads"
	AwaitCatchUp   Form = "wait until NODES caught up"
	AwaitTimeout   Form = "wait until NODES lost the leader"
	AwaitResponse  Form = "wait until NODES responded"
	AwaitSnapshots Form = "wait until NODE took COUNT snapshots"
	AwaitWrites    Form = "wait until COUNT writes"
	AwaitHit       Form = "wait until NODE is hit"

	RequireWrite   Form = "require write"
	RequireCatchUp Form = "require catch-up"
	RequireRemoval Form = "require removal"
)

// Forms lists all forms. A line has the first one that matches it.
var Forms = []Form{Choose, Isolate, Partition, Cut, Drop, DropTo, Separate, Elect, HealAll, Heal, StopClients,
	StartClients, SetLoad, Flood, Fill, WriteLarge, Crash, Terminate, Start, Pause, Resume, CrashAt, CrashAgain,
	CrashSynced, CrashTorn, StallAt, ShiftClock, ScaleClock, SlowSyncs, Repair, StartSpare, AddSpareVoter,
	AddSpareLearner, Move, Remove, Add, AddLearner, Promote, Demote, Replace, Race, Transfer, Expel, Readmit, Wipe,
	CopyFiles, RevertFiles, Hold, HoldTransfer, LoseResponses, Release, Maintain, MaintainEvery, Queue, StopMaintenance,
	Call, BeginCall, WaitInCall, WaitForWork, WaitForQuiet, Wait, WaitBetween, At, AwaitLeader, AwaitLeads, AwaitCatchUp,
	AwaitTimeout, AwaitResponse, AwaitSnapshots, AwaitWrites, AwaitHit, RequireWrite, RequireCatchUp, RequireRemoval}

// The forms that cut links, those that kill nodes, and those that Start, Repair and StopMaintenance undo.
var (
	Partitions  = []Form{Isolate, Partition, Cut, Drop, DropTo, Separate, Elect}
	Crashes     = []Form{Crash, CrashAt, CrashSynced, CrashTorn}
	Exits       = append([]Form{Terminate, Move}, Crashes...)
	Breakages   = []Form{ShiftClock, ScaleClock, SlowSyncs}
	Repetitions = []Form{Maintain, MaintainEvery, Queue}
)

// The forms that make a new node, those that need a cluster without faults, and those that change the members of any.
var (
	Spares       = []Form{StartSpare, AddSpareVoter, AddSpareLearner}
	Preparations = append([]Form{Move}, Spares...)
	Changes      = []Form{Remove, Add, AddLearner, Promote, Demote, Replace, Race, RequireRemoval}
)

// Loads lists the values of [Step.Load].
var Loads = []string{"steady", "burst", "lull", "light", "focus"}

// The values of [Step.Point] that stand for many crash points.
const (
	AnyCall  = "any"  // the next file operation
	RareCall = "rare" // those that are rare in the node's situation
)

func (f Form) words() []string { return strings.Fields(string(f)) }

// Verb returns the first word of the form.
func (f Form) Verb() string { return f.words()[0] }

func (f Form) selects() bool { return strings.Contains(string(f), "NODE") }

func (f Form) makesNode() bool { return slices.Contains(Spares, f) }

// precedesFaults reports whether a step of the form leaves the cluster without a fault.
func (f Form) precedesFaults() bool {
	return slices.Contains(Preparations, f) || f == Choose || f == SetLoad || f == Wait || f == AwaitWrites
}

func (f Form) awaitsEvent() bool {
	return strings.HasPrefix(string(f), "wait until ") || f == CrashSynced
}

func (f Form) elects() bool { return f == AwaitLeader || f == AwaitLeads }

func (f Form) crashesAtPoint() bool { return f == CrashAt || f == CrashAgain }

// Arms reports whether the form arms a crash point.
func (f Form) Arms() bool { return strings.Contains(string(f), "POINT") }

// Has reports whether some step has one of the forms.
func (s Script) Has(forms ...Form) bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return slices.Contains(forms, step.Form) })
}

// Length returns how long the script takes if it waits for all the times and limits that it states.
func (s Script) Length() (length time.Duration) {
	for _, step := range s.Steps {
		length += step.After
		if step.Form == At {
			length = max(length, step.Time)
		} else {
			length += max(step.Time, step.Latest) + step.Within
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
