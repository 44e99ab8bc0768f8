package catalogue_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// electing is a cluster in which n2 leads once it cannot hear n1, unless noSuccessor is set.
type electing struct {
	*fakecluster.Cluster
	noSuccessor bool
}

func (electing) Software() cluster.Software { return &systems.Server{SystemName: "store", Leads: true} }

func (c electing) Leaders(context.Context) []string {
	if c.reaches("n1", "n2") || c.noSuccessor {
		return []string{"n1"}
	}
	return []string{"n1", "n2"}
}

func (c electing) reaches(from, to string) bool {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return !c.Cuts[cluster.Link{From: from, To: to}]
}

// electable returns the nodes that can reach a majority.
func (c electing) electable() []string {
	nodes := nemesis.IDs(c)
	return slices.DeleteFunc(slices.Clone(nodes), func(from string) bool {
		reached := slices.DeleteFunc(slices.Clone(nodes), func(to string) bool { return !c.reaches(from, to) })
		return 2*len(reached) <= len(nodes)
	})
}

func TestOnlyTheOutdatedNodeCanBeElectedAtFirst(t *testing.T) {
	for name, leader := range map[string]string{"stale-candidate": "n1", "deposed-candidate": "n2"} {
		for seed := range uint64(8) {
			synctest.Test(t, func(t *testing.T) {
				c := electing{Cluster: fakecluster.New(4 + int(seed%4))}
				fault, _ := catalogue.Find(name)
				active, installed := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 1)))
				require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
				for _, from := range nemesis.IDs(c) {
					for _, to := range nemesis.Without(nemesis.IDs(c), from) {
						link := cluster.Link{From: from, To: to}
						require.Equal(t, !c.reaches(from, to), slices.Contains(installed.Links, link), name)
					}
				}
				steps := active.(nemesis.Periodic)
				if name == "stale-candidate" {
					require.NotContains(t, c.electable(), installed.Targets[0], "it must lag first")
					steps.Act(t.Context())
				}
				require.Equal(t, installed.Targets, c.electable(), name)

				steps.Act(t.Context())
				require.Len(t, c.electable(), len(c.Nodes())/2+1, name)
				require.NotContains(t, c.electable(), leader, name)
				require.Negative(t, steps.Rest())
				require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
				require.True(t, c.Whole())
			})
		}
	}
}

func TestElectNodeFavorsThePreviousTarget(t *testing.T) {
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			c := electing{Cluster: fakecluster.New(4 + int(seed%4))}
			fault, _ := catalogue.Find("elect-node")
			active, installed := fault.Following([]string{"n1", "n3"}).Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 1)))
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.Equal(t, []string{"n3"}, installed.Targets)
			require.Equal(t, []string{"n3"}, c.electable())
			require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
			require.True(t, c.Whole())
		})
	}
}

func TestDeposedCandidateNotesAMissingSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := electing{Cluster: fakecluster.New(5), noSuccessor: true}
		fault, _ := catalogue.Find("deposed-candidate")
		active, installed := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 1)))
		require.Len(t, installed.Notes, 1)
		require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
		require.True(t, c.Whole())
	})
}
