package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func voters(nodes ...int) (all []string) {
	for _, n := range nodes {
		all = append(all, fmt.Sprint("n", n))
	}
	return all
}

// reporter is a cluster whose nodes report their members.
type reporter struct {
	*fake
	config cluster.Members
}

func reporters(nodes int) *reporter {
	f := newFake(nodes)
	return &reporter{f, cluster.Members{Voters: IDs(f)}}
}

func (r *reporter) Software() cluster.Software { return reports{config: &r.config} }

type reports struct {
	cluster.Software
	config *cluster.Members
}

func (reports) Traits() cluster.Traits { return cluster.Traits{Leader: true} }

func (r reports) Members(context.Context, []cluster.Node, string) (*cluster.Members, uint64, error) {
	return r.config, 1, nil
}

// subsets returns all sets of nodes.
func subsets(nodes []string) (all [][]string) {
	for bits := range 1 << len(nodes) {
		var set []string
		for i, id := range nodes {
			if bits>>i&1 == 1 {
				set = append(set, id)
			}
		}
		all = append(all, set)
	}
	return all
}

// The test compares each chosen set with all possible sets. Catches a set that breaks a quorum with more nodes than
// needed, one that spares a quorum but could be larger, and one that ignores half of a joint configuration.
func TestSelectorsBreakOrSpareAQuorumExactly(t *testing.T) {
	nodes := []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"}
	for _, c := range []cluster.Members{
		{Voters: voters(1, 2, 3)}, {Voters: voters(1, 2, 3, 4)}, {Voters: voters(1, 2, 3, 4, 5)},
		{Voters: voters(1, 2, 3), Outgoing: voters(3, 4, 5)}, {Voters: voters(1, 2, 3, 4, 5), Outgoing: voters(1, 2, 3)},
		{Voters: voters(1, 2, 3), Outgoing: voters(1, 2, 3, 4, 5)},
		{Voters: voters(1, 2, 3, 4, 5, 6, 7), Outgoing: voters(1, 2, 3, 4)},
		{Voters: voters(4, 5, 6, 7), Outgoing: voters(1, 2, 3)},
		{Voters: voters(1, 2), Outgoing: voters(1, 2, 3), Learners: voters(4)},
	} {
		least, most := len(nodes)+1, 0
		members := slices.Concat(c.Voters, c.Outgoing)
		slices.Sort(members)
		for _, lost := range subsets(slices.Compact(members)) {
			left := func(half []string) bool {
				n := 0
				for _, id := range half {
					if !slices.Contains(lost, id) {
						n++
					}
				}
				return n >= len(half)/2+1
			}
			if left(c.Voters) && (c.Outgoing == nil || left(c.Outgoing)) {
				most = max(most, len(lost))
			} else {
				least = min(least, len(lost))
			}
		}
		for seed := range uint64(20) {
			s := clusterView{nodes: nodes, leaders: []string{"n1"}, config: c}
			broken := s.quorumBreakers(seeded(seed))
			require.Len(t, broken, least, c)
			require.False(t, keepsQuorum(c, broken))
			spared, err := s.spared(seeded(seed), len(nodes))
			if most == 0 {
				require.Error(t, err)
				continue
			}
			require.NoError(t, err)
			require.Len(t, spared, most, c)
			require.True(t, keepsQuorum(c, spared))
		}
	}
	_, err := clusterView{config: cluster.Members{Voters: voters(1, 2)}}.spared(seeded(1), 2)
	require.ErrorContains(t, err, "every voter is needed")
}

// Catches a fault that hits other nodes than its value specifies, or breaks a quorum that it claims to spare, and an
// outcome that does not explain the targets.
func TestFaultsHitTheSelectedNodes(t *testing.T) {
	for _, fault := range choose(t, "aimed,-reboot") { // reboot needs machines
		for _, a := range selectors {
			t.Run(fault.Name+"="+a.word, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for seed := range uint64(6) {
						e := reporters(5)
						e.config = []cluster.Members{
							{Voters: voters(1, 2, 3, 4, 5)},
							{Voters: voters(1, 2, 3), Learners: voters(4, 5)},
							{Voters: voters(1, 2, 3), Outgoing: voters(1, 3, 4, 5)},
						}[seed%3]
						f, err := fault.Value.With(a.word)
						require.NoError(t, err)
						require.Equal(t, a.keeps, f.KeepsQuorum)
						in, out := f.Install(t.Context(), e, leaders{"n2", "n1"}, seeded(seed))
						if a.word == "learners" && len(e.config.Learners) == 0 {
							require.Equal(t, ResultSkipped, out.Result)
							continue
						}
						require.Equal(t, ResultInstalled, out.Result, out.Reason)
						var hit []string
						for _, id := range IDs(e) {
							truncation := true
							for _, l := range allLinks(IDs(e)) {
								truncation = truncation && (l.From != id && l.To != id || e.Cuts[l])
							}
							if e.Processes[id].State != "running" || truncation && len(e.Cuts) > 0 {
								hit = append(hit, id)
							}
						}
						if fault.Name != "isolate" || len(out.Targets) < 4 { // a single remaining node is isolated too
							require.Equal(t, hit, out.Targets)
						}
						require.Contains(t, out.Aim, a.word+": ")
						require.Equal(t, &e.config, out.Members)
						require.True(t, !a.keeps || keepsQuorum(e.config, out.Targets))
						switch a.word {
						case "one":
							require.Len(t, out.Targets, 1)
						case "majority":
							require.Len(t, out.Targets, len(e.config.Voters)/2+1)
							require.False(t, keepsQuorum(e.config, out.Targets))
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
							require.Len(t, out.Targets, map[int]int{5: 3, 3: 2}[len(e.config.Voters)])
							require.False(t, keepsQuorum(e.config, out.Targets))
						}
						require.Equal(t, ResultHealed, in.Heal(t.Context()).Result)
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
			e := reporters(3)
			e.config = cluster.Members{Voters: voters(1, 2)}
			f, err := named("kill").Value.With(word)
			require.NoError(t, err)
			_, out := f.Install(t.Context(), e, leaders{"n1"}, seeded(1))
			require.Equal(t, ResultSkipped, out.Result, word)
			require.True(t, e.Whole())
		}
	})
}

// Catches a value that needs real nodes and is accepted, or chosen at random, in the simulator.
func TestSelectorsUnderVirtualTime(t *testing.T) {
	f := newFake(5)
	f.Virtual = true
	for _, a := range selectors {
		targeted, err := named("pause").Value.With(a.word)
		require.NoError(t, err)
		if a.real {
			require.ErrorContains(t, targeted.Check(f), "use an environment with real nodes")
			continue
		}
		require.NoError(t, targeted.Check(f))
	}
	words := map[string]bool{}
	for seed := range uint64(60) {
		in, out := named("pause").Install(context.Background(), f, leaders{"n3"}, seeded(seed))
		require.Equal(t, ResultInstalled, out.Result, out.Reason)
		words[out.Aim] = true
		require.Equal(t, ResultHealed, in.Heal(context.Background()).Result)
	}
	require.Greater(t, len(words), 5)
	require.Equal(t, cluster.ProcessState{State: "running", PID: 1}, f.Processes["n1"])
}

// Catches a fault that hits other nodes than the named ones, and an unknown node name that is detected late.
func TestNodesAreHitByTheirNames(t *testing.T) {
	f := newFake(5)
	f.Virtual = true
	for value, cut := range map[string][]cluster.Link{
		"split=n4+n1":   Between([]string{"n1", "n4"}, []string{"n2", "n3", "n5"}),
		"isolate=n4+n1": isolated(IDs(f), []string{"n1", "n4"}),
	} {
		name, nodes, _ := strings.Cut(value, "=")
		fault, err := named(name).Value.With(nodes)
		require.NoError(t, err)
		require.NoError(t, fault.Check(f))
		in, out := fault.Install(t.Context(), f, leaders{"n3"}, seeded(1))
		require.Equal(t, ResultInstalled, out.Result, out.Reason)
		require.Equal(t, []string{"n1", "n4"}, out.Targets)
		require.ElementsMatch(t, cut, out.Links)
		require.Equal(t, ResultHealed, in.Heal(t.Context()).Result)
		again, err := Choose(Spell(fault))
		require.NoError(t, err, "a run can be repeated")
		require.Equal(t, fault.Summary, again.Faults()[0].Summary)
		fault, err = named(name).Value.With("n1+n6")
		require.NoError(t, err)
		require.ErrorContains(t, fault.Check(f), "there is no n6: the nodes are n1, n2")
	}
}
