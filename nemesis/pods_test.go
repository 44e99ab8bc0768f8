package nemesis

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// fakePods is a cluster whose pods can ignore a partition from the control plane, and refuse evictions.
type fakePods struct {
	cluster.Cluster
	cluster.PodBreaker
	blocked   bool
	leaks     cluster.ControlPlaneProbe // the result of a probe while the paths are blocked
	evictable string
}

func (*fakePods) Nodes() []cluster.Node            { return []cluster.Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}} }
func (*fakePods) Leaders(context.Context) []string { return []string{"n1"} }
func (*fakePods) Replaceable() error               { return nil }

func (f *fakePods) BlockControlPlane(_ context.Context, _ string, blocked bool) error {
	f.blocked = blocked
	return nil
}

func (f *fakePods) ProbeControlPlane(context.Context, string) (cluster.ControlPlaneProbe, error) {
	if f.blocked {
		return f.leaks, nil
	}
	return cluster.ControlPlaneProbe{API: cluster.Carries, Inbound: cluster.Carries}, nil
}

func (f *fakePods) DeletePod(_ context.Context, node string, _ bool) (cluster.PodState, error) {
	if node != f.evictable {
		return cluster.PodState{}, &cluster.RefusedError{Err: errors.New("the budget forbids it")}
	}
	return cluster.PodState{Node: node, UID: "old", State: cluster.PodTerminating}, nil
}

func TestAPartitionFromTheControlPlaneMustBlockBothPaths(t *testing.T) {
	for probe, result := range map[cluster.ControlPlaneProbe]Result{
		{API: cluster.Silent, Inbound: cluster.Silent}:  ResultInstalled,
		{API: cluster.Carries, Inbound: cluster.Silent}: ResultIndeterminate,
		{API: cluster.Silent, Inbound: cluster.Carries}: ResultIndeterminate,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &fakePods{leaks: probe}
			installed, outcome := partitionControlPlane.Install(t.Context(), c, c, nil)
			require.Equal(t, result, outcome.Result, "%+v", probe)
			require.Equal(t, ResultHealed, installed.Heal(t.Context()).Result)
			require.False(t, c.blocked)
		})
	}
}

func TestAnEvictionSkipsProtectedPods(t *testing.T) {
	for evictable, result := range map[string]Result{"n1": ResultInstalled, "n3": ResultInstalled, "": ResultSkipped} {
		c := &fakePods{evictable: evictable}
		_, outcome := evictPod.Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, result, outcome.Result)
		if evictable != "" {
			require.Equal(t, []string{evictable}, outcome.Targets)
		}
	}
}

func TestAnIsolationWithoutAFailoverIsNoted(t *testing.T) {
	for isolated, notes := range map[string]int{"n1": 1, "n2": 0} {
		var healed Outcome
		c := &fakePods{}
		require.NoError(t, noteMissingFailover(&Scene{Cluster: c, View: c, Leader: isolated})(t.Context(), &healed))
		require.Len(t, healed.Notes, notes)
	}
}
