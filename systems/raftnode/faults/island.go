package faults

import (
	"context"
	"time"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// islandTime is the timeout of the command. It cannot succeed, because the leader reaches no other node.
const islandTime = time.Second

var isolatedRemoval = player.Scripted{
	Inject: "isolate leader as old; race changes of followers",
	Vary:   removeAllAtOnce,
}.On(nemesis.Fault{
	Name: "isolated-removal", Summary: "partition the leader from all other nodes, and ask it to remove all of them",
	Details: "The leader has no majority for this change, and must not apply it. Otherwise, it would serve clients on " +
		"its own, alongside the leader that the other nodes elect.",
	Affects: nemesis.SomeTargets,
	Class:   nemesis.ClassMembership, Evidence: []nemesis.Evidence{nemesis.OfLinks},
	Role:   nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"},
	Groups: []string{"membership"}, KeepsQuorum: true, Minimum: 3, RealNodes: true, Uses: toReformWithCuts,
	Takes: []nemesis.Resource{nemesis.ClaimLinks, reconfig.MemberList},
	Proof: nemesis.ProbesProof + "; the command does not take effect; after healing, the original membership is restored",
})

// removeAllAtOnce makes the script send its removals in one command, which no other node gets.
func removeAllAtOnce(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	held, err := holdMembers(ctx, s)
	if err != nil {
		return err
	}
	var breach string
	remove := func(ctx context.Context, step *player.Step) error {
		if err := step.Proven(); err != nil {
			return err
		}
		command := reconfig.Request{Client: 1, Node: s.Leader, Alone: true, Changes: map[string]membership.Op{}}
		for _, node := range step.Nodes {
			command.Changes[node] = membership.Remove
		}
		ctx, cancel := context.WithTimeout(ctx, islandTime)
		defer cancel()
		if held.Send(ctx, command) == membership.OK {
			breach = s.Leader + " acknowledged the removal of all other members while it was partitioned from them"
		}
		return nil
	}
	sc.Own = player.Own{Active: held, Primitives: map[script.Form]player.Primitive{script.Race: remove},
		Evidence: func(o *nemesis.Outcome) { o.Breach = breach }}
	return nil
}
