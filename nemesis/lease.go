package nemesis

import (
	"context"
	"fmt"
	"strconv"

	"coup/cluster"
)

// stretchLease returns the fault that slows the leader's clock by the given factor and partitions the leader from the
// other nodes, but not from clients.
func stretchLease(times float64) Fault {
	factor := Parameter[float64]{
		meaning: fmt.Sprintf("a slowdown factor from 1.03 to %d", maxRate),
		show:    func(times float64) string { return strconv.FormatFloat(times, 'g', -1, 64) },
		set: func(_ float64, value string) (float64, bool) {
			times, err := strconv.ParseFloat(value, 64)
			return times, err == nil && times >= 1.03 && times <= maxRate
		},
	}
	return Fault{
		Name: "stretch-lease", Summary: "slow the leader's clock and partition it from the other nodes, but not from clients",
		Details: "Measured by the other nodes' clocks, the leader's lease is extended by the slowdown factor. Meanwhile, " +
			"they elect another leader.",
		Class: ClassClock, Evidence: []Evidence{OfFailpoints, OfClocks, OfLinks},
		Role: Role{RoleLeader, "slowed and isolated"}, Groups: []string{"clock"}, KeepsQuorum: true, Minimum: 3,
		Failpoints: true, Below: cluster.Clock, Uses: []Ability{ToBreak, ToCut},
		Proof: clockProof + "; " + ProbesProof,
		Value: factor.Value(times, stretchLease),
		Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
			if err := Claim(s.View, ClaimLinks, Resource{TheProcess, s.Leader}); err != nil {
				return nil, Skipped(err)
			}
			f := cluster.ClockFaults{Rate: 1 / times}
			clock := &skewedClock{Broken: s.broken(s.Leader)}
			failure := clock.order(ctx, f)
			// Cut the links before the followers miss a heartbeat, because a leader that learns of a successor gives up
			// its lease.
			cut, outcome := CutLinks(ctx, s.Cluster, []string{s.Leader}, Between([]string{s.Leader}, s.others()))
			outcome.Clocks = map[string]cluster.ClockFaults{s.Leader: f}
			if failure == nil {
				outcome.Failpoints, failure = clock.proof(ctx, f)
			}
			return Compose(s.Cluster, clock, cut), outcome.Unless(failure)
		},
	}
}
