package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestADryRunChangesNothing(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	e.NoTrial = true
	require.NoError(t, cluster.RequireCapabilities(e.Capabilities(t.Context(), func(string) {})))
	require.NoError(t, e.DryRun(t.Context(), 1, software{}).(cluster.Degrader).Degrades(t.Context(), cluster.Loss))
	s.read(func() { require.Empty(t, s.writes) })
}

func TestAServiceMustLeadToANodeAndAnOperatorNeedsAController(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	e.Pods.Service, e.Pods.Operator = "pooler", "test/app=operator"
	s.endpoint, s.pods[0].OwnerReferences = "uid-of-a-pooler", nil
	found := e.awaitSurvey(t.Context(), e.open(), 0)
	require.ErrorContains(t, cluster.RequireCapabilities(found.capabilities), "no endpoint of the Service pooler")
	require.ErrorContains(t, found.OperatorKillable(), "has no controller")
}

func TestOnlyUnsettledPodsAreAwaited(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		unsettle     func(*standIn, *Environment)
		count, lists int
	}{
		"terminating": {func(s *standIn, _ *Environment) { s.pods[0].DeletionTimestamp = "now" }, 0, 2},
		"starting":    {func(s *standIn, _ *Environment) { s.pods[0].Status.PodIP = "" }, 0, 2},
		"missing":     {func(s *standIn, _ *Environment) { s.pods = s.pods[:1] }, 2, 2},
		"no match":    {func(s *standIn, _ *Environment) { s.pods = nil }, 0, 1},
		"no opt-in":   {func(s *standIn, _ *Environment) { s.pods[0].Status.PodIP, s.optedIn = "", false }, 0, 1},
		"doctor":      {func(s *standIn, e *Environment) { s.pods[0].Status.PodIP, e.NoWait = "", true }, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, e := newStandIn(t, "db-1", "db-2")
			pods, first, lists := s.pods, s.pods[0].Pod, 0
			c.unsettle(s, e)
			s.listed = func() { s.pods, pods[0].Pod, lists = pods, first, lists+1 }
			err := cluster.RequireCapabilities(e.awaitSurvey(t.Context(), e.open(), c.count).capabilities)
			require.Equal(t, c.lists == 2, err == nil, "%v", err)
			s.read(func() { require.Equal(t, c.lists, lists) })
		})
	}
}
