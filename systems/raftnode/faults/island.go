package faults

import (
	"context"
	"time"

	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/raft/confchange"
)

// islandTime is the timeout of the command. It cannot succeed, because the leader reaches no other node.
const islandTime = time.Second

// isolatedRemoval partitions the leader and asks it to remove all other members.
var isolatedRemoval = nemesis.Fault{
	Name: "isolated-removal", Summary: "partition the leader from all other nodes, and ask it to remove all of them",
	Details: "The leader has no majority for this change, and must not apply it. Otherwise, it would serve clients on " +
		"its own, alongside the leader that the other nodes elect.",
	Affects: nemesis.SomeTargets,
	Class:   nemesis.ClassMembership, Evidence: []nemesis.Evidence{nemesis.OfLinks},
	Role:   nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"},
	Groups: []string{"membership"}, KeepsQuorum: true, Minimum: 3, RealNodes: true, Uses: toReformWithCuts,
	Takes: []nemesis.Resource{nemesis.ClaimLinks, reconfig.MemberList},
	Proof: nemesis.ProbesProof + "; the command does not take effect; after healing, the original membership is restored",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		a, leader, err := newVotersFault(ctx, s)
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		others := nemesis.Without(a.before, leader)
		cut, outcome := nemesis.CutLinks(ctx, s.Cluster, []string{leader}, nemesis.Between([]string{leader}, others))
		both := nemesis.Compose(s.Cluster, cut, a) // the command may still take effect after the partition heals
		if outcome.Result != nemesis.ResultInstalled {
			return both, outcome
		}
		removal := adminCommand{node: leader, alone: true, changes: changesOf(confchange.Remove, others), client: 1}
		if a.sendCommand(ctx, islandTime, removal) == nil {
			outcome.Breach = leader + " acknowledged the removal of all other members while it was partitioned from them"
		}
		a.pendingUntil = time.Now().Add(pendingTime)
		return both, outcome
	},
}
