package primitive

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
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
func (*fakePods) Cuttable() error                  { return nil }

func (f *fakePods) BlockControlPlane(_ context.Context, _ string, blocked bool) error {
	f.blocked = blocked
	return nil
}

func (f *fakePods) ProbeControlPlane(context.Context, string) (cluster.ControlPlaneProbe, error) {
	if f.blocked {
		return f.leaks, nil
	}
	const c = cluster.Carries
	return cluster.ControlPlaneProbe{API: c, Direct: c, Outbound: c, Inbound: c}, nil
}

func (f *fakePods) DeletePod(_ context.Context, node string, _ bool) (cluster.PodState, error) {
	if node != f.evictable {
		return cluster.PodState{}, &cluster.RefusedError{Err: errors.New("the budget forbids it")}
	}
	return cluster.PodState{Node: node, UID: "old", State: cluster.PodTerminating}, nil
}

func TestAPartitionFromTheControlPlaneMustBlockEveryRoute(t *testing.T) {
	const s, c = cluster.Silent, cluster.Carries
	for probe, result := range map[cluster.ControlPlaneProbe]nemesis.Result{
		{API: s, Direct: s, Outbound: s, Inbound: s}: nemesis.ResultInstalled,
		{API: c, Direct: s, Outbound: s, Inbound: s}: nemesis.ResultIndeterminate,
		{API: s, Direct: c, Outbound: s, Inbound: s}: nemesis.ResultIndeterminate,
		{API: s, Direct: s, Outbound: c, Inbound: s}: nemesis.ResultIndeterminate,
		{API: s, Direct: s, Outbound: s, Inbound: c}: nemesis.ResultIndeterminate,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &fakePods{leaks: probe}
			installed, outcome := partitionControlPlane.Install(t.Context(), c, c, nil)
			require.Equal(t, result, outcome.Result, "%+v", probe)
			require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result)
			require.False(t, c.blocked)
		})
	}
}

func TestAnEvictionSkipsProtectedPods(t *testing.T) {
	for evictable, result := range map[string]nemesis.Result{"n1": nemesis.ResultInstalled,
		"n3": nemesis.ResultInstalled, "": nemesis.ResultSkipped} {
		c := &fakePods{evictable: evictable}
		_, outcome := evictPod.Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, result, outcome.Result)
		if evictable != "" {
			require.Equal(t, []string{evictable}, outcome.Targets)
		}
	}
}

// refusesKills is a cluster in which an admission webhook protects the pod of n1.
type refusesKills struct {
	cluster.Cluster
	cluster.Killer
}

func (refusesKills) Process(_ context.Context, node string) (cluster.ProcessState, error) {
	return cluster.ProcessState{State: "running", PID: 1}, nil
}

func (refusesKills) Kill(_ context.Context, node string) error {
	return map[string]error{"n1": &cluster.RefusedError{Err: errors.New("the pod is protected")}}[node]
}

func TestAKillIsSkippedOnlyIfEveryDeletionIsRefused(t *testing.T) {
	installed, outcome := Killing.Hit(t.Context(), refusesKills{}, []string{"n1"})
	require.Nil(t, installed)
	require.Equal(t, nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: outcome.Reason}, outcome)
	require.Contains(t, outcome.Reason, "the pod is protected")
	_, outcome = Killing.Hit(t.Context(), refusesKills{}, []string{"n1", "n2"})
	require.Equal(t, nemesis.ResultIndeterminate, outcome.Result)
}

func TestAnIsolationWithoutAFailoverIsNoted(t *testing.T) {
	for isolated, notes := range map[string]int{"n1": 1, "n2": 0} {
		var healed nemesis.Outcome
		c := &fakePods{}
		require.NoError(t, noteMissingFailover(&nemesis.Scene{Cluster: c, View: c, Leader: isolated})(t.Context(), &healed))
		require.Len(t, healed.Notes, notes)
	}
}
