package nemesis

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
)

// A Fault describes one way to break a cluster: how to inject it, what it needs, and how it is documented.
type Fault struct {
	Name    string // the name in --faults, e.g. "kill-leader"
	Summary string // one-line description
	Details string // further description, in complete sentences
	Proof   string // describes how injection and healing are verified
	// Steps holds the lines of a typical script of the fault. It is nil unless the fault is a built-in script.
	Steps []string
	// Evidence lists what a run must record for the fault. Nil means the default for its class.
	Evidence []Evidence
	Affects  TargetProof // what the evidence shows about the targets
	// Effect declares what the fault may do, as far as that does not follow from its other fields; see Declared. A
	// fault of ClassDisk or ClassOther must set Files. KeepsQuorum sets Quorum.
	Effect Effect

	Class     string   // one of Classes; at most one fault per class is active at a time
	Groups    []string // the groups besides "all" that select it, smallest last
	OnRequest bool     // exclude it from the group "all"
	// Strategy names the strategy of the default run that injects the fault, and puts the fault in the group "default".
	// If it is empty, the strategy is "other", and the fault is in that group only if it is in "all".
	Strategy string

	// KeepsQuorum means that a healthy, connected majority remains while the fault is active, so operations must keep
	// succeeding.
	KeepsQuorum bool
	Role        Role // the role that it targets; empty for any node
	Instant     bool // it takes effect immediately, so it can be injected at an event
	Halts       bool // its targets stay dead or paused while it is active
	Leaderless  bool // it can be injected while there is no leader
	CountsJoint bool // it reports JointChanges when it is healed
	Races       bool // it is proven by membership requests that overlap
	Preferred   bool // it is the last to be dropped from a run that is too short for all faults
	Ambient     bool // it is a background fault of the simulator, and is never installed

	Minimum    int  // minimum number of nodes
	RealNodes  bool // it needs real processes, which the simulator does not have
	Failpoints bool // nodes must be started with failpoints; excludes it from "all"
	// Below is the part of the machine, such as the disk, that the fault breaks, if it needs nothing else from the
	// program. An environment that can break that part itself then needs no failpoints.
	Below   cluster.Part
	Uses    []Ability // the capabilities that it needs from the environment
	Needs   string    // further requirements, as text for users
	Systems string    // the systems that it works with, as text for users; empty for any
	// Suits, if not nil, checks any further requirements once those above are met.
	Suits func(c cluster.Cluster) error

	// Takes lists the resources that are claimed before Do is called. Do claims those that depend on the targets.
	Takes []Resource

	// Patience is the time allowed for injection, and again for healing, if the fault needs more than 30 seconds.
	Patience time.Duration

	Value  Value
	Weight int // relative frequency in a schedule; 0 means 1

	// Do injects the fault and verifies that it took effect. If it fails partway, it still returns an Installed that
	// undoes the part that was done.
	Do func(ctx context.Context, s *Scene) (Installed, Outcome)

	// Custom means that the system under test defines the fault. Its name then says nothing about it: a custom fault
	// may have the name of a built-in one, which it replaces.
	Custom bool
	// Stalls means that it blocks the disk of a running node for as long as it is active, at a place that coup chooses.
	// Many correct systems wait for such a node.
	Stalls          bool
	HoldsMessages   bool     // it holds messages, and delivers them after some event
	UsesCrashPoints bool     // it acts at a crash point, or searches for one
	Maintenance     string   // the maintenance operation that it performs, if any
	Scenario        Scenario // the circumstances of that operation

	commands bool  // it runs a user's commands
	configs  []any // see Configured; the latest comes first
}

// Configured returns the fault with a pointer to the configuration from which it was built. The package that implements
// the fault reads it with [ConfigOf], in order to derive variants.
func (f Fault) Configured(config any) Fault {
	f.configs = append([]any{config}, f.configs...)
	return f
}

// ConfigOf returns the fault's configuration of type T, or nil if it has none.
func ConfigOf[T any](f Fault) *T {
	for _, config := range f.configs {
		if typed, ok := config.(*T); ok {
			return typed
		}
	}
	return nil
}

// Value describes the parameter of a fault, as in --faults loss=20%. The zero Value means that there is no parameter.
type Value struct {
	Meaning string // describes the valid values: "a share from 1% to 90%"
	Now     string // the current value, in the syntax of With; empty if it is random
	// With returns the same fault with another value. Its error describes the valid values.
	With func(value string) (Fault, error)
}

// A Scene holds what a fault needs in order to act on a cluster.
type Scene struct {
	Cluster cluster.Cluster
	View    View
	Rand    Rand
	Leader  string // the self-reported leader with the highest term; empty only for Leaderless faults

	// PreviousTargets holds the targets of the fault that this one follows up on. It is nil if this is not a follow-up.
	PreviousTargets []string
	// Prefer is RoleLeader or RoleFollower if a fault that may hit any one node should hit such a node, as in a replay.
	Prefer string
}

// Check returns nil if the fault can be injected into c, and otherwise an error that gives the reason and a remedy.
func (f Fault) Check(c cluster.Cluster) error {
	if n := len(c.Nodes()); n < f.Minimum {
		return fmt.Errorf("%s needs at least %d nodes: this cluster has %d", f.Name, f.Minimum, n)
	}
	if f.Failpoints {
		if err := ToInject(c, f.Below); err != nil {
			return fmt.Errorf("%s needs %w", f.Name, err)
		}
	}
	for _, missing := range f.Uses {
		if err := missing(c); err != nil {
			return fmt.Errorf("%s needs %w", f.Name, err)
		}
	}
	if f.Suits == nil {
		return nil
	}
	return f.Suits(c)
}

// Install injects the fault and verifies that it took effect. The outcome is ResultSkipped if the cluster does not
// support the fault, if a leader is needed and there is none, or if another fault holds one of its resources.
func (f Fault) Install(ctx context.Context, c cluster.Cluster, view View, rng Rand) (Installed, Outcome) {
	if err := f.Check(c); err != nil {
		return nil, Skipped(err)
	}
	leader, err := CurrentLeader(ctx, view)
	if err != nil && !f.Leaderless {
		return nil, Skipped(err)
	}
	if err := Claim(view, f.Takes...); err != nil {
		return nil, Skipped(err)
	}
	return f.Do(ctx, &Scene{Cluster: c, View: view, Rand: rng, Leader: leader})
}

// Requirements describes to users what the fault needs from the cluster and the environment.
func (f Fault) Requirements() string {
	text := "any cluster"
	switch real := f.RealNodes || f.Failpoints; {
	case f.Minimum > 1 && real:
		text = fmt.Sprintf("at least %d real nodes", f.Minimum)
	case f.Minimum > 1:
		text = fmt.Sprintf("at least %d nodes", f.Minimum)
	case real:
		text = "real nodes"
	}
	if f.Failpoints {
		text += " with failpoints"
	}
	return text + f.Needs
}

// ToInject is like an [Ability] that requires failpoints, or a machine that can break a part, which may be empty.
func ToInject(c cluster.Cluster, part cluster.Part) error {
	if ByMachine(c, part) {
		return nil
	}
	err := failpointsOf(c)
	if m, ok := c.(cluster.MachineBreaker); err != nil && ok && part != "" {
		return fmt.Errorf("%w, or a machine that can inject the fault from outside (%w)", err, m.ByMachine(part))
	}
	return err
}

// ByMachine reports whether the environment breaks part from outside the program, instead of through the program's
// failpoints.
func ByMachine(c cluster.Cluster, part cluster.Part) bool {
	m, ok := c.(cluster.MachineBreaker)
	return ok && part != "" && m.ByMachine(part) == nil
}

const onlyRaftnode = "raftnode"

// WorksWith describes to users which systems the fault works with.
func (f Fault) WorksWith() string {
	switch {
	case f.Systems != "":
		return f.Systems
	case f.Below == cluster.Disk:
		return "any system; containers may need --disk-helper"
	case f.Below == "" && f.Failpoints, f.Ambient:
		return onlyRaftnode
	}
	return "any system"
}

// weight returns the fault's relative frequency, which is at least 1.
func (f Fault) weight() int { return max(f.Weight, 1) }

// Slots returns the sum of the faults' weights, which is the number of injections in one full round of a schedule.
func Slots(faults ...Fault) (slots int) {
	for _, f := range faults {
		slots += f.weight()
	}
	return slots
}

// InAll reports whether the group "all" selects the fault.
func (f Fault) InAll() bool { return !f.OnRequest && !f.Failpoints }

// Kills reports whether the fault kills nodes, so that they lose their unsynced data if the run simulates power loss.
func (f Fault) Kills() bool {
	return slices.Contains(f.Groups, "kill") || f.HasEffect("kill") && f.Declared().Files == faultspec.FilesUnsynced
}

// IsAimed reports whether the fault's value selects its targets.
func (f Fault) IsAimed() bool { return slices.Contains(f.Groups, "aimed") }

// Names returns the names of the faults.
func Names(faults []Fault) (names []string) {
	for _, f := range faults {
		names = append(names, f.Name)
	}
	return names
}

// TornWriteStrategy is the strategy of the faults that cut the power in the middle of a write.
const TornWriteStrategy = "torn write"

// TearsWrites reports whether the fault cuts the power in the middle of a write.
func (f Fault) TearsWrites() bool { return f.Strategy == TornWriteStrategy }
