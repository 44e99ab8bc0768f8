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

// stopping fills in f so that it stops nodes with SIGTERM, one at a time and in the order that choose returns. Each
// node restarts and catches up before the next is stopped.
func stopping(choose func(s *nemesis.Scene) []string, f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.Minimum, f.RealNodes, f.Uses = nemesis.ClassProcess, []string{"process", "stop"}, true, 3,
		true, []nemesis.Ability{nemesis.ToStop}
	f.Proof = "the process has exited on request; after healing, it runs with a new PID"
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		nodes := choose(s)
		// A process that has just started does not handle SIGTERM yet and would be killed by it, so wait until it
		// responds.
		if err := s.AwaitResponse(ctx, nodes[0]); err != nil {
			return nil, nemesis.Skipped(fmt.Errorf("%s is not responding yet: %w", nodes[0], err))
		}
		if err := nemesis.Claim(s.View, nemesis.ResourcesOf(nemesis.TheProcess, nodes)...); err != nil {
			return nil, nemesis.Skipped(err)
		}
		r := nemesis.Compose(s.Cluster)
		r.Rests = nemesis.DrawRhythm(s.Rand).Both
		down, after, err := StopNode(ctx, s.Cluster, nodes[0]) // at most one node is down at a time
		r.Failure = err
		if len(nodes) > 1 { // a single node is stopped once
			r.Step = func(ctx context.Context) (err error) { // each step restarts the stopped node or stops the next one
				if r.Turn%2 == 0 {
					down, _, err = StopNode(ctx, s.Cluster, nodes[r.Turn/2%len(nodes)])
					return err
				}
				if back := down.Heal(ctx); back.Result != nemesis.ResultHealed {
					return fmt.Errorf("%v: %s", back.Targets, back.Reason)
				}
				return s.AwaitCaughtUp(ctx, down.targets[0])
			}
		}
		return r.Then(func(ctx context.Context, healed *nemesis.Outcome) error {
			if *healed = down.Heal(ctx); healed.Result == nemesis.ResultHealed {
				healed.Targets = nodes
			}
			return nil
		}), nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: nodes, Processes: after}.Unless(err)
	}
	return f
}

func inTurn(s *nemesis.Scene) []string { return nemesis.Shuffled(nemesis.IDs(s.Cluster), s.Rand) }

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
	d, after, err = endNodes(ctx, c, nodes, func(ctx context.Context, id string) error {
		i := slices.Index(nodes, id)
		failures[i] = c.(cluster.Stopper).Stop(ctx, id)
		clean[i] = failures[i] == nil
		return failures[i]
	})
	return d, after, slices.Contains(clean, true), cmp.Or(err, errors.Join(failures...))
}

// Stops lists the faults that stop nodes gracefully.
var Stops = []nemesis.Fault{
	stopping(nemesis.TheLeader, nemesis.Fault{Name: "stop-leader", Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "stopped"},
		Summary: "stop the leader with SIGTERM; it restarts later"}),
	stopping(inTurn, nemesis.Fault{Name: "rolling-restart",
		Summary: "stop and restart the nodes in turn with SIGTERM; each catches up before the next is stopped"}),
}
