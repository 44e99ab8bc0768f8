package primitive

import (
	"context"
	"errors"
	"fmt"

	"coup/cluster"
	"coup/nemesis"
)

// Freezing pauses the processes of the targets. Healing resumes them where they stopped.
var Freezing = Action{
	does: "pause", did: "paused",
	Class: nemesis.ClassProcess, Groups: []string{"process"}, Proof: nemesis.PauseProof, Halts: true,
	Evidence: []nemesis.Evidence{nemesis.OfFreezing}, Uses: []nemesis.Ability{nemesis.ToFreeze},
	Hit: func(ctx context.Context, c cluster.Cluster, targets []string) (nemesis.Installed, nemesis.Outcome) {
		m, processes := nemesis.Executor{Cluster: c}, c.(cluster.Pauser)
		outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets}
		var entries []*nemesis.JournalEntry
		for _, id := range targets {
			entries = append(entries, nemesis.BeginAction(ctx, nemesis.PauseAction, id))
		}
		err := m.Each(targets, func(id string) error { return processes.Pause(ctx, id) })
		if err == nil {
			outcome.Processes, err = m.InState(ctx, targets, "paused")
		}
		if err != nil && len(targets) == 1 {
			if state, unknown := m.Process(ctx, targets[0]); unknown == nil && state.State == "dead" {
				return nil, nemesis.Skipped(errors.New(targets[0] + " has died"))
			}
		}
		for _, entry := range entries {
			entry.ProveState(outcome.Processes, err)
		}
		return nemesis.Cleanup{By: m, Undo: func(ctx context.Context, healed *nemesis.Outcome) error {
			healed.Targets = targets
			err := m.Each(targets, func(id string) error {
				state, err := m.Process(ctx, id)
				if err != nil || state.State != "paused" {
					return err
				}
				return processes.Resume(ctx, id)
			})
			if err != nil {
				return err
			}
			// A node may have died instead of resuming. The runner decides whether that was allowed.
			healed.Processes, err = m.StatesWithin(ctx, nemesis.ProofTime, targets, func(id, state string) error {
				if state == "paused" {
					return fmt.Errorf("%s is still paused", id)
				}
				return nil
			})
			return err
		}}, outcome.Unless(err)
	},
}

// PauseLeader is the fault pause-leader.
var PauseLeader = Freezing.to(nemesis.TheLeader, nemesis.Fault{Name: "pause-leader",
	Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "paused"}, KeepsQuorum: true,
	Minimum: 3, Summary: "pause the leader's process; it resumes later"})
