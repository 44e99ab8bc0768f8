// Package primitive implements the faults that do one thing to processes, links, connections, disks, clocks or pods.
// Each proves its effect, and undoes it on healing.
package primitive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"coup/cluster"
	"coup/nemesis"
)

var (
	Killing = ending("send SIGKILL to", "killed", nemesis.ToKill, killTargets, "process", "kill")
	// rebooting reboots the machines of the targets.
	rebooting = ending("simulate a power loss by rebooting the machines of", "restarted", toAdminister, rebootTargets)
)

// killLeader injects [KillLeader].
func killLeader(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	targets := nemesis.TheLeader(s)
	if err := Killing.claim(s.View, targets); err != nil {
		return nil, nemesis.Skipped(err)
	}
	d, after, err := KillNodes(ctx, s.Cluster, targets)
	return d.installed(after, err)
}

func killTargets(ctx context.Context, c cluster.Cluster, targets []string) (nemesis.Installed, nemesis.Outcome) {
	d, after, err := KillNodes(ctx, c, targets)
	return d.installed(after, err)
}

func rebootTargets(ctx context.Context, c cluster.Cluster, targets []string) (nemesis.Installed, nemesis.Outcome) {
	d, after, err := endNodes(ctx, c, nemesis.KillAction, targets, c.(cluster.Rebooter).Reboot)
	return d.installed(after, err)
}

// ending returns an Action that terminates processes with hit. Healing restarts them.
func ending(does, did string, use nemesis.Ability, hit func(context.Context, cluster.Cluster,
	[]string) (nemesis.Installed, nemesis.Outcome),
	groups ...string) Action {
	return Action{
		does: does, did: did, Hit: hit,
		Fault: nemesis.Fault{Class: nemesis.ClassProcess, Groups: groups, Proof: nemesis.KillProof, Halts: true,
			Uses: []nemesis.Ability{use}},
	}
}

// KillNodes kills nodes and verifies that they are dead. Healing the first result restarts them.
func KillNodes(ctx context.Context, c cluster.Cluster, nodes []string) (*DeadNodes, map[string]cluster.ProcessState,
	error) {
	return endNodes(ctx, c, nemesis.KillAction, nodes, c.(cluster.Killer).Kill)
}

// ensureDead kills a node that may have exited by itself. Such a node loses its unsynced data too.
func ensureDead(ctx context.Context, c cluster.Cluster, id string) error {
	err := nemesis.Executor{Cluster: c}.EndProcess(ctx, nemesis.KillAction, id, c.(cluster.Killer).Kill)
	if !errors.Is(err, os.ErrProcessDone) || cluster.IsLossError(err) {
		return err
	}
	return nil
}

// endNodes terminates nodes by calling end, and verifies that they are dead.
func endNodes(ctx context.Context, c cluster.Cluster, kind nemesis.ActionKind, nodes []string,
	end func(context.Context, string) error) (_ *DeadNodes, after map[string]cluster.ProcessState, err error) {
	m := nemesis.Executor{Cluster: c}
	before, err := m.States(ctx, nodes)
	d := &DeadNodes{Executor: m, targets: nodes, Before: before}
	if err == nil {
		entries := map[string]*nemesis.JournalEntry{}
		for _, id := range nodes {
			if before[id].State != "dead" {
				entries[id] = nemesis.BeginAction(ctx, kind, id)
			}
		}
		defer func() {
			for id := range d.Before {
				entries[id].ProveState(after, err)
			}
		}()
		var mu sync.Mutex
		err = m.Each(nodes, func(id string) error {
			err := end(ctx, id)
			if _, refused := errors.AsType[*cluster.RefusedError](err); refused {
				mu.Lock()
				defer mu.Unlock()
				d.refused++
				delete(d.Before, id) // its process stays the same
				return err
			}
			if err == nil || cluster.IsLossError(err) {
				return err
			}
			if state, unknown := m.Process(ctx, id); unknown == nil && state.State == "dead" {
				return nil // it exited by itself just before
			}
			return err
		})
	}
	if err != nil {
		return d, nil, err
	}
	after, err = m.InState(ctx, nodes, "dead")
	return d, after, err
}

// DeadNodes is an active fault that has terminated some nodes.
type DeadNodes struct {
	nemesis.Executor
	targets []string
	Before  map[string]cluster.ProcessState
	refused int // the number of targets that the cluster refused to terminate
}

// installed returns the result of the injection, given that of endNodes. It was skipped if every target was refused.
func (d *DeadNodes) installed(after map[string]cluster.ProcessState, err error) (nemesis.Installed, nemesis.Outcome) {
	if err != nil && d.refused == len(d.targets) {
		return nil, nemesis.Skipped(err)
	}
	return d, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: d.targets, Processes: after}.Unless(err)
}

// Heal implements Installed. It restarts the nodes and verifies that each has a new PID. Permanently lost nodes are
// exempt.
func (d *DeadNodes) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := d.Healing(ctx)
	defer cancel()
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: d.targets}
	err := d.Each(d.targets, func(id string) error { return d.Revive(ctx, id) })
	if err == nil {
		lost := func(id string) bool { return cluster.IsLost(d.Cluster, id) }
		outcome.Processes, err = d.InState(ctx, slices.DeleteFunc(slices.Clone(d.targets), lost), "running")
	}
	for id, now := range outcome.Processes {
		if before, known := d.Before[id]; err == nil && known && before.State != "dead" && now.PID == before.PID {
			err = fmt.Errorf("%s still has pid %d: it was never killed", id, now.PID)
		}
	}
	return outcome.Unless(err)
}

// Include makes Heal also restart nodes that were killed later.
func (d *DeadNodes) Include(nodes []string) {
	d.targets = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.targets, nodes))))
}

// KillNode kills a random node, or one that the previous fault hit.
var KillNode = newKillNode()

func newKillNode() nemesis.Fault {
	f := Killing.to(func(s *nemesis.Scene) []string {
		nodes := nemesis.IDs(s.Cluster)
		previous := s.PreviousTargets
		if preferred := nemesis.Without(previous, nemesis.Without(previous, nodes...)...); len(preferred) > 0 {
			nodes = preferred
		}
		return s.Preferred(nemesis.Shuffled(nodes, s.Rand))[:1]
	}, nemesis.Fault{
		Name: "kill-node", Strategy: "lagging node",
		Summary:     "kill one node with SIGKILL, whether or not there is a leader; it restarts later",
		Details:     "As a follow-up in the adaptive schedule, it kills a node that the previous fault targeted.",
		KeepsQuorum: true, Leaderless: true, OnRequest: true,
	})
	f.Groups, f.Instant = nil, false
	return f
}

// KillLeader is the fault kill-leader.
var KillLeader = Killing.describe(nemesis.Fault{Name: "kill-leader", Do: killLeader,
	Role:        nemesis.Role{Is: nemesis.RoleLeader, Did: "killed"},
	KeepsQuorum: true, Preferred: true, Minimum: 3, Summary: "kill the leader with SIGKILL; it restarts later"})

// KillAll is the fault kill-all.
var KillAll = Killing.to(nemesis.EveryNode, nemesis.Fault{Name: "kill-all", Minimum: 1,
	Summary: "kill all nodes at once; they restart later",
	Details: "If the nodes run on coup's file system, they lose unsynced data, as in a power failure. Otherwise, only " +
		"raftnode loses unsynced data; for other systems, the kernel keeps everything that was written."})
