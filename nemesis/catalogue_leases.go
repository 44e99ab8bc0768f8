package nemesis

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"coup/cluster"
	"coup/nemesis/script"
)

// This file has the built-in scripts that make the lease of a partitioned leader outlast the next election.

// outlastingLease fills in f as such a fault.
func outlastingLease(f Fault) Fault {
	f.Class = ClassClock
	f.Evidence = []Evidence{OfFailpoints, OfClocks, OfLinks}
	f.KeepsQuorum = true
	f.Minimum = 3
	f.Failpoints = true
	f.Below = cluster.Clock
	f.Uses = []Ability{ToBreak, ToCut}
	f.Proof = clockProof + "; " + ProbesProof
	return f
}

func claimLinksAndLeader(_ context.Context, s *Scene, _ *scripted) error {
	return Claim(s.View, ClaimLinks, Resource{TheProcess, s.Leader})
}

// rewindScript partitions first, because a leader that still reaches its followers renews its lease by the new time.
const rewindScript = "isolate leader as old; wait 250ms; shift clock of old by -%v"

// rewindLeader finds leases that are measured with the wall clock.
var rewindLeader = scripted{
	inject: fmt.Sprintf(rewindScript, 10*time.Second),
	vary: func(ctx context.Context, s *Scene, sc *scripted) error {
		sc.inject = fmt.Sprintf(rewindScript, DrawTime(s.Rand, 5*time.Second, 20*time.Second))
		return claimLinksAndLeader(ctx, s, sc)
	},
}.on(outlastingLease(Fault{
	Name: "rewind-leader", Strategy: "failover", OnRequest: true, Role: Role{RoleLeader, "set back and isolated"},
	Summary: "set the leader's clock back by 5 to 20 s and partition it from the other nodes, but not from clients",
	Details: "A lease measured with that clock remains valid after the next leader is elected.",
}))

// stretchLease returns the fault that slows the leader's clock by a factor.
func stretchLease(times float64) Fault {
	factor := Parameter[float64]{
		meaning: fmt.Sprintf("a slowdown factor from 1.03 to %d", script.MaxRate),
		show:    func(times float64) string { return strconv.FormatFloat(times, 'g', -1, 64) },
		set: func(_ float64, value string) (float64, bool) {
			times, err := strconv.ParseFloat(value, 64)
			return times, err == nil && times >= 1.03 && times <= script.MaxRate
		},
	}
	return scripted{
		inject: fmt.Sprintf("scale clock of leader by %g as old; isolate old", 1/times),
		vary:   claimLinksAndLeader,
	}.on(outlastingLease(Fault{
		Name: "stretch-lease", Summary: "slow the leader's clock and partition it from the other nodes, but not from clients",
		Details: "Measured by the other nodes' clocks, the leader's lease is extended by the slowdown factor. Meanwhile, " +
			"they elect another leader.",
		Role: Role{RoleLeader, "slowed and isolated"}, Groups: []string{"clock"},
		Value: factor.Value(times, stretchLease),
	}))
}
