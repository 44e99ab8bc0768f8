package nemesis

import (
	"cmp"
	"slices"
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis/strategy"
)

// A Round is the script of the actors that run concurrently in one injection of [CombinationFault].
type Round struct {
	// Length is the time after which no step begins. It is 0 in the record of a round, so a replay takes all steps.
	Length time.Duration `json:"length_ns,omitempty"`
	Steps  []Step        `json:"steps"`
}

// A StepKind says what a [Step] does.
type StepKind string

// The kinds of steps.
const (
	StepPartition StepKind = "partition" // cut the node off
	StepKill      StepKind = "kill"      // kill it, and restart it
	StepPause     StepKind = "pause"     // pause it, and resume it
	StepCrash     StepKind = "crash"     // only arm it
	StepDepose    StepKind = "depose"    // cut the leader off until it has a successor
	StepElect     StepKind = "elect"     // force an election that only the node can win
	StepRemove    StepKind = "remove"    // remove the node from the members, and add it again
	StepHold      StepKind = "hold"      // hold bytes on its connections, and deliver them later
	StepReset     StepKind = "reset"     // lose responses on its connections
	StepMaintain  StepKind = "maintain"  // repeat a maintenance operation
	StepLoad      StepKind = "load"      // change the rate and the mix of the clients
	StepIdle      StepKind = "idle"      // stop the clients
)

// RankLeader is the [Step.Rank] of the node that leads when the step begins.
const RankLeader = -1

// A Step is one entry in the script of an actor. It makes a change, holds it, and undoes it.
type Step struct {
	Actor string   `json:"actor"` // the steps of one actor do not overlap
	Kind  StepKind `json:"kind"`
	// Rank selects the node. The leader at the start of the round has rank 0, and its followers have the next ones.
	Rank int `json:"rank"`
	// The step begins Wait after the actor's previous one has ended, and at least At after the start of the round.
	Wait time.Duration `json:"wait_ns,omitempty"`
	At   time.Duration `json:"at_ns,omitempty"`
	// Reacts makes Wait count from the next event of another actor instead, such as the return of a node or the end of an
	// election. With SameNode, the node of that event replaces Rank. The record of a round has neither. It has After, the
	// Seed of the step that caused the event, which takes precedence over At while the script has that step.
	Reacts   bool   `json:"reacts,omitempty"`
	SameNode bool   `json:"same_node,omitempty"`
	After    uint64 `json:"after,omitempty"`
	// The change is held for Hold, or until clients have completed Writes writes, unless that is 0. In an election,
	// both count from its end.
	Hold   time.Duration `json:"hold_ns,omitempty"`
	Writes int           `json:"writes,omitempty"`
	// Audit keeps all actors from killing the node afterward, until it has caught up and clients could read from it.
	Audit bool `json:"audit,omitempty"`
	// Crashes are armed one after another: the first at the step's event, and each other at the restart after a hit.
	Crashes []Crash `json:"crashes,omitempty"`

	OneWay    bool          `json:"one_way,omitempty"`   // a partition blocks only what the node sends
	Restart   bool          `json:"restart,omitempty"`   // a partitioned node is killed, and starts before it is reconnected
	Minority  bool          `json:"minority,omitempty"`  // a deposed leader keeps a minority of its followers
	Load      strategy.Load `json:"load,omitempty"`      // of the clients meanwhile; empty for no change
	Operation string        `json:"operation,omitempty"` // of StepMaintain
	Seed      uint64        `json:"seed"`                // of its remaining random choices
}

// A Crash arms a file operation relative to an event.
type Crash struct {
	// Point is the armed call. If it is empty, any call is armed. Rare adds some classes that are rare in the
	// situation, to which Skip does not apply.
	Point string          `json:"point,omitempty"`
	Rare  bool            `json:"rare,omitempty"`
	Skip  int             `json:"skip,omitempty"` // how many armed calls pass first
	Mode  crashpoint.Mode `json:"mode"`           // with Rare, a mode that kills stands for any such mode
}

// A RoundAction is one change that an actor has made to the cluster. It has the events and the evidence of the single
// fault that makes the same change, or else the name [CombinationFault].
type RoundAction struct {
	Actor     string `json:"actor"`
	Operation string `json:"operation,omitempty"` // the maintenance operation that it has repeated
	Install   Event  `json:"install"`
	Heal      Event  `json:"heal"`
}

// SteeringActor is the actor that causes a [ConditionSet].
const SteeringActor = "steering"

func (r *Round) steps() []Step { return cmp.Or(r, new(Round)).Steps }

func (r *Round) has(kinds ...StepKind) bool {
	return slices.ContainsFunc(r.steps(), func(s Step) bool { return slices.Contains(kinds, s.Kind) })
}

// Cause returns the step that [Step.After] refers to, or nil.
func (r *Round) Cause(s Step) *Step {
	if i := slices.IndexFunc(r.steps(), func(other Step) bool { return s.After != 0 && other.Seed == s.After }); i >= 0 {
		return &r.Steps[i]
	}
	return nil
}

// Crashes returns the number of crashes in all steps. r may be nil.
func (r *Round) Crashes() (n int) {
	for _, s := range r.steps() {
		n += len(s.Crashes)
	}
	return n
}

func (r *Round) kills() bool {
	return r.has(StepKill) || r.Crashes() > 0 || slices.ContainsFunc(r.steps(), func(s Step) bool { return s.Restart })
}

// Actors returns the names of the actors, in the order of their first steps. r may be nil.
func (r *Round) Actors() (names []string) {
	for _, s := range r.steps() {
		if !slices.Contains(names, s.Actor) {
			names = append(names, s.Actor)
		}
	}
	return names
}

// LeadUpActions returns the [Outcome.LeadUp] of an install event, with the ID of that event.
func (e Event) LeadUpActions() []RoundAction {
	all := slices.Clone(e.LeadUp)
	for i := range all {
		all[i].Install.ID = e.ID
		all[i].Heal.ID = e.ID
	}
	return slices.DeleteFunc(all, func(a RoundAction) bool { return a.Heal.Result != ResultHealed })
}

// Actions returns the actions that the heal event of a round records. Their events have the ID of the round, and those
// that no actor has undone end like the round.
func (e Event) Actions() []RoundAction {
	all := slices.Clone(cmp.Or(e.Combination, new(Combination)).Actions)
	for i := range all {
		a := &all[i]
		if a.Install.ID, a.Heal.ID = e.ID, e.ID; a.Heal.Result != ResultHealed {
			a.Heal.Start, a.Heal.End = cmp.Or(a.Heal.Start, max(e.Start, a.Install.End)), e.End
			a.Heal.Outcome = Outcome{Result: e.Result, Links: e.Links, Probes: e.Probes, Processes: e.Processes,
				Members: e.Members}
		}
	}
	return slices.DeleteFunc(all, func(a RoundAction) bool { return a.Install.Result == ResultSkipped })
}
