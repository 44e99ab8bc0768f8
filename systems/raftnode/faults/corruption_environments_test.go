package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/docker"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

// This test queries the node as a client and reads its log. Catches corruption or an upgrade that has no effect on real
// nodes, nodes that start on corrupted files, and nodes that do not come back.
func TestRestInNamespaces(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "rest", Nodes: 3, Dir: dir, LoseUnsynced: true},
		func(c cluster.Cluster) {
			for seed := range uint64(3) {
				tryRest(t, c, seed, func(node string) string { return nodeLog(t, dir, node) }, "flip-bits",
					"truncate-file", "old-copy")
			}
			tryRest(t, c, 9, nil, "rolling-upgrade="+build(t, "../../../cmd/raftnode", "second"))
		}, "rolling-upgrade")
}

// Like TestRestInNamespaces, but in containers, whose disks are modified through the Docker daemon.
func TestRestInDocker(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	dir := t.TempDir()
	second := build(t, "../../../cmd/raftnode", "second")
	t.Cleanup(func() { _ = docker.RemoveImages(context.Background(), second) })
	inDocker(t, "../../../cmd/raftnode", cluster.Options{Run: "rest", Nodes: 3, Dir: dir, LoseUnsynced: true},
		func(c cluster.Cluster) {
			tryRest(t, c, 1, func(node string) string {
				require.NoError(t, c.Collect(t.Context(), false))
				return nodeLog(t, dir, node)
			}, "flip-bits", "old-copy", "rolling-upgrade="+second)
		})
}

func tryRest(t *testing.T, c cluster.Cluster, seed uint64, log func(node string) string, names ...string) {
	for _, name := range names {
		faults, err := catalogue.Parse(name)
		require.NoError(t, err)
		fault := faults[0]
		t.Run(fmt.Sprint(fault.Name, "/", seed), func(t *testing.T) {
			require.NoError(t, fault.Check(c))
			before, _ := reported(t, c)
			nodes, names := reach(t, c)
			requireWrite(t, c, "k", name)
			defer load(t, nodes, names)()
			wiped := func(node string) int {
				at := slices.IndexFunc(c.Nodes(), func(n cluster.Node) bool { return n.ID == node })
				return c.Nodes()[at].Wiped
			}
			was := map[string]int{}
			for _, id := range names {
				was[id] = wiped(id)
			}
			view := asked{client: nodes, nodes: names}
			require.Eventually(t, func() bool { return len(view.Leaders(t.Context())) > 0 }, 20*time.Second, 20*time.Millisecond)

			installed, out := fault.Install(t.Context(), c, view, rand.New(rand.NewPCG(seed, 7)))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			require.Empty(t, out.Breach)
			target := out.Targets[0]
			others := slices.DeleteFunc(slices.Clone(names), func(id string) bool { return id == target })
			switch fault.Name {
			case "old-copy":
				require.EqualValues(t, "removed", statusOf(t, nodes, target).Phase)
				require.Equal(t, was[target]+1, wiped(target))
				voters, _ := reported(t, c)
				require.ElementsMatch(t, others, voters)
			case primitive.RollingUpgrade:
				require.Equal(t, "second", statusOf(t, nodes, target).Version)
				require.Equal(t, "second", out.Binaries[target].Version)
				for restless := installed.(nemesis.Periodic); restless.Rest() >= 0; {
					restless.Act(t.Context())
				}
				for _, id := range names {
					require.Equal(t, "second", statusOf(t, nodes, id).Version)
				}
			default:
				t.Logf("%s of %s, %s: %s. %s", out.Damage.File, target, out.Damage.What, out.Damage.Holds, out.Damage.Came)
				if strings.Contains(out.Damage.Came, "corruption in") {
					_, err := nodes.Status(t.Context(), target)
					require.Error(t, err, "it has ended")
					require.Contains(t, log(target), "corruption in")
				}
			}
			require.Eventually(t, func() bool {
				return slices.ContainsFunc(others, func(id string) bool {
					_, err := nodes.Write(t.Context(), id, "l", name)
					return err == nil
				})
			}, 20*time.Second, 20*time.Millisecond, "the others go on without %s", target)

			cancelled, cancel := context.WithCancel(t.Context())
			cancel()
			healed := installed.Heal(cancelled)
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Empty(t, healed.Reason)
			require.Empty(t, healed.Breach)
			require.Equal(t, nemesis.ResultHealed, installed.Heal(cancelled).Result, "healing twice")
			after, _ := reported(t, c)
			require.Equal(t, before, after)
			if fault.Name != primitive.RollingUpgrade {
				require.Equal(t, was[target]+1, wiped(target))
			}
			require.Eventually(t, func() bool {
				got, err := nodes.Stale(t.Context(), target, "k")
				return err == nil && got.Value == name
			}, 30*time.Second, 20*time.Millisecond, "%s has what was written before", target)
			require.NotEqual(t, "second", statusOf(t, nodes, target).Version)
			require.Empty(t, c.(cluster.ExitReporter).Unexpected())
		})
	}
}
