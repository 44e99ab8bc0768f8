// Package reconfig changes and restores the members of a cluster: for as long as a fault lasts, in races between admin
// clients, and on behalf of scripts. One driver sends all requests, and records each for the membership
// checker.
package reconfig

import (
	"context"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// ConcurrentReconfig is the name of the fault that sends conflicting membership changes while the leader fails.
// [installReconfiguration] injects it, and chooses the races.
const ConcurrentReconfig = "concurrent-reconfig"

// Concurrent returns the fault [ConcurrentReconfig]. It generates a script for each race, which a new player plays.
func Concurrent(newPlayer NewPlayer) nemesis.Fault {
	return nemesis.Fault{
		Name:    ConcurrentReconfig,
		Summary: "send conflicting membership changes to several nodes at once, and kill, pause or partition the leader",
		Details: "Two or three admin clients add, promote and remove members at once. coup checks the requests and " +
			"the member listings as one linearizable object: an acknowledged change is never lost, and a refused change " +
			"never takes effect. Each race is a generated script, and the steps are those of a typical one.",
		Proof: "the cluster served with only a majority of changed voters; changes overlapped, one was acknowledged, and " +
			"the leader failed while one was in flight; after healing, the original members are listed and no other node runs",
		Steps:   typicalRace(),
		Affects: nemesis.SomeTargets, Races: true,
		Class: nemesis.ClassMembership, Groups: []string{"membership"}, Minimum: 3, RealNodes: true,
		Systems: "any system with a membership API",
		Uses: []nemesis.Ability{nemesis.ToGrow, toReconfigure, nemesis.ToKill, nemesis.ToCut, nemesis.ToFreeze,
			nemesis.RoomForOne},
		Takes: nemesis.ClaimEverything, Patience: Patience,
		Strategy: "reconfiguration",
		Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			return installReconfiguration(ctx, s, newPlayer)
		},
	}
}

func toReconfigure(c cluster.Cluster) error {
	if API(c) == nil {
		return ErrNoMembershipAPI
	}
	return nil
}

// Patience is the Patience of the faults that prove a membership change by its effect.
const Patience = 2 * time.Minute

// A JoinWaiter is software whose new nodes must not be added as soon as they have started.
type JoinWaiter interface {
	// AwaitJoinable waits until a node that was started in order to join can be added.
	AwaitJoinable(ctx context.Context, node cluster.Node) error
}
