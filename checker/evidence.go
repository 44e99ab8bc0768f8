package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
	"coup/history/membership"
)

// Never marks what did not happen.
const Never = history.Never

// Evidence is all that a run recorded. Times are since the run began.
type Evidence struct {
	Ops          []history.Op
	Faults       []Fault // in the order of their beginning
	Plan         []Plan  // one for each kind of fault that was planned
	Observations []Observation
	Timeline     Timeline
	Looks        []Look // at what earlier runs left behind on the same nodes
	// Actions are what the nodes' own action logs show; nil where they kept none.
	Actions *Finding
	// Stalls are when the suite's own process got no processor, as a busy machine has it: what clients saw then says
	// little of the nodes.
	Stalls []Span
	Jumps  []Jump // of the machine's clock
	// Findings are what the run itself noticed and no file tells: a node that died by itself, an interrupt.
	Findings []Reason
	// Problems are failures of the suite itself, as sentences: what was recorded is not to be trusted.
	Problems []string
	// Damage are the parts that a killed run left behind cut short, or that were lost since, as sentences.
	Damage []string
	// Changed are the files that are not as the run left them, as sentences.
	Changed []string
	// UnderWay says that the run still goes on.
	UnderWay bool
	// Scope holds the parts of the verdict's scope that the other evidence does not show: Background, Skipped, Notes,
	// and the sizes to which clients padded values: MinValueSize for all of them, MaxValueSize for the largest.
	Scope Scope

	split []keyOps // Ops by key, where that is known
}

// keys are the operations by key.
func (e Evidence) keys() []keyOps {
	if e.split != nil {
		return e.split
	}
	return byKey(e.Ops)
}

// whole reports whether nothing is missing. What is missing may be the success that a cluster owed, or the healing of a
// fault.
func (e Evidence) whole() bool { return e.Timeline.End > 0 && len(e.Damage) == 0 }

// healed is when the workload was over and the last fault was gone: healing may take a while longer than the workload.
func (e Evidence) healed() time.Duration {
	healed := e.Timeline.Quiet
	for _, f := range e.Faults {
		if f.Attempt != Skipped && f.Cleared != Never {
			healed = max(healed, f.Cleared)
		}
	}
	return healed
}

// stalled is for how long the suite itself stood still within a span.
func (e Evidence) stalled(within Span) (sum time.Duration) {
	for _, s := range e.Stalls {
		sum += max(0, min(s.To, within.To)-max(s.From, within.From))
	}
	return sum
}

// Span is a stretch of the run.
type Span struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
}

// Length is how long it is.
func (s Span) Length() time.Duration { return s.To - s.From }

// Timeline says when the phases of a run began. Zero stands for a phase that was never reached.
type Timeline struct {
	Load  time.Duration `json:"load"`  // the workload, warming up before the first fault
	Quiet time.Duration `json:"quiet"` // everything healed, the workload over
	// Again is when clients went on, until each kind of operation had worked since the last fault; 0 in older records.
	Again time.Duration `json:"again,omitempty"`
	Final time.Duration `json:"final"` // final reads
	End   time.Duration `json:"end"`
}

// Plan is what was planned of one kind of fault.
type Plan struct {
	Fault       string `json:"fault"`
	Count       int    `json:"count"`        // how many times it was to be installed
	KeepsQuorum bool   `json:"keeps_quorum"` // operations must go on succeeding while it is in force
	// Joint says that leaders must have been killed or cut off inside joint changes while it was in force.
	Joint bool `json:"joint,omitempty"`
	// Optional means that an adaptive schedule chose from this fault type but did not have to inject it. Count is 0.
	Optional bool `json:"optional,omitempty"`
}

// Attempt is how installing a fault ended.
type Attempt string

// The attempts.
const (
	Installed     Attempt = "installed"     // in force, and proven
	Skipped       Attempt = "skipped"       // nothing was done
	Indeterminate Attempt = "indeterminate" // something was done, but not proven
)

// Healing is how a fault went.
type Healing string

// The healings.
const (
	Healed    Healing = "healed"     // gone, and proven
	NotHealed Healing = "not-healed" // still there, or unproven
	Unhealed  Healing = "unhealed"   // nobody tried: the run was cut short
)

// Fault is one fault, from the attempt to install it to the proof that it is gone.
type Fault struct {
	ID      int
	Name    string
	Class   string // faults of one class never overlap; empty where that is not known
	Targets []string
	Of      string // the part of the data whose leader it was aimed at; empty where one node leads all
	Attempt Attempt
	Healing Healing       // Unhealed, too, where nothing was done
	Reason  string        // why it was skipped, is indeterminate or did not heal
	Breach  string        // what a node was seen to do under it that no node may do; empty for nothing
	Joint   *JointChanges // nil where it counts none
	// Brief means that the schedule healed it without waiting for clients, so its window need not contain operations.
	Brief bool
	// CrashHits are the crash points at which it stopped a node, including one during the recovery.
	CrashHits []CrashHit

	// What it takes of the cluster while it is in force, as it was recorded: more rather than less.
	Down    []string // nodes that it has in its hands: they may be dead, frozen, removed, or wrong
	Cut     []Link   // links that are cut, or bad
	Voters  []string // those that it has made the voters; nil where it changes no members
	Unclear bool     // that cannot be told
	Halted  []string // nodes that were dead or frozen from From to To, by the nemesis' proof
	Killed  []string // those of Halted that were dead
	Severs  bool     // the links in Cut dropped every packet from From to To

	// StepError is why a step failed that the fault took while it was active; empty if none did.
	StepError string

	// to its targets, such as "killed", where nobody knows whether they led as its name says; empty otherwise
	Did    string
	Lost   string // what its targets had not synced, and lost with their power; empty where that is not known
	Missed string // what it did instead of what its name says, as far as nodes told who led; empty where it did not miss

	Begun   time.Duration // installing began
	From    time.Duration // it was proven in force
	To      time.Duration // healing began; Never when it did not
	Cleared time.Duration // it was proven gone; Never when it was not

	// Membership holds the membership requests that it sent; nil if it records none.
	Membership *membership.History

	Clocks []Clock // that it set wrong, or perhaps did
}

// Title names a fault and its targets in few words. Where nobody knows whether they led, as its name says, it tells
// what was done to them.
func (f Fault) Title() string {
	if f.Did != "" {
		return unknownRole(f.Did, strings.Join(f.Targets, ", "))
	}
	title := strings.TrimSpace(f.Name + " " + strings.Join(f.Targets, " "))
	if f.Of != "" {
		title += " (" + f.Of + ")"
	}
	return title
}

func unknownRole(did, whom string) string { return did + " " + whom + "; whether it led is not known" }

// Observation is what a node said of itself, or that it said nothing.
type Observation struct {
	Asked time.Duration `json:"asked"` // when the node was asked, since the run began
	Time  time.Duration `json:"time"`  // when it had answered
	Node  string        `json:"node"`
	Error string        `json:"error,omitempty"` // why there was no answer; nothing below is set then

	Role string `json:"role,omitempty"` // "leader", "follower", "candidate" or "pre-candidate"
	// Of names the parts of the data that a leader leads, where each has a leader of its own; empty where one leads all.
	Of     []string `json:"of,omitempty"`
	Term   uint64   `json:"term,omitempty"`
	Leader string   `json:"leader,omitempty"` // empty when the node knows none
	Vote   string   `json:"vote,omitempty"`   // whom it voted for in Term; empty for nobody
	// Term and Vote may not be on disk yet, and so get lost in a crash; without a Term it said neither
	Unsaved bool         `json:"unsaved,omitempty"`
	Commit  uint64       `json:"commit,omitempty"`
	Applied uint64       `json:"applied,omitempty"`
	State   uint64       `json:"state,omitempty"` // hash of what was applied up to Applied, and of how that ended
	Reigns  []Leadership `json:"reigns,omitempty"`
	// Wiped is how often its disk was emptied or set back so far, after it was proven to be no member any more.
	// Before it joins anew it has forgotten what it promised, as it may.
	Wiped int `json:"wiped,omitempty"`
}

// life names the node as long as it must remember.
func (o Observation) life() string {
	if o.Wiped == 0 {
		return o.Node
	}
	return fmt.Sprintf("%s, wiped %d times", o.Node, o.Wiped)
}

// tellsTerm reports whether the node said in which term it was.
func (o Observation) tellsTerm() bool { return o.Error == "" && (o.Term > 0 || !o.Unsaved) }

// noTerms is what the checkers of terms say where there was none to check: not every system tells.
const noTerms = "no node reported its term."

func termless(observations []Observation) bool {
	return !slices.ContainsFunc(observations, func(o Observation) bool { return o.Term > 0 })
}

// Leadership is a term that the node's process has led.
type Leadership struct {
	Term uint64 `json:"term"`
	Over bool   `json:"over"`
}

// Reign is Leadership.
//
// Deprecated: use Leadership.
type Reign = Leadership
