package primitive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// RollingRestart is the name of the fault that stops each node in turn.
const RollingRestart = "rolling-restart"

// Stopping fills in f as a fault that stops one node at a time with SIGTERM.
func Stopping(f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.Uses = nemesis.ClassProcess, []string{"process", "stop"}, []nemesis.Ability{nemesis.ToStop}
	f.KeepsQuorum, f.Minimum, f.RealNodes = true, 3, true
	f.Proof = "the process has exited on request; after healing, it runs with a new PID"
	return f
}

// ClaimStop claims the processes of nodes, once the first of them responds. A process that has just started does not
// handle SIGTERM yet, and would be killed by it.
func ClaimStop(ctx context.Context, s *nemesis.Scene, nodes []string) error {
	if err := s.AwaitResponse(ctx, nodes[0]); err != nil {
		return fmt.Errorf("%s is not responding yet: %w", nodes[0], err)
	}
	return nemesis.Claim(s.View, nemesis.ResourcesOf(nemesis.TheProcess, nodes)...)
}

// StopNode stops a node gracefully and verifies that it has exited.
func StopNode(ctx context.Context, c cluster.Cluster, id string) (*DeadNodes, map[string]cluster.ProcessState, error) {
	d, after, _, err := stopNodes(ctx, c, []string{id})
	return d, after, err
}

// stopNodes is StopNode for several nodes at once. A node that had to be killed, or that exited uncleanly, is an error
// although it is dead. anyClean means that at least one node stopped cleanly.
func stopNodes(ctx context.Context, c cluster.Cluster,
	nodes []string) (d *DeadNodes, after map[string]cluster.ProcessState, anyClean bool, err error) {
	failures, clean := make([]error, len(nodes)), make([]bool, len(nodes))
	d, after, err = endNodes(ctx, c, nemesis.StopAction, nodes, func(ctx context.Context, id string) error {
		i := slices.Index(nodes, id)
		failures[i] = c.(cluster.Stopper).Stop(ctx, id)
		clean[i] = failures[i] == nil
		return failures[i]
	})
	return d, after, slices.Contains(clean, true), cmp.Or(err, errors.Join(failures...))
}

// StopLeader is the fault stop-leader.
var StopLeader = Stopping(nemesis.Fault{Name: "stop-leader", Do: stopLeader,
	Role:    nemesis.Role{Is: nemesis.RoleLeader, Did: "stopped"},
	Summary: "stop the leader with SIGTERM; it restarts later"})

func stopLeader(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	targets := nemesis.TheLeader(s)
	if err := ClaimStop(ctx, s, targets); err != nil {
		return nil, nemesis.Skipped(err)
	}
	down, after, err := StopNode(ctx, s.Cluster, targets[0])
	active := nemesis.Compose(s.Cluster, down)
	active.Failure = err
	return active, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets, Processes: after}.Unless(err)
}
