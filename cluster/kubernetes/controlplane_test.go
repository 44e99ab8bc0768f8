package kubernetes

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
)

func TestABlockedPodKeepsOnlyWhatLeadsToOtherNodes(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1", "db-2", "db-3")
	s.services = map[string][]string{"198.51.100.1": {"192.0.2.2"}, "198.51.100.2": {"192.0.2.99", "192.0.2.2"},
		"198.51.100.3": {"192.0.2.99"}, "198.51.100.4": nil, "None": {"192.0.2.2"}}
	c, _ := start(t, s, e)
	ctx, blocked := t.Context(), s.pod("db-1")
	exempt := func() (text string) {
		s.read(func() { text = fmt.Sprint(blocked.rules.Blocked, blocked.rules.Peers, blocked.rules.DNS) })
		return text
	}
	probes := func(want cluster.Passage) {
		t.Helper()
		probe, err := c.ProbeControlPlane(ctx, "n1")
		require.NoError(t, err)
		require.Equal(t, cluster.ControlPlaneProbe{API: want, Direct: want, Outbound: want, Inbound: want}, probe)
	}
	probes(cluster.Carries)
	require.NoError(t, c.BlockControlPlane(ctx, "n1", true))
	probes(cluster.Silent)
	require.Equal(t, "true [192.0.2.2 192.0.2.3 198.51.100.1 fe80::2 fe80::3] true", exempt())

	// The probes of a new pod must get through to the blocked one.
	old, err := c.DeletePod(ctx, "n3", false)
	require.NoError(t, err)
	s.create("db-3", "data-db-3")
	_, err = c.AwaitReplacement(ctx, old)
	require.NoError(t, err)

	require.NoError(t, c.Cut(ctx, []cluster.Link{{From: "n1", To: "n2"}, {From: "n1", To: "n3"}}))
	require.Equal(t, "true [192.0.2.2 192.0.2.4 fe80::2 fe80::4] false", exempt())
}

func TestARefusedRemovalIsToldFromOneThatTookEffect(t *testing.T) {
	t.Parallel()
	const webhook = `admission webhook "guard.example" denied the request: not now`
	for name, c := range map[string]struct {
		denial        kubeapi.StatusError
		evict, effect bool
	}{
		"budget":              {kubeapi.StatusError{Code: 429, Message: "it violates the disruption budget"}, true, false},
		"two budgets":         {kubeapi.StatusError{Code: 500, Message: "more than one PodDisruptionBudget"}, true, false},
		"forbidden eviction":  {kubeapi.StatusError{Code: 403, Message: "pdb disruptions allowed is negative"}, true, false},
		"webhook":             {kubeapi.StatusError{Code: 500, Message: webhook}, false, false},
		"admission policy":    {kubeapi.StatusError{Code: 422, Message: "pods are protected"}, false, false},
		"error after success": {kubeapi.StatusError{Code: 500, Message: "etcdserver: leader changed"}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, e := newStandIn(t, "db-1")
			s.denial, s.deniedInVain = c.denial, c.effect
			pods, _ := start(t, s, e)
			old, err := pods.DeletePod(t.Context(), "n1", c.evict)
			if c.effect {
				require.NoError(t, err)
				require.Equal(t, cluster.PodTerminating, old.State)
				return
			}
			require.ErrorAs(t, err, new(*cluster.RefusedError))
			require.ErrorContains(t, err, c.denial.Message)
			s.read(func() { require.Equal(t, 1, s.removals) })
			if c.evict {
				return
			}
			require.ErrorAs(t, pods.Kill(t.Context(), "n1"), new(*cluster.RefusedError))
			state, err := pods.Process(t.Context(), "n1")
			require.NoError(t, err)
			require.Equal(t, "running", state.State)
		})
	}
}

func TestARemovalThatMayStillTakeEffectIsNotARefusal(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	lost := errors.New("connection reset")
	require.Equal(t, lost, removalResult(t.Context(), e.open(), s.pods[0].Pod, lost))
}
