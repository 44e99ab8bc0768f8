package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/raftnode/raft"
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
			r := &resized{memberFault: newMemberFault(s), want: to}
			r.stops = true
			agreed, err := r.do(ctx)
			outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: r.targets}
			if err == nil {
				outcome.Members = recordOf(agreed)
			}
			return r, outcome.Unless(err)
		},
	}
}

// resized is an active resize step. Healing does not undo it.
type resized struct {
	*memberFault
	want    int
	targets []string // the nodes that were added or removed
}

// do changes the cluster to the wanted size and verifies it. It is safe to call again.
func (r *resized) do(ctx context.Context) (agreed raft.Configuration, err error) {
	for len(r.Cluster.Nodes()) < r.want {
		n, err := r.nodes.Add(ctx, "")
		if err != nil {
			return agreed, err
		}
		r.targets = append(r.targets, n.ID)
	}
	if agreed, err = r.members(ctx); err != nil {
		return agreed, err
	}
	leaving := r.leaving(agreed)
	r.before = nemesis.Without(nemesis.IDs(r.Cluster), leaving...)
	r.targets = append(r.targets, nemesis.Without(leaving, r.targets...)...)
	return r.attempt(ctx)
}

// leaving returns the surplus nodes: non-members first, then the leader, then the newest.
func (r *resized) leaving(c raft.Configuration) []string {
	all := nemesis.IDs(r.Cluster)
	rank := func(id string) int {
		switch {
		case !c.Contains(raft.NodeID(id)):
			return 0
		case id == r.leader:
			return 1
		}
		return 2 + len(all) - slices.Index(all, id)
	}
	order := slices.SortedFunc(slices.Values(all), func(a, b string) int { return rank(a) - rank(b) })
	return order[:max(0, len(all)-r.want)]
}

// Heal implements Installed. It completes an unfinished change, and verifies that a majority agrees on the wanted
// members and that all of them are running and have caught up.
func (r *resized) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	agreed, err := r.agreed(ctx)
	if err == nil {
		err = r.checkRestored(agreed)
	}
	if err != nil || len(agreed.Voters) != r.want || len(r.Cluster.Nodes()) != r.want {
		if err = errors.New("an admin command is still pending"); r.settle(ctx) {
			agreed, err = r.do(ctx)
		}
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: r.targets, Breach: r.broken,
		Membership: r.requests.soFar()}
	if err == nil {
		outcome.Members = recordOf(agreed)
		err = r.caughtUp(ctx, r.before)
	}
	if err == nil {
		outcome.Processes, err = r.InState(ctx, r.before, "running")
	}
	return outcome.Unless(err)
}
