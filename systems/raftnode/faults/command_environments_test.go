package faults_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/api"
)

// This test queries the nodes directly. Catches admin commands that have no effect on real nodes, and faults that hit
// other nodes than their value specifies or leave some of them broken.
func TestAdminCommandsInNamespaces(t *testing.T) {
	t.Parallel()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "orders", Nodes: 3, Dir: t.TempDir(), LoseUnsynced: true},
		func(c cluster.Cluster) {
			tryOrders(t, c)
			for _, list := range []string{
				"kill=one", "kill=break-quorum", "pause=spare-quorum", "pause=followers", "isolate=majority",
				"isolate=leader", "kill=all",
			} {
				t.Run(list, func(t *testing.T) { tryAim(t, c, list) })
			}
		}, "step-down", "kill=all")
}

// Like TestAdminCommandsInNamespaces, but in containers.
func TestAdminCommandsInDocker(t *testing.T) {
	t.Parallel()
	inDocker(t, "../../../cmd/raftnode", cluster.Options{Run: "orders", Nodes: 3, Dir: t.TempDir(), LoseUnsynced: true},
		func(c cluster.Cluster) {
			tryOrders(t, c)
			for _, list := range []string{"kill=break-quorum", "pause=minority", "isolate=one"} {
				t.Run(list, func(t *testing.T) { tryAim(t, c, list) })
			}
		})
}

// statuses returns the status of all nodes. All must respond.
func statuses(t *testing.T, c cluster.Cluster) map[string]api.Status {
	t.Helper()
	nodes, names := reach(t, c)
	all := map[string]api.Status{}
	for _, id := range names {
		require.Eventually(t, func() bool {
			s, err := nodes.Status(t.Context(), id)
			all[id] = s
			return err == nil && s.Leader != ""
		}, 30*time.Second, 20*time.Millisecond, id)
	}
	return all
}

func tryOrders(t *testing.T, c cluster.Cluster) {
	for _, fault := range catalogue.Where(func(f nemesis.Fault) bool { return f.RealNodes && !f.OnRequest }) {
		if !slices.Contains(catalogue.GroupsOf(fault), "operator") {
			continue
		}
		t.Run(fault.Name, func(t *testing.T) {
			_, leader := reported(t, c)
			nodes, _ := reach(t, c)
			stop := load(t, nodes, []string{leader})
			defer stop()
			before := statuses(t, c)
			installed, out := fault.Install(t.Context(), c, leads{present{t, c}, leader}, rand.New(rand.NewPCG(7, 7)))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			after := statuses(t, c)
			asked := out.Targets[0]
			switch fault.Name {
			case "snapshot":
				require.Greater(t, after[asked].Snapshot, before[asked].Snapshot)
			case "truncate":
				require.Greater(t, after[asked].First, before[asked].First)
				require.Greater(t, after[asked].First, before[asked].Snapshot)
			case "transfer":
				reigns := after[out.Targets[1]].Reigns
				require.Greater(t, reigns[len(reigns)-1].Term, before[asked].Term)
				require.NotEqual(t, asked, out.Targets[1])
			case "step-down":
				ended := out.Orders[0].Before // an election may have come first
				require.GreaterOrEqual(t, ended, before[asked].Term)
				require.Contains(t, after[asked].Reigns, api.Leadership{Term: ended, Over: true})
			}
			require.Positive(t, installed.(nemesis.Periodic).Rest())
			for range 3 {
				installed.(nemesis.Periodic).Act(t.Context())
			}
			healed := installed.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Positive(t, healed.Changes, healed.Reason)
			stop()
			requireWrite(t, c, "k", fault.Name)
			require.Empty(t, c.(cluster.ExitReporter).Unexpected())
		})
	}
}

func tryAim(t *testing.T, c cluster.Cluster, list string) {
	before, leader := reported(t, c)
	faults, err := catalogue.Parse(list)
	require.NoError(t, err)
	installed, out := faults[0].Install(t.Context(), c, leads{present{t, c}, leader}, rand.New(rand.NewPCG(7, 7)))
	require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
	require.NotEmpty(t, out.Targets)
	require.Contains(t, out.Aim, "n1 n2 n3")
	nodes, names := reach(t, c)
	for _, id := range names {
		if hit := slices.Contains(out.Targets, id) && len(out.Links) == 0; hit {
			_, err := nodes.Status(t.Context(), id)
			require.Error(t, err, id)
		} else {
			statusOf(t, nodes, id)
		}
	}
	writes := func() bool {
		for _, id := range names {
			if _, err := nodes.Write(t.Context(), id, "k", list); err == nil {
				return true
			}
		}
		return false
	}
	if faults[0].KeepsQuorum {
		require.Eventually(t, writes, 30*time.Second, 20*time.Millisecond)
	} else {
		require.False(t, writes(), "no quorum is left")
	}
	healed := installed.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
	require.Eventually(t, writes, 30*time.Second, 20*time.Millisecond)
	after, _ := reported(t, c)
	require.Equal(t, before, after)
	require.Len(t, statuses(t, c), 3)
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())
}
