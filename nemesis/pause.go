package nemesis

import (
	"context"
	"errors"
	"fmt"

	"coup/cluster"
)

// Freezing pauses the processes of the targets. Healing resumes them where they stopped.
var Freezing = Action{
	does: "pause", did: "paused",
	Fault: Fault{Class: ClassProcess, Groups: []string{"process"}, Proof: pauseProof, Halts: true,
		Evidence: []Evidence{OfFreezing}, Uses: []Ability{ToFreeze}},
	Hit: func(ctx context.Context, c cluster.Cluster, targets []string) (Installed, Outcome) {
		m, processes := Executor{c}, c.(cluster.Pauser)
		outcome := Outcome{Result: ResultInstalled, Targets: targets}
		err := m.Each(targets, func(id string) error { return processes.Pause(ctx, id) })
		if err == nil {
			outcome.Processes, err = m.InState(ctx, targets, "paused")
		}
		if err != nil && len(targets) == 1 {
			if state, unknown := m.Process(ctx, targets[0]); unknown == nil && state.State == "dead" {
				return nil, Skipped(errors.New(targets[0] + " has died"))
			}
		}
		return Cleanup{m, func(ctx context.Context, healed *Outcome) error {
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
			healed.Processes, err = m.statesWithin(ctx, ProofTime, targets, func(id, state string) error {
				if state == "paused" {
					return fmt.Errorf("%s is still paused", id)
				}
				return nil
			})
			return err
		}}, outcome.Unless(err)
	},
}
