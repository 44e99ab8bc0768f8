// Package nemesis injects faults into a cluster, heals them, and proves both from outside. Each fault is a value in
// the table of registry.go. The package knows environments only through the capabilities of package cluster.
package nemesis

import (
	"context"
	"time"

	"coup/cluster"
	"coup/history/membership"
)

// Installed is a fault in force.
type Installed interface {
	// Heal undoes exactly what was installed, and proves it. Safe to repeat.
	Heal(ctx context.Context) Outcome
}

// Periodic is an Installed that keeps acting while it is in force. Its scheduler calls Act when the
// time has come, and Heal only when no Act runs.
type Periodic interface {
	Installed
	// Rest is the time until the next Act, from the end of Install or of the last Act. If it is
	// negative, no Act follows.
	Rest() time.Duration
	// Act does the next step. Heal reports its errors.
	Act(ctx context.Context)
}

// Rand is the run's random source, as math/rand/v2 has it.
type Rand interface {
	IntN(n int) int
	Shuffle(n int, swap func(i, j int))
}

// View asks the nodes, each time anew.
type View interface {
	// Leaders are the nodes that call themselves leader, the highest term last. During a partition
	// there may be two.
	Leaders(ctx context.Context) []string
}

// Result is how an attempt to install or heal ended.
type Result string

const (
	ResultInstalled     Result = "installed"     // in force, and proven
	ResultSkipped       Result = "skipped"       // nothing was done; Reason says why
	ResultIndeterminate Result = "indeterminate" // something was done, but the proof failed
	ResultHealed        Result = "healed"        // gone, and proven
	// still there, or not proven to be gone: the run ends with the verdict harness
	ResultNotHealed Result = "not-healed"
)

// Outcome is the result of an attempt, with the evidence.
type Outcome struct {
	Result       Result                          `json:"result"`
	Reason       string                          `json:"reason,omitempty"`
	Targets      []string                        `json:"targets,omitempty"`
	Aim          string                          `json:"aim,omitempty"` // why these targets, and of which configuration
	Links        []cluster.Link                  `json:"links,omitempty"`
	Probes       []cluster.Probe                 `json:"probes,omitempty"`       // what the links carried afterwards
	Degradation  *cluster.Degradation            `json:"degradation,omitempty"`  // how links are degraded
	Measurements []cluster.Measurement           `json:"measurements,omitempty"` // what degraded links did afterwards
	Processes    map[string]cluster.ProcessState `json:"processes,omitempty"`    // the states of processes afterwards
	// what nodes report of their failpoints afterwards
	Failpoints map[string]cluster.Failpoints `json:"seams,omitempty"`
	// on healing: how often a process was killed
	Crashes int `json:"crashes,omitempty"`
	// the faults that clocks were ordered to have, proven or not
	Clocks map[string]cluster.ClockFaults `json:"clocks,omitempty"`
	// orders that were carried out; on healing, those after the first
	Orders []Order `json:"orders,omitempty"`
	// the configuration that a majority reports afterwards
	Members *cluster.Members `json:"members,omitempty"`
	Sprung  *Sprung          `json:"sprung,omitempty"` // the event at which it happened
	// on healing: what several administrators did
	Joint *JointChanges `json:"joint,omitempty"`
	// the membership requests of concurrent-reconfig; on healing, those that followed the installation
	Membership *membership.History `json:"membership,omitempty"`
	// on healing: how often members or cut links changed
	Changes  int               `json:"changes,omitempty"`
	Damage   *Damage           `json:"damage,omitempty"`   // damage to the files of a dead node
	Binaries map[string]Binary `json:"binaries,omitempty"` // the binaries that nodes run afterwards
	// on healing an upgrade: how the first program exited on the files of the second
	RollbackExit *cluster.Death `json:"rollback_exit,omitempty"`
	// what the proof of a fault of the system's own wrote
	Shown *Shown `json:"shown,omitempty"`
	// CrashPoint is the attempt to stop a node at a crash point; on healing, a hit during the node's recovery.
	CrashPoint *CrashPoint `json:"crash_point,omitempty"`
	// Breach is something forbidden that a node did. It makes the run a violation.
	Breach string `json:"breach,omitempty"`
	// Notes are complete sentences that the verdict lists in its scope, such as a step that could not be tested.
	Notes []string `json:"notes,omitempty"`
}

// Unless makes an outcome indeterminate, or one of healing not healed, if an error stands against its proof.
func (o Outcome) Unless(err error) Outcome {
	switch {
	case err == nil:
		return o
	case o.Result == ResultHealed:
		o.Result = ResultNotHealed
	default:
		o.Result = ResultIndeterminate
	}
	o.Reason = err.Error()
	return o
}

// Phase says whether an event is about installing or healing.
type Phase string

const (
	Install Phase = "install"
	Heal    Phase = "heal"
)

// Event is one line of faults.jsonl.
type Event struct {
	ID    int           `json:"id"` // pairs a heal with its install
	Fault string        `json:"fault"`
	Kind  *Kind         `json:"kind,omitempty"` // of a fault that only the system has
	Seed  *uint64       `json:"seed,omitempty"` // the targets were drawn from it and ID
	Phase Phase         `json:"phase"`
	Start time.Duration `json:"start"` // of the attempt, since the run began
	End   time.Duration `json:"end"`   // of its proof
	// Leaders called themselves leader when the fault chose its targets, the highest term last. Empty where nodes do not
	// say so.
	Leaders []string `json:"leaders,omitempty"`
	// Of is the part of the data that they lead, where each part has a leader of its own.
	Of string `json:"of,omitempty"`
	// Follows is the ID of the fault that this one followed up on, before the cluster had recovered; 0 for none.
	Follows int `json:"follows,omitempty"`
	// Brief means that the schedule did not hold the fault until clients had tried each type of operation under it.
	Brief bool `json:"brief,omitempty"`
	Outcome
}
