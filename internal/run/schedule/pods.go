package schedule

import (
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/strategy"
)

// minControlPlaneHold is the shortest time for which a fault of the control plane is held. Kubernetes reacts in
// seconds at best, however fast the system fails over.
const minControlPlaneHold = 5 * time.Second

// podStrategies returns the strategy for the faults of pods, if the run has any. Other runs do not get it, because
// every strategy takes part in the random choices of the rotation.
func podStrategies(faults []nemesis.Fault) []strategy.Strategy {
	ofPods := func(f nemesis.Fault) bool { return f.Strategy == primitive.PodStrategy && !f.Custom }
	if !slices.ContainsFunc(faults, ofPods) {
		return nil
	}
	return []strategy.Strategy{{
		Name: primitive.PodStrategy, Share: 50, Length: 4 * time.Second, Opening: 5,
		First: []move{{Fault: "isolate-pod"}, {Fault: "kill-operator"}, {Fault: "partition-control-plane"},
			{Fault: "delete-pod"}, {Fault: "evict-pod"}},
		Episode: func(d dice, first move) []move {
			// A leader that is cut off from the operator may keep serving, so writes do not show that a failover is over.
			switch first.Fault {
			case "isolate-pod", "partition-control-plane":
				first.Hold.AtLeast = max(minControlPlaneHold, d.Failover+d.UpTo(d.Failover))
			case "kill-operator":
				first.Hold.AtLeast = d.Failover
			}
			first.Hold.Writes = 4
			return []move{first}
		},
	}}
}
