package primitive_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

// Catches a fault that hits other nodes than its value specifies, or breaks a quorum that it claims to spare, and an
// outcome that does not explain the targets.
func TestFaultsHitTheSelectedNodes(t *testing.T) {
	for _, fault := range faulttest.Parse(t, "aimed,-reboot") { // reboot needs machines
		for _, a := range primitive.AllSelectors() {
			t.Run(fault.Name+"="+a.Word, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for seed := range uint64(6) {
						e := faulttest.NewReporter(5)
						e.Config = []cluster.Members{
							{Voters: []string{"n1", "n2", "n3", "n4", "n5"}},
							{Voters: []string{"n1", "n2", "n3"}, Learners: []string{"n4", "n5"}},
							{Voters: []string{"n1", "n2", "n3"}, Outgoing: []string{"n1", "n3", "n4", "n5"}},
						}[seed%3]
						f, err := fault.Value.With(a.Word)
						require.NoError(t, err)
						require.Equal(t, a.Keeps, f.KeepsQuorum)
						in, out := f.Install(t.Context(), e, faulttest.Leaders{"n2", "n1"}, faulttest.Rand(seed))
						if a.Word == "learners" && len(e.Config.Learners) == 0 {
							require.Equal(t, nemesis.ResultSkipped, out.Result)
							continue
						}
						require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
						var hit []string
						for _, id := range nemesis.IDs(e) {
							truncation := true
							for _, l := range nemesis.AllLinks(nemesis.IDs(e)) {
								truncation = truncation && (l.From != id && l.To != id || e.Cuts[l])
							}
							if e.Processes[id].State != "running" || truncation && len(e.Cuts) > 0 {
								hit = append(hit, id)
							}
						}
						if fault.Name != "isolate" || len(out.Targets) < 4 { // a single remaining node is isolated too
							require.Equal(t, hit, out.Targets)
						}
						require.Contains(t, out.Aim, a.Word+": ")
						require.Equal(t, &e.Config, out.Members)
						require.True(t, !a.Keeps || primitive.KeepsQuorum(e.Config, out.Targets))
						switch a.Word {
						case "one":
							require.Len(t, out.Targets, 1)
						case "majority":
							require.Len(t, out.Targets, len(e.Config.Voters)/2+1)
							require.False(t, primitive.KeepsQuorum(e.Config, out.Targets))
						case "all":
							require.Len(t, out.Targets, 5)
						case "leader":
							require.Equal(t, []string{"n1"}, out.Targets)
						case "leaders":
							require.Equal(t, []string{"n1", "n2"}, out.Targets)
						case "followers":
							require.Equal(t, []string{"n2", "n3", "n4", "n5"}, out.Targets)
						case "learners":
							require.Equal(t, []string{"n4", "n5"}, out.Targets)
						case "break-quorum":
							require.Len(t, out.Targets, map[int]int{5: 3, 3: 2}[len(e.Config.Voters)])
							require.False(t, primitive.KeepsQuorum(e.Config, out.Targets))
						}
						require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
						require.True(t, e.Whole())
					}
				})
			})
		}
	}
}

// Catches a fault that claims to keep a quorum, and hits a node that the quorum needs.
func TestNodesNeededForAQuorumAreNotHit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, word := range []string{"one", "minority", "leader", "spare-quorum"} {
			e := faulttest.NewReporter(3)
			e.Config = cluster.Members{Voters: []string{"n1", "n2"}}
			f, err := faulttest.Find("kill").Value.With(word)
			require.NoError(t, err)
			_, out := f.Install(t.Context(), e, faulttest.Leaders{"n1"}, faulttest.Rand(1))
			require.Equal(t, nemesis.ResultSkipped, out.Result, word)
			require.True(t, e.Whole())
		}
	})
}

// Catches a value that needs real nodes and is accepted, or chosen at random, in the simulator.
func TestSelectorsUnderVirtualTime(t *testing.T) {
	f := fakecluster.New(5)
	f.Virtual = true
	for _, a := range primitive.AllSelectors() {
		targeted, err := faulttest.Find("pause").Value.With(a.Word)
		require.NoError(t, err)
		if a.Real {
			require.ErrorContains(t, targeted.Check(f), "use an environment with real nodes")
			continue
		}
		require.NoError(t, targeted.Check(f))
	}
	words := map[string]bool{}
	for seed := range uint64(60) {
		in, out := faulttest.Find("pause").Install(context.Background(), f, faulttest.Leaders{"n3"}, faulttest.Rand(seed))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		words[out.Aim] = true
		require.Equal(t, nemesis.ResultHealed, in.Heal(context.Background()).Result)
	}
	require.Greater(t, len(words), 5)
	require.Equal(t, cluster.ProcessState{State: "running", PID: 1}, f.Processes["n1"])
}

// Catches a fault that hits other nodes than the named ones, and an unknown node name that is detected late.
func TestNodesAreHitByTheirNames(t *testing.T) {
	f := fakecluster.New(5)
	f.Virtual = true
	for value, cut := range map[string][]cluster.Link{
		"split=n4+n1":   nemesis.Between([]string{"n1", "n4"}, []string{"n2", "n3", "n5"}),
		"isolate=n4+n1": nemesis.IsolatingLinks(nemesis.IDs(f), []string{"n1", "n4"}),
	} {
		name, nodes, _ := strings.Cut(value, "=")
		fault, err := faulttest.Find(name).Value.With(nodes)
		require.NoError(t, err)
		require.NoError(t, fault.Check(f))
		in, out := fault.Install(t.Context(), f, faulttest.Leaders{"n3"}, faulttest.Rand(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		require.Equal(t, []string{"n1", "n4"}, out.Targets)
		require.ElementsMatch(t, cut, out.Links)
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		again, err := catalogue.Choose(catalogue.Spell(fault))
		require.NoError(t, err, "a run can be repeated")
		require.Equal(t, fault.Summary, again.Faults()[0].Summary)
		fault, err = faulttest.Find(name).Value.With("n1+n6")
		require.NoError(t, err)
		require.ErrorContains(t, fault.Check(f), "there is no n6: the nodes are n1, n2")
	}
}
