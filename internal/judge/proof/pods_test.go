package proof

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
)

func TestFaultsOfPodsNeedTheirEvidence(t *testing.T) {
	pod := func(uid, state string) nemesis.Outcome {
		return nemesis.Outcome{Pods: []cluster.PodState{{Name: "db-1", UID: uid, State: state}}}
	}
	probed := func(api, inbound cluster.Passage) nemesis.Outcome {
		return nemesis.Outcome{ControlPlane: &nemesis.ControlPlaneProof{
			Before: cluster.ControlPlaneProbe{API: cluster.Carries, Inbound: cluster.Carries},
			After:  cluster.ControlPlaneProbe{API: api, Inbound: inbound}}}
	}
	deleted, replaced := pod("old", cluster.PodTerminating), pod("new", cluster.PodRunning)
	blocked, open := probed(cluster.Silent, cluster.Silent), probed(cluster.Carries, cluster.Carries)
	leaking := probed(cluster.Silent, cluster.Silent)
	leaking.ControlPlane.Before.Outbound, leaking.ControlPlane.After.Outbound = cluster.Carries, cluster.Carries
	for i, c := range []struct {
		fault         string
		install, heal nemesis.Outcome
		discrepancies int
	}{
		{"delete-pod", deleted, replaced, 0},
		{"delete-pod", pod("old", cluster.PodRunning), replaced, 1},
		{"delete-pod", deleted, pod("old", cluster.PodRunning), 1},
		{"delete-pod", deleted, nemesis.Outcome{}, 1},
		{"partition-control-plane", blocked, open, 0},
		{"partition-control-plane", probed(cluster.Carries, cluster.Silent), open, 1},
		{"partition-control-plane", blocked, probed(cluster.Carries, cluster.Silent), 1},
		{"partition-control-plane", leaking, open, 1},
		{"partition-control-plane", nemesis.Outcome{}, open, 1},
	} {
		c.install.Result, c.heal.Result = nemesis.ResultInstalled, nemesis.ResultHealed
		require.Len(t, Examine([]nemesis.Event{{ID: 1, Fault: c.fault, Phase: nemesis.Install, Outcome: c.install},
			{ID: 1, Fault: c.fault, Phase: nemesis.Heal, Outcome: c.heal}}, Run{}), c.discrepancies, "case %d", i)
	}
}
