package faults_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// This test queries the other nodes for their configuration. Catches faults that claim to have been injected during a
// joint change, an election or a snapshot, but were not. The query must complete before the next election, so no other
// test may run in parallel.
func TestEventsInNamespaces(t *testing.T) {
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "events", Nodes: 5, Dir: t.TempDir(), Failpoints: true},
		func(c cluster.Cluster) {
			for _, name := range []string{
				"kill-leader@joint-entered", "kill-leader@joint-acknowledged", "isolate-leader@joint-acknowledged",
				"pause-leader@joint-left",
				"kill-leader@leader", "kill-leader@snapshot-start", "isolate-leader@fsync=3",
			} {
				t.Run(name, func(t *testing.T) { tryEvent(t, c, name) })
			}
			t.Run("joint-reconfig", func(t *testing.T) { tryAdministrators(t, c) })
		}, "kill-leader@joint-acknowledged", "joint-reconfig")
}

// Like TestEventsInNamespaces, but in containers.
func TestEventsInDocker(t *testing.T) {
	inDocker(t, "../../../cmd/raftnode", cluster.Options{Run: "events", Nodes: 5, Dir: t.TempDir(), Failpoints: true},
		func(c cluster.Cluster) {
			for _, name := range []string{"kill-leader@joint-acknowledged", "isolate-leader@joint-acknowledged"} {
				t.Run(name, func(t *testing.T) { tryEvent(t, c, name) })
			}
		})
}

// joint reports whether any node except other reports an active joint configuration.
func joint(t *testing.T, c cluster.Cluster, other string) bool {
	nodes, names := reach(t, c)
	return slices.ContainsFunc(names, func(id string) bool {
		if id == other {
			return false
		}
		reported, err := nodes.Configuration(t.Context(), id)
		return err == nil && reported.Joint()
	})
}

func tryEvent(t *testing.T, c cluster.Cluster, name string) {
	before, leader := reported(t, c)
	nodes, names := reach(t, c)
	require.Equal(t, names, before)
	defer load(t, nodes, []string{leader})()
	faults, err := catalogue.Parse(name)
	require.NoError(t, err)
	fault := faults[0]
	require.NoError(t, fault.Check(c))
	var installed nemesis.Installed
	var out nemesis.Outcome
	var seen bool
	// On a busy machine, the proof may take longer than the hold, or the query longer than an election. The leader
	// may also be replaced while a new node starts.
	for try := range uint64(5) {
		_, leader = reported(t, c)
		term := statusOf(t, nodes, leader).Term
		installed, out = fault.Install(t.Context(), c, leads{present{t, c}, leader}, rand.New(rand.NewPCG(7, try)))
		seen = joint(t, c, leader)
		deposed := out.Sprung != nil && out.Sprung.Term > term && name != "kill-leader@leader"
		if out.Result == nemesis.ResultInstalled && !deposed && (seen || len(out.Sprung.Configuration.Outgoing) == 0) {
			break
		}
		t.Log(out.Result, out.Reason, seen)
		if installed != nil {
			require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result)
		}
	}
	require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
	require.Equal(t, []string{out.Sprung.Node}, out.Targets)
	require.Positive(t, out.Sprung.Left)
	if len(out.Sprung.Configuration.Outgoing) > 0 {
		require.True(t, seen, "no other node was in the joint configuration")
	}
	require.Equal(t, name == "kill-leader@leader", out.Sprung.Node != leader)
	healed := installed.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
	after, _ := reported(t, c)
	require.Equal(t, before, after)
	requireWrite(t, c, "k", "after")
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())
}

func tryAdministrators(t *testing.T, c cluster.Cluster) {
	before, leader := reported(t, c)
	faults, err := catalogue.Parse("joint-reconfig")
	require.NoError(t, err)
	installed, out := faults[0].Install(t.Context(), c, leads{present{t, c}, leader}, rand.New(rand.NewPCG(7, 7)))
	require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
	for range 7 {
		installed.(nemesis.Periodic).Act(t.Context())
	}
	healed := installed.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
	require.Positive(t, healed.Joint.Entered)
	require.Positive(t, healed.Joint.Killed+healed.Joint.Cut+healed.Joint.Late)
	after, _ := reported(t, c)
	require.Equal(t, before, after)
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())
}
