package catalogue

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

// This file has the built-in scripts that make the lease of a partitioned leader outlast the next election.

// outlastingLease fills in f as such a fault.
func outlastingLease(f nemesis.Fault) nemesis.Fault {
	f.Class = nemesis.ClassClock
	f.Evidence = []nemesis.Evidence{nemesis.OfFailpoints, nemesis.OfClocks, nemesis.OfLinks}
	f.KeepsQuorum = true
	f.Minimum = 3
	f.Failpoints = true
	f.Below = cluster.Clock
	f.Uses = []nemesis.Ability{nemesis.ToBreak, nemesis.ToCut}
	f.Proof = nemesis.ClockProof + "; " + nemesis.ProbesProof
	return f
}

func claimLinksAndLeader(_ context.Context, s *nemesis.Scene, _ *player.Scripted) error {
	return nemesis.Claim(s.View, nemesis.ClaimLinks, nemesis.Resource{Kind: nemesis.TheProcess, Node: s.Leader})
}

// rewindScript partitions first, because a leader that still reaches its followers renews its lease by the new time.
const rewindScript = "isolate leader as old; wait 250ms; shift clock of old by -%v"

// rewindLeader finds leases that are measured with the wall clock.
var rewindLeader = player.Scripted{
	Inject: fmt.Sprintf(rewindScript, 10*time.Second),
	Vary: func(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		sc.Inject = fmt.Sprintf(rewindScript, nemesis.DrawTime(s.Rand, 5*time.Second, 20*time.Second))
		return claimLinksAndLeader(ctx, s, sc)
	},
}.On(outlastingLease(nemesis.Fault{
	Name: "rewind-leader", Strategy: "failover", OnRequest: true, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "set back and isolated"},
	Summary: "set the leader's clock back by 5 to 20 s and partition it from the other nodes, but not from clients",
	Details: "A lease measured with that clock remains valid after the next leader is elected.",
}))

// stretchLease returns the fault that slows the leader's clock by a factor.
func stretchLease(times float64) nemesis.Fault {
	factor := nemesis.Parameter[float64]{
		Meaning: fmt.Sprintf("a slowdown factor from 1.03 to %d", script.MaxRate),
		Show:    func(times float64) string { return strconv.FormatFloat(times, 'g', -1, 64) },
		Set: func(_ float64, value string) (float64, bool) {
			times, err := strconv.ParseFloat(value, 64)
			return times, err == nil && times >= 1.03 && times <= script.MaxRate
		},
	}
	return player.Scripted{
		Inject: fmt.Sprintf("scale clock of leader by %g as old; isolate old", 1/times),
		Vary:   claimLinksAndLeader,
	}.On(outlastingLease(nemesis.Fault{
		Name: "stretch-lease", Summary: "slow the leader's clock and partition it from the other nodes, but not from clients",
		Details: "Measured by the other nodes' clocks, the leader's lease is extended by the slowdown factor. Meanwhile, " +
			"they elect another leader.",
		Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "slowed and isolated"}, Groups: []string{"clock"},
		Value: factor.Value(times, stretchLease),
	}))
}
