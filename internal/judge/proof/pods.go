package proof

import (
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// podsHit checks the evidence that pods were shut down or partitioned from the control plane.
func (v *verifier) podsHit() {
	for _, p := range v.Pods {
		if p.State != cluster.PodTerminating && p.State != cluster.PodKilled {
			v.contradict("the pod %s is recorded as shut down, but is %s", p.Name, p.State)
		}
	}
	v.controlPlane(cluster.Silent)
}

// podsRestored checks that other pods have replaced those that a fault shut down, and that the control plane is back.
func (v *verifier) podsRestored(installed nemesis.Event) {
	if len(installed.Pods) > 0 {
		v.needs(nemesis.OfPods)
	}
	for _, p := range v.Pods {
		same := func(old cluster.PodState) bool { return old.UID == p.UID && old.State != cluster.PodRunning }
		if p.State != cluster.PodRunning || slices.ContainsFunc(installed.Pods, same) {
			v.contradict("the pod %s is recorded as replaced, but no new pod runs", p.Name)
		}
	}
	if installed.ControlPlane != nil {
		v.needs(nemesis.OfControlPlane)
	}
	v.controlPlane(cluster.Carries)
}

// controlPlane checks that the paths that worked before the fault now behave as wanted.
func (v *verifier) controlPlane(want cluster.Passage) {
	switch c := v.ControlPlane; {
	case c == nil:
	case c.Before.Inbound != cluster.Carries:
		v.missing("no test connection reached the pod even before the fault")
	default:
		if err := c.Check(want); err != nil {
			v.contradict("%v", err)
		}
	}
}
