package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
)

func recipes() []nemesis.Recipe {
	return []nemesis.Recipe{{
		Name: "growth", Summary: "grow from one node to 3, 5 and 7, then shrink to 3", Nodes: 1,
		Steps: []nemesis.Fault{resize(1, 3), resize(3, 5), resize(5, 7), resize(7, 3)},
		Hold:  3 * time.Second, Rest: 3 * time.Second, Graceful: true,
	}, {
		Name: "joint-reconfig", Nodes: 5,
		Summary: "run the fault `joint-reconfig` for ten minutes",
		Steps:   slices.Repeat([]nemesis.Fault{jointReconfig}, 6),
		Hold:    90 * time.Second, Rest: 5 * time.Second,
	}, {
		Name: "leader-falls-in-joint", Nodes: 5,
		Summary: "kill, partition and pause the leader at each of the three events of joint consensus",
		Steps: across([]nemesis.Fault{primitive.KillLeader, primitive.IsolateLeader, primitive.PauseLeader},
			jointEntered, jointAcknowledged, jointLeft),
		Hold: 3 * time.Second, Rest: 3 * time.Second,
	}, {
		Name: "new-leader-falls", Nodes: 5,
		Summary: "kill, partition or pause each new leader before any other node learns of it",
		Steps: slices.Repeat(across([]nemesis.Fault{
			primitive.KillLeader, primitive.IsolateLeader, primitive.PauseLeader,
		}, becameLeader), 3),
		Hold: 3 * time.Second, Rest: 3 * time.Second,
	}, {
		Name: "snapshot-under-partition", Nodes: 5,
		Summary: "isolate the leader, split the cluster, or kill the leader when it begins a snapshot",
		Steps: slices.Repeat(across([]nemesis.Fault{
			primitive.IsolateLeader, primitive.Split, primitive.KillLeader,
		}, snapshotBegun), 3),
		Hold: 4 * time.Second, Rest: 3 * time.Second,
	}, {
		Name: "deposed-administrator", Nodes: 5,
		Summary: "ask a partitioned leader to remove all other nodes; partition or pause a leader during joint consensus",
		Steps: slices.Repeat([]nemesis.Fault{
			isolatedRemoval, across([]nemesis.Fault{primitive.IsolateLeader}, jointEntered)[0],
			across([]nemesis.Fault{primitive.PauseLeader}, jointAcknowledged)[0],
		}, 3),
		Hold: 4 * time.Second, Rest: 3 * time.Second,
	}}
}

// across combines each fault with each event.
func across(faults []nemesis.Fault, events ...string) (all []nemesis.Fault) {
	for _, e := range events {
		for _, f := range faults {
			if f, err := nemesis.At(f, e); err == nil {
				all = append(all, f)
			}
		}
	}
	return all
}

// resize returns a step that changes the number of voters. To shrink the cluster, it removes the leader first and then
// the newest nodes.
func resize(from, to int) nemesis.Fault {
	return nemesis.Fault{
		Name: fmt.Sprintf("%d to %d", from, to), Summary: fmt.Sprintf("change from %d voters to %d in one step", from, to),
		Effect: nemesis.Effect{Files: faultspec.FilesIntact},
		Class:  nemesis.ClassOther, KeepsQuorum: true,
		Uses: []nemesis.Ability{nemesis.RoomFor(func(int) int { return to }), nemesis.ToGrow, nemesis.ToStop},
		Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			held, err := holdMembers(ctx, s)
			if err != nil {
				return nil, nemesis.Skipped(err)
			}
			r := &resized{raftnodes: raftnodesOf(s.Cluster), held: held}
			members, err := r.install(ctx, s.Leader, to)
			return r, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: r.targets, Members: members}.Unless(err)
		},
	}
}

// resized is an active resize step. Healing does not undo it.
type resized struct {
	raftnodes
	held    *reconfig.Held
	targets []string // the nodes that were added or removed
}

// install changes the cluster to a size, and stops the surplus nodes.
func (r *resized) install(ctx context.Context, leader string, size int) (*cluster.Members, error) {
	followers := nemesis.Without(nemesis.IDs(r.Cluster), leader)
	slices.Reverse(followers)
	voters := append([]string{leader}, followers...)
	leaving := voters[:max(0, len(voters)-size)]
	spares, err := r.held.StartSpares(ctx, size-len(voters))
	r.targets = slices.Concat(spares, leaving)
	if err != nil {
		return nil, err
	}
	members, err := r.held.Replace(ctx, spares, leaving)
	r.held.Keep(nemesis.Without(nemesis.IDs(r.Cluster), leaving...))
	if err != nil {
		return members, err
	}
	if kept := r.held.Heal(ctx); kept.Result != nemesis.ResultHealed {
		return members, errors.New(kept.Reason)
	}
	return members, nil
}

// Heal implements Installed. It completes an unfinished change, and verifies that a majority agrees on the wanted
// members and that all of them are running and have caught up.
func (r *resized) Heal(ctx context.Context) nemesis.Outcome {
	outcome := r.held.Heal(ctx)
	outcome.Targets = r.targets
	if outcome.Result != nemesis.ResultHealed {
		return outcome
	}
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	voters := nemesis.IDs(r.Cluster)
	err := r.caughtUp(ctx, voters)
	if err == nil {
		outcome.Processes, err = r.InState(ctx, voters, "running")
	}
	return outcome.Unless(err)
}
