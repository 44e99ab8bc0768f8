package nemesis

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

// Fault is one way to break a cluster.
type Fault struct {
	Name    string // what --faults takes, e.g. "kill-leader"
	Summary string // what it does, in one line
	Details string // whole sentences: what the summary leaves out
	Proof   string // how it is proven, and how its healing is
	// Evidence is what a run must record of it, where that is not the usual of its class.
	Evidence []Evidence

	Class     string   // one of Classes; at most one fault of a class is in force at a time
	Groups    []string // words of --faults that choose it, beside "all"; the smallest group last
	OnRequest bool     // "all" does not choose it

	// KeepsQuorum: a connected, healthy majority remains while it is in force, so that operations must go on succeeding.
	KeepsQuorum bool
	Role        Role // at which it is aimed; empty where any node will do
	Instant     bool // it takes effect as soon as it is installed, so it can happen at an event
	Halts       bool // its targets stay dead or frozen for as long as it is in force
	Leaderless  bool // it can begin while nobody leads
	CountsJoint bool // it reports JointChanges when it is healed
	Ambient     bool // it goes wrong by itself, for as long as a simulated run lasts, and is never installed

	Minimum    int  // how many nodes the cluster must have
	RealNodes  bool // it needs real processes, which the simulator does not have
	Failpoints bool // the nodes must be started with failpoints; "all" does not choose it
	// Below is what goes wrong below the program, where that is all. Then a machine can do it without failpoints.
	Below   cluster.Part
	Uses    []Ability // of the environment
	Needs   string    // what else it needs, for users
	Systems string    // the built-in systems with which it works; empty for any system
	// Suits returns why the fault is not possible on a cluster that has all of the above; nil: it always is.
	Suits func(c cluster.Cluster) error

	// Takes is what it claims before it begins, where that does not depend on whom it hits.
	Takes []Resource

	// Patience is how long it may take to begin, and how long to heal, where that is more than half a minute.
	Patience time.Duration

	Value  Value
	Weight int // how often it comes while others come once; 0: once

	// Do breaks something and proves it. If it fails half-way, it returns an Installed that heals that half, along with
	// the outcome.
	Do func(ctx context.Context, s *Scene) (Installed, Outcome)

	crash *crashFault // nil unless it uses crash points
}

// Value is what --faults takes behind a fault's name and an equals sign. The zero Value takes nothing.
type Value struct {
	Meaning string // and its bounds: "a share from 1% to 90%"
	Now     string // the present value, as With reads it; empty if it is drawn each time
	// With returns the same fault with another value. The error says what is wrong, and what is valid.
	With func(value string) (Fault, error)
}

// Scene is the cluster on which a fault acts.
type Scene struct {
	Cluster cluster.Cluster
	View    View
	Rand    Rand
	Leader  string // of the highest term, as the nodes report; empty only for faults that are Leaderless
}

// Check returns why the fault is not possible on this cluster, and what would help.
func (f Fault) Check(c cluster.Cluster) error {
	if n := len(c.Nodes()); n < f.Minimum {
		return fmt.Errorf("%s needs at least %d nodes: this cluster has %d", f.Name, f.Minimum, n)
	}
	if f.Failpoints && !byMachine(c, f.Below) {
		if err := failpointsOf(c); err != nil {
			if m, ok := c.(cluster.MachineBreaker); ok && f.Below != "" {
				err = fmt.Errorf("%w, or a machine that does it (%w)", err, m.ByMachine(f.Below))
			}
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

// Install breaks something and proves it. A fault that is not possible, or that has no leader to begin with, is
// skipped.
func (f Fault) Install(ctx context.Context, c cluster.Cluster, view View, rng Rand) (Installed, Outcome) {
	if err := f.Check(c); err != nil {
		return nil, Skipped(err)
	}
	leader, err := currentLeader(ctx, view)
	if err != nil && !f.Leaderless {
		return nil, Skipped(err)
	}
	if err := Claim(view, f.Takes...); err != nil {
		return nil, Skipped(err)
	}
	return f.Do(ctx, &Scene{Cluster: c, View: view, Rand: rng, Leader: leader})
}

// Requirements say what the fault needs of the cluster and the environment.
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

// byMachine reports whether the machine can have that part of any program go wrong, and the program has no failpoints
// for it.
func byMachine(c cluster.Cluster, part cluster.Part) bool {
	m, ok := c.(cluster.MachineBreaker)
	return ok && part != "" && m.ByMachine(part) == nil
}

const onlyRaftnode = "raftnode"

// WorksWith says with which systems the fault works.
func (f Fault) WorksWith() string {
	switch {
	case f.Systems != "":
		return f.Systems
	case f.Below == cluster.Disk:
		return "any system; containers take --disk-helper"
	case f.Below == "" && f.Failpoints, f.Ambient:
		return onlyRaftnode
	}
	return "any system"
}

// weight is how often the fault comes while one of weight 1 comes once.
func (f Fault) weight() int { return max(f.Weight, 1) }

// Slots is how many faults come one after the other until each of these has come as often as its weight says.
func Slots(faults ...Fault) (slots int) {
	for _, f := range faults {
		slots += f.weight()
	}
	return slots
}

func (f Fault) inAll() bool { return !f.OnRequest && !f.Failpoints }

// Kills reports whether it is a fault that kills processes.
func (f Fault) Kills() bool { return slices.Contains(f.Groups, "kill") }

// aimed reports whether the fault's value names the nodes to hit.
func (f Fault) aimed() bool { return slices.Contains(f.Groups, "aimed") }
