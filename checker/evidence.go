package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
	"coup/history/membership"
)

// Never is the time of something that did not happen.
const Never = history.Never

// Evidence is everything that a run recorded. All times are relative to the start of the run.
type Evidence struct {
	Ops          []history.Op
	Faults       []Fault // in order of start time
	Plan         []Plan  // one per planned fault type
	Observations []Observation
	Timeline     Timeline
	Looks        []Look // reads of data that earlier runs left on the same nodes
	// Actions is the result of checking the nodes' action logs, or nil if they kept none.
	Actions *Finding
	// Stalls are the periods in which coup's own process got no CPU time, as on an overloaded machine. What clients
	// observed then says little about the nodes.
	Stalls []Span
	Jumps  []Jump // jumps of the machine's clock
	// Findings are problems that the runner detected and that no other record shows, such as a node crash or an
	// interrupt.
	Findings []Reason
	// Problems describes harness errors, one sentence each. If there are any, the record cannot be trusted.
	Problems []string
	// Damage describes parts of the record that a killed run left truncated or that were lost later, one sentence each.
	Damage []string
	// Changed describes files that were modified after the run, one sentence each.
	Changed []string
	// UnderWay is true if the run is still in progress.
	UnderWay bool
	// Scope holds the parts of the verdict's scope that the other evidence does not show: Background, Skipped, Notes,
	// and the sizes to which clients padded values: MinValueSize for all of them, MaxValueSize for the largest.
	Scope Scope

	split []keyOps // cache of Ops grouped by key; may be nil
}

// keys returns the operations grouped by key.
func (e Evidence) keys() []keyOps {
	if e.split != nil {
		return e.split
	}
	return byKey(e.Ops)
}

// whole reports whether the record is complete. An incomplete record may lack a required success or the healing of a
// fault.
func (e Evidence) whole() bool { return e.Timeline.End > 0 && len(e.Damage) == 0 }

// healed returns the time by which the workload had ended and the last fault was healed. Healing may outlast the
// workload.
func (e Evidence) healed() time.Duration {
	healed := e.Timeline.Quiet
	for _, f := range e.Faults {
		if f.Attempt != Skipped && f.Cleared != Never {
			healed = max(healed, f.Cleared)
		}
	}
	return healed
}

// stalled returns how long coup itself was stalled within a span.
func (e Evidence) stalled(within Span) (sum time.Duration) {
	for _, s := range e.Stalls {
		sum += max(0, min(s.To, within.To)-max(s.From, within.From))
	}
	return sum
}

// A Span is an interval of time within a run.
type Span struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
}

// Length returns the duration of the span.
func (s Span) Length() time.Duration { return s.To - s.From }

// A Timeline holds the start time of each phase of a run. Zero means that the phase was never reached.
type Timeline struct {
	Load  time.Duration `json:"load"`  // the workload starts, with a warm-up before the first fault
	Quiet time.Duration `json:"quiet"` // the workload has ended and all faults are healed
	// Again is when clients resumed, to continue until each operation type had worked since the last fault. It is 0 in
	// older records.
	Again time.Duration `json:"again,omitempty"`
	Final time.Duration `json:"final"` // the final reads start
	End   time.Duration `json:"end"`
}

// A Plan describes the planned injections of one fault type.
type Plan struct {
	Fault       string `json:"fault"`
	Count       int    `json:"count"`        // number of planned injections
	KeepsQuorum bool   `json:"keeps_quorum"` // operations must keep succeeding while it is active
	// Joint is true if the fault must kill or partition a leader during a joint membership change.
	Joint bool `json:"joint,omitempty"`
	// Optional means that an adaptive schedule chose from this fault type but did not have to inject it. Count is 0.
	Optional bool `json:"optional,omitempty"`
}

// An Attempt is the result of trying to inject a fault.
type Attempt string

// The results of an injection.
const (
	Installed     Attempt = "installed"     // verified to be active
	Skipped       Attempt = "skipped"       // nothing was done
	Indeterminate Attempt = "indeterminate" // something was done, but could not be verified
)

// A Healing is the result of trying to heal a fault.
type Healing string

// The results of healing.
const (
	Healed    Healing = "healed"     // verified to be gone
	NotHealed Healing = "not-healed" // still active, or not verified to be gone
	Unhealed  Healing = "unhealed"   // never attempted, because the run ended early
)

// A Fault records one injection, from the attempt to inject it until it is verified to be healed.
type Fault struct {
	ID      int
	Name    string
	Class   string // faults of the same class never overlap; empty if unknown
	Targets []string
	Of      string // the shard whose leader it targeted; empty if there is a single leader
	Attempt Attempt
	Healing Healing       // also Unhealed if nothing was injected
	Reason  string        // why it was skipped, is indeterminate or did not heal
	Breach  string        // forbidden behavior that a node showed during the fault; empty if none
	Joint   *JointChanges // nil if it makes no joint changes
	// Brief means that the schedule healed it without waiting for clients, so its window need not contain operations.
	Brief bool
	// CrashHits are the crash points at which it stopped a node, including one during the recovery.
	CrashHits []CrashHit

	// The following fields describe the fault's effect on the cluster while it is active. They err toward overstating
	// it.
	Down    []string // nodes that may be dead, paused, removed or faulty
	Cut     []Link   // links that are cut or degraded
	Voters  []string // the voters that it installed; nil if it does not change the membership
	Unclear bool     // the effect is unknown
	Halted  []string // nodes that the nemesis verified to be dead or paused from From to To
	Killed  []string // the nodes in Halted that were dead
	Severs  bool     // the links in Cut dropped every packet from From to To

	// StepError is the error of a step that the fault performed while it was active, or empty if no step failed.
	StepError string

	// Did is what was done to the targets, such as "killed". It is set only if the fault's name implies a role, such as
	// leader, and it is unknown whether the targets had that role.
	Did    string
	Lost   string // the unsynced data that its targets lost; empty if unknown
	Missed string // what it did instead, if status reports show that it hit the wrong role; else empty

	Begun   time.Duration // injection began
	From    time.Duration // it was verified to be active
	To      time.Duration // healing began; Never if it did not
	Cleared time.Duration // it was verified to be healed; Never if it was not

	// Membership holds the membership requests that it sent; nil if it records none.
	Membership *membership.History

	Clocks []Clock // clocks that it skewed, or may have skewed
}

// Title returns a short description of the fault and its targets. If it is unknown whether the targets had the role
// that the fault's name implies, Title describes what was done to them instead.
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

// An Observation is a node's response to a status request, or the error if there was none.
type Observation struct {
	Asked time.Duration `json:"asked"` // when the request was sent, since the run began
	Time  time.Duration `json:"time"`  // when the response arrived
	Node  string        `json:"node"`
	Error string        `json:"error,omitempty"` // why there was no response; the status fields are then unset

	Role string `json:"role,omitempty"` // "leader", "follower", "candidate" or "pre-candidate"
	// Of lists the shards that the node leads, if each shard has its own leader. It is empty if there is a single
	// leader.
	Of     []string `json:"of,omitempty"`
	Term   uint64   `json:"term,omitempty"`
	Leader string   `json:"leader,omitempty"` // empty if the node knows no leader
	Vote   string   `json:"vote,omitempty"`   // the node that it voted for in Term; empty if none
	// Unsaved is true if Term and Vote may not be durable yet, and so may be lost in a crash. If Term is also 0, the
	// node reported neither.
	Unsaved bool         `json:"unsaved,omitempty"`
	Commit  uint64       `json:"commit,omitempty"`
	Applied uint64       `json:"applied,omitempty"`
	State   uint64       `json:"state,omitempty"` // hash of the entries applied up to Applied, and of their results
	Reigns  []Leadership `json:"reigns,omitempty"`
	// Wiped counts how often the node's disk has been emptied or rolled back, each time after the node was verified not
	// to be a member. A wiped node legitimately forgets its term, vote and log before it rejoins.
	Wiped int `json:"wiped,omitempty"`
}

// life returns a name for the node's current incarnation, within which it must not forget durable state.
func (o Observation) life() string {
	if o.Wiped == 0 {
		return o.Node
	}
	return fmt.Sprintf("%s, wiped %d times", o.Node, o.Wiped)
}

// tellsTerm reports whether the observation includes the node's term.
func (o Observation) tellsTerm() bool { return o.Error == "" && (o.Term > 0 || !o.Unsaved) }

// noTerms is the summary of the term checkers for a system that does not report terms.
const noTerms = "no node reported its term."

func termless(observations []Observation) bool {
	return !slices.ContainsFunc(observations, func(o Observation) bool { return o.Term > 0 })
}

// A Leadership is a term in which the node's current process was or is the leader.
type Leadership struct {
	Term uint64 `json:"term"`
	Over bool   `json:"over"`
}

// Reign is the former name of [Leadership].
//
// Deprecated: Use [Leadership].
type Reign = Leadership
