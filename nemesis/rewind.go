package nemesis

import (
	"context"
	"time"

	"coup/cluster"
)

// rewindLeader finds leases that are measured with the wall clock.
var rewindLeader = Fault{
	Name: "rewind-leader", Strategy: "failover",
	Summary: "set the leader's clock back by 5 to 20 s and partition it from the other nodes, but not from clients",
	Details: "A lease measured with that clock remains valid after the next leader is elected.",
	Class:   ClassClock, Evidence: []Evidence{OfFailpoints, OfClocks, OfLinks},
	Role: Role{RoleLeader, "set back and isolated"}, KeepsQuorum: true, OnRequest: true, Minimum: 3,
	Failpoints: true, Below: cluster.Clock, Uses: []Ability{ToBreak, ToCut},
	Proof: clockProof + "; " + ProbesProof,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		if err := Claim(s.View, ClaimLinks, Resource{TheProcess, s.Leader}); err != nil {
			return nil, Skipped(err)
		}
		// The partition comes first, because a leader that still reaches its followers renews its lease by the new time.
		partition, outcome := CutLinks(ctx, s.Cluster, []string{s.Leader}, Between([]string{s.Leader}, s.others()))
		jump := cluster.ClockFaults{Jump: -DrawTime(s.Rand, 5*time.Second, 20*time.Second)}
		clock := &skewedClock{Broken: s.broken(s.Leader)}
		outcome.Clocks = map[string]cluster.ClockFaults{s.Leader: jump}
		err := clock.inject(ctx, jump, &outcome)
		return Compose(s.Cluster, partition, clock), outcome.Unless(err)
	},
}
